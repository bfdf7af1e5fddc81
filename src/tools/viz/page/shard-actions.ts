/** Toolbar actions for a sharded store: join and leave groups, move shards, read and write keys. */
import type { ShardsOverview } from '../../../../machines/shards/overview.js';
import { actionButton, mainButton } from './action-button.js';
import type { App } from './app.js';
import { subjectOf } from './chart-subject.js';
import { h } from './dom.js';

/** Longer than any stage of a move, even with an election. */
const STAGE_MICROS_MAX = 5_000_000;

export function shardsOf({ player }: App): ShardsOverview | undefined {
  return player.recording.shardsAt(player.position);
}

/** Creates a join or leave button per group. A live store can also start a new group. */
export function groupActions(app: App, { groups, newest }: ShardsOverview): HTMLElement[] {
  // Show no buttons until the initial groups have joined. Otherwise a "joins" button could turn
  // into a "leaves" button just as the user clicks it.
  if (newest === 0) return [];
  const next = { gid: Math.max(0, ...groups.map(({ gid }) => gid)) + 1, isMember: false };
  const isFull = app.simulated === undefined && groups.every(({ isMember }) => isMember);
  const all = isFull ? [...groups, next] : groups;
  return all.map(({ gid, isMember }) =>
    actionButton(isMember ? `group ${gid} leaves` : `group ${gid} joins`, undefined, () => {
      ask(app, { type: isMember ? 'leave' : 'join', gids: [gid] });
    }),
  );
}

/** Creates the button that selects a shard and moves it to the next group. */
export function moveButton(app: App): HTMLElement {
  return mainButton('move a shard', () => {
    const { groups = [], shards = [] } = shardsOf(app) ?? {};
    const subject = subjectOf(app);
    const shard = subject.type === 'shard' ? subject.shard : 0;
    const owner = shards[shard]?.owner ?? 0;
    const others = groups.filter(({ gid, isMember }) => isMember && gid !== owner);
    const target = others.find(({ gid }) => gid > owner) ?? others[0];
    if (target === undefined) {
      app.notify('A shard can move only between two groups. Let another group join first.');
      return;
    }
    app.select({ type: 'shard', shard });
    ask(app, { type: 'move', shards: [shard], gid: target.gid });
  });
}

/** Returns the group id of a live store's replica. Undefined in a simulation. */
export function gidOf(app: App, actor: string): number | undefined {
  const gid = /^g(\d+)n/.exec(actor)?.[1];
  const isLive = app.simulated === undefined && app.player.refusalOf('ask') === undefined;
  return isLive && gid !== undefined ? Number(gid) : undefined;
}

export function replicaActions(app: App, gid: number, actor: string): HTMLElement[] {
  return [
    actionButton('remove', undefined, () =>
      ask(app, { type: 'removeReplica', gid, target: actor }),
    ),
    actionButton(`add to group ${gid}`, undefined, () => ask(app, { type: 'addReplica', gid })),
  ];
}

export function shardActions(app: App, shard: number): HTMLElement[] {
  const { groups = [], shards = [] } = shardsOf(app) ?? {};
  const owner = shards[shard]?.owner;
  const others = groups.filter(({ gid, isMember }) => isMember && gid !== owner);
  return [
    h('b', { class: 'subject' }, `shard ${shard}`),
    ...others.map(({ gid }) =>
      mainButton(`move to group ${gid}`, () => {
        ask(app, { type: 'move', shards: [shard], gid });
      }),
    ),
    actionButton('write', 'C', () => write(app, shard)),
    actionButton('read', 'R', () => readShard(app, shard)),
    ...(app.simulated ? [actionButton('next stage', undefined, () => nextStage(app, shard))] : []),
  ];
}

/** Runs until the shard changes its state in any group, and pauses there. */
function nextStage(app: App, shard: number): void {
  const { simulated } = app;
  const stage = () => `${shardsOf(app)?.shards[shard]?.holders.map(({ value }) => value)}`;
  const before = stage();
  const limit = app.player.time + STAGE_MICROS_MAX;
  while (stage() === before && app.player.time < limit && simulated?.stepForward());
  app.play(false);
  if (stage() === before) app.notify(`Shard ${shard} is not moving, or its move is stuck.`);
}

/** Appends to a key in the given shard. */
export function write(app: App, shard: number): void {
  ask(app, { type: 'append', shard });
}

export function readShard(app: App, shard: number): void {
  ask(app, { type: 'get', shard });
}

export function ask(
  app: App,
  request: { readonly type: string; readonly [field: string]: unknown },
): void {
  app.act({ type: 'ask', request });
  if (!app.isPlaying) app.notify('Request sent. Play or step to see the result.');
}
