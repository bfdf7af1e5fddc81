/** Chooses the group for views that show only one: the group of the current selection. */
import { chartOfActor } from '../model/chart-source.js';
import { groupPrefix, groupsOf, isJobActor, isReplicaOfStore } from '../model/groups.js';
import { isCoordinator } from '../model/tasks.js';
import type { App } from './app.js';

/** Returns the group's prefix and names. With a single group, returns all actors. */
export function focusedGroup(app: App): {
  readonly prefix: string;
  readonly names: readonly string[];
} {
  const { actors, isUserSystem } = app.player.recording;
  const groups = groupsOf(actors);
  if (isUserSystem || groups.size < 2) return { prefix: '', names: actors };
  const chosen = chosenPrefix(app);
  const stores = [...groups.keys()].filter((prefix) => /^g\d+n$/.test(prefix));
  const prefix = groups.has(chosen) ? chosen : (stores[0] ?? '');
  return { prefix, names: groups.get(prefix) ?? actors };
}

/** True if a part of a MapReduce job is selected, or a job runs and no replica is selected. */
export function isAboutJob({ player, selection }: App): boolean {
  const { recording, position } = player;
  const coordinator = recording.actors.find(isCoordinator);
  if (coordinator === undefined || recording.isUserSystem || selection.type === 'shard')
    return false;
  // A user's own actor may have the same name as a job's coordinator.
  if (chartOfActor(player, coordinator)?.id !== 'job') return false;
  if (selection.type === 'task') return true;
  if (selection.type === 'actor') return isJobActor(selection.actor);
  const hasLogs = recording.actors.some(isReplicaOfStore);
  return !hasLogs || recording.stateOf(coordinator, position).status === 'up';
}

function chosenPrefix({ selection, player }: App): string {
  if (selection.type === 'actor') return groupPrefix(selection.actor);
  if (selection.type === 'link') return groupPrefix(selection.from);
  if (selection.type === 'message') return groupPrefix(selection.flight.to);
  if (selection.type !== 'shard') return '';
  const owner = player.recording.shardsAt(player.position)?.shards[selection.shard]?.owner;
  return `g${owner}n`;
}

/** True for the scenario in which the user puts and gets keys. */
export function isKeyValueLab({ simulated }: App): boolean {
  return simulated?.setup.scenario === 'kv-lab';
}
