/**
 * Finds out where each shard is now, and which moves are unfinished. The controller knows only the
 * planned owners, so the survey also asks the groups. It never waits long for either.
 */
import type { GroupStatus } from '../../../actors/shards/group-commands.js';
import {
  type GroupId,
  NO_GROUP,
  type Shard,
  type ShardConfiguration,
} from '../../../machines/shards/configuration.js';
import { specOf } from '../../../machines/topology/advance.js';
import { dataGroups, type GroupLayout } from '../../../machines/topology/layout.js';
import type { Replicas } from '../replicas/replicas.js';
import type { ProgressClient } from './progress.js';
import type { Reconciler } from './reconciler.js';

/** An unfinished move of one shard. */
export interface MoveReport {
  readonly shard: Shard;
  readonly from: GroupId;
  readonly to: GroupId;
  /** The configuration that asks for the move. */
  readonly configuration: number;
  /**
   * - `group`: the groups in `downGroups` have no reachable leader.
   * - `earlierMoves`: one of the two groups has not finished an earlier configuration.
   * - `turn`: the destination has not received any data yet. It copies one shard at a time.
   * - `copy`: the destination is copying the shard, and the source still serves it.
   * - `handover`: the shard is frozen until the destination has its last writes.
   * - `deletion`: the destination serves the shard, and the source must delete its copy.
   */
  readonly waitsFor: 'group' | 'earlierMoves' | 'turn' | 'copy' | 'handover' | 'deletion';
  readonly downGroups: readonly GroupId[];
}

/** One shard. Its size and rate are absent if its group is down. */
export interface ShardReport {
  readonly shard: Shard;
  /** The group that serves the shard now, or that will serve it when it is up again. */
  readonly group: GroupId;
  readonly keys?: number;
  /** The memory that the shard takes in each replica. */
  readonly bytes?: number;
  /** The average over about the last 5 s. */
  readonly operationsPerSecond?: number;
}

/** The present location of the shards. */
export interface ShardSurvey {
  /** Absent if the controller does not answer. */
  readonly moves?: readonly MoveReport[];
  /** Ordered by shard. Without the controller, the shards of groups that are down are missing. */
  readonly shardDetails?: readonly ShardReport[];
}

export interface SurveyedStore {
  readonly replicas: Pick<Replicas, 'survey'>;
  readonly placement: Pick<Reconciler, 'current'>;
  readonly progress: ProgressClient;
}

interface GroupView extends Omit<GroupStatus, 'shards'> {
  /** The state of each shard's statechart, unless that is `absent`. */
  readonly states: ReadonlyMap<Shard, string>;
}

export interface ControllerView {
  /** The last complete configuration, followed by all newer ones. */
  readonly live: readonly ShardConfiguration[];
  readonly settled: ReadonlyMap<GroupId, number>;
}

const TIMEOUT_MS = 1_000;
/** The states in which a group has the whole shard. If two groups report one, the later wins. */
const HOLDING = ['frozen', 'offered', 'serving', 'claiming'];

/** Never rejects. */
export async function surveyShards(store: SurveyedStore): Promise<ShardSurvey> {
  const [controller, statuses] = await Promise.all([
    askController(store.progress).catch(() => undefined),
    Promise.all(dataGroups(store.placement.current).map((group) => askGroup(store, group))),
  ]);
  const answered = statuses.filter((it) => it !== undefined);
  return surveyOf(controller, answered);
}

async function askController(progress: ProgressClient): Promise<ControllerView> {
  const { complete, newest, settled } = await progress.now(TIMEOUT_MS);
  const numbers = Array.from({ length: newest - complete + 1 }, (_, at) => complete + at);
  const live = await Promise.all(numbers.map((it) => progress.configuration(it, TIMEOUT_MS)));
  return { live, settled: new Map(settled) };
}

function askGroup(store: SurveyedStore, group: GroupLayout): Promise<GroupStatus | undefined> {
  const { servers } = specOf(store.placement.current, group);
  const status = store.progress.usage(group.gid, servers, TIMEOUT_MS).catch(() => undefined);
  // The request would wait for an election until its timeout, even if all replicas are dead.
  const ifLed = store.replicas.survey(group.nodes).then(({ leader }) => leader && status);
  return Promise.race([status, ifLed]);
}

/** Combines the replies. `statuses` omits the groups that did not answer. */
export function surveyOf(
  controller: ControllerView | undefined,
  statuses: readonly GroupStatus[],
): ShardSurvey {
  const groups = new Map<GroupId, GroupView>();
  for (const it of statuses) groups.set(it.gid, { ...it, states: new Map(it.shards) });
  const moves = controller && unfinishedMoves(controller, groups);
  const holders = new Map(controller?.live.at(-1)?.owners.entries());
  // If no group reports a moving shard, it is in a group of its first move that did not answer.
  for (const { shard, from, to } of moves?.toReversed() ?? []) {
    holders.set(shard, groups.has(from) ? to : from);
  }
  for (const state of HOLDING) {
    for (const { gid, shards } of statuses) {
      for (const [shard, value] of shards) if (value === state) holders.set(shard, gid);
    }
  }
  const details = new Map<Shard, ShardReport>();
  for (const [shard, group] of holders) details.set(shard, { shard, group });
  for (const { gid: group, usage } of statuses) {
    for (const { shard, keys, bytes, rate } of usage?.shards ?? []) {
      if (holders.get(shard) !== group) continue;
      const operationsPerSecond = Math.round(10 * rate) / 10;
      details.set(shard, { shard, group, keys, bytes, operationsPerSecond });
    }
  }
  const shardDetails = [...details.values()].sort((a, b) => a.shard - b.shard);
  return { ...(moves && { moves }), shardDetails };
}

function unfinishedMoves(
  { live, settled }: ControllerView,
  groups: ReadonlyMap<GroupId, GroupView>,
): readonly MoveReport[] {
  return live.slice(1).flatMap(({ number, owners }, at) =>
    owners.flatMap((to, shard) => {
      const from = live[at]?.owners[shard] ?? NO_GROUP;
      if (from === to || from === NO_GROUP || (settled.get(to) ?? 0) >= number) return [];
      const move = { shard, from, to, configuration: number };
      const waitsFor = stageOf(move, groups.get(from), groups.get(to));
      const downGroups = [from, to].filter((gid) => !groups.has(gid));
      return waitsFor === undefined ? [] : [{ ...move, waitsFor, downGroups }];
    }),
  );
}

/** Returns undefined if the move has finished. */
function stageOf(
  { shard, configuration }: Pick<MoveReport, 'shard' | 'configuration'>,
  source: GroupView | undefined,
  destination: GroupView | undefined,
): MoveReport['waitsFor'] | undefined {
  if (destination === undefined) return 'group';
  if (destination.number > configuration) return undefined;
  const state = destination.number === configuration ? destination.states.get(shard) : undefined;
  if (state === 'serving') return undefined;
  if (source === undefined) return 'group';
  if (Math.min(source.number, destination.number) < configuration) return 'earlierMoves';
  if (state === 'claiming') return 'deletion';
  if (source.states.get(shard) !== 'offered') return 'handover';
  return state === 'pulling' ? 'turn' : 'copy';
}
