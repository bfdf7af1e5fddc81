/**
 * Keeps the layout and the shard configurations consistent. The controller calls `nextStep` after
 * each log entry until it returns nothing. Each step depends only on the current state, so no
 * server has to track or resume an unfinished change.
 *
 * A group is retired only when it is absent from the last complete configuration and all newer
 * ones. It gets no further configurations, so it cannot take the shards of its next generation.
 */
import type { Change } from '../shards/changes.js';
import { type GroupSpec, groupIn, type ShardConfiguration } from '../shards/configuration.js';
import { afterGroupEvent, withoutServer } from './edits.js';
import {
  addressOf,
  committedVoters,
  dataGroups,
  type GroupLayout,
  hasJoined,
  nodesOn,
  type StoreLayout,
} from './layout.js';
import type { GroupEvent } from './lifecycle.js';

/**
 * The last complete configuration, followed by all newer ones. A group that is in none of them
 * owns no shard, and holds no copy that another group still needs.
 */
export type LiveConfigurations = readonly ShardConfiguration[];

export type Step = { readonly layout: StoreLayout } | { readonly change: Change };

export function nextStep(layout: StoreLayout, live: LiveConfigurations): Step | undefined {
  const change = nextChange(layout, live.at(-1) as ShardConfiguration);
  if (change !== undefined) return { change };
  const groups = dataGroups(layout);
  const events = groups.map((group) => [group.gid, eventFor(group, groups, live)] as const);
  const next = events.reduce((it, [gid, event]) => {
    return event === undefined ? it : afterGroupEvent(it, gid, event);
  }, layout);
  if (next !== layout) return { layout: next };
  const replaced = layout.servers?.find(({ name, isReplaced }) => {
    return isReplaced === true && nodesOn(layout, name).length === 0;
  });
  return replaced && { layout: withoutServer(layout, replaced.name) };
}

/** Joins come before leaves, so that the shards always have an owner. */
function nextChange(layout: StoreLayout, newest: ShardConfiguration): Change | undefined {
  const groups = dataGroups(layout);
  const missing = groups.filter((it) => hasJoined(it) && groupIn(newest, it.gid) === undefined);
  if (missing.length > 0) return { type: 'join', groups: missing.map((it) => specOf(layout, it)) };
  const listed = groups.filter(({ gid }) => groupIn(newest, gid) !== undefined);
  const gids = listed.filter((it) => !hasJoined(it)).map(({ gid }) => gid);
  if (gids.length > 0) return { type: 'leave', gids, isEmptyAllowed: false };
  const moved = listed
    .map((it) => specOf(layout, it))
    .find(({ gid, servers }) => {
      return `${servers.toSorted()}` !== `${groupIn(newest, gid)?.servers.toSorted()}`;
    });
  return moved && { type: 'readdress', gid: moved.gid, servers: moved.servers };
}

function eventFor(
  { gid, state, batch }: GroupLayout,
  groups: readonly GroupLayout[],
  live: LiveConfigurations,
): GroupEvent | undefined {
  const isIn = (configuration: ShardConfiguration) => groupIn(configuration, gid) !== undefined;
  if (state === 'joining' && live.every(isIn)) return 'shardsArrived';
  if (state === 'leaving' && !live.some(isIn)) return 'shardsHandedOver';
  const isBatchStarting = groups.some((it) => it.state === 'starting' && it.batch === batch);
  return state === 'ready' && !isBatchStarting ? 'batchReady' : undefined;
}

/** A group as a shard configuration lists it. */
export function specOf(layout: StoreLayout, group: GroupLayout): GroupSpec {
  const servers = committedVoters(group).map((node) => addressOf(layout, node));
  return { gid: group.gid, servers, weight: group.weight ?? 1 };
}
