/** Decides whose statechart the chart pane shows. */
import type { Subject } from '../model/chart-scene.js';
import { actorsByChart } from '../model/chart-source.js';
import { isJobActor } from '../model/groups.js';
import { copyName } from '../model/moves.js';
import type { App } from './app.js';
import { focusedGroup, isAboutJob, leaderOf, liveTabOf } from './focus.js';

/**
 * Returns the subject for the selection. Without a selection, a MapReduce job shows its tasks, a
 * simulated sharded store shows a shard, and any other system shows the leader of a data group.
 */
export function subjectOf(app: App): Subject {
  const { selection, player } = app;
  const hasShards = player.recording.shardsAt(player.position) !== undefined;
  if (selection.type === 'shard' && hasShards) return selection;
  if (selection.type === 'task') return selection;
  if (isAboutJob(app)) {
    const isOwn = selection.type === 'actor' && isJobActor(selection.actor);
    return { type: 'task', ...(isOwn && { actor: selection.actor }) };
  }
  if (selection.type === 'actor')
    return { type: 'actor', actor: selection.actor, isSelected: true };
  if (hasShards && (app.simulated !== undefined || liveTabOf(app) === 'store'))
    return { type: 'shard', shard: lastMoved(app) };
  return { type: 'actor', actor: chosenActor(app), isSelected: false };
}

/** Returns a subject for each machine of a user's system, and at least one. */
export function machineSubjectsOf(app: App): Subject[] {
  const { selection, player } = app;
  const groups = actorsByChart(player.recording);
  if (groups.length === 0) return [subjectOf(app)];
  return groups.map((names) => {
    const selected = names.find((it) => selection.type === 'actor' && selection.actor === it);
    return { type: 'actor', actor: selected ?? names[0] ?? '', isSelected: selected !== undefined };
  });
}

/** Returns the selected actor, or else the focused group's leader, or else its first actor. */
export function chosenActor(app: App): string {
  const { selection } = app;
  if (selection.type === 'actor') return selection.actor;
  const { names } = focusedGroup(app);
  return leaderOf(app, names) ?? names[0] ?? '';
}

/** Returns the shard whose migration started last, or shard 0 if none has migrated. */
function lastMoved({ player: { recording, position } }: App): number {
  const { groups = [], shards = [] } = recording.shardsAt(position) ?? {};
  let latest = { shard: 0, position: -1 };
  for (const { shard } of shards) {
    for (const { gid } of groups) {
      for (const [at, { to }] of recording.moves.before(copyName(shard, gid), position)) {
        if (at <= latest.position) break;
        // A live store's samples can skip any state of a move.
        if (to === 'offered' || (!recording.isSimulated && to !== 'serving' && to !== 'absent'))
          latest = { shard, position: at };
      }
    }
  }
  return latest.shard;
}
