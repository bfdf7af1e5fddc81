/** Adds up the counters that the shards keep. These queries read no instance. */
import type { AnyStateMachine, AnyStateNode } from 'xstate';
import {
  BY_OWNER,
  COUNT,
  COUNT_PLACEHOLDERS,
  CREATING,
  HANDED_OVER,
  isBacklog,
  isInState,
  OVERDUE,
  READ_BACKLOGS,
  type ReplyOf,
  shardOf,
} from '../../../../actors/durable/protocol.js';
import {
  COMMANDS,
  FAILED,
  RETRYING,
  RETRYING_PROMISE,
  SET_ASIDE,
  SUSPENDED,
} from '../definition.js';
import type { QueueLength } from '../jobs/job-pool.js';
import type { ShardReader } from '../ports.js';
import { askAllShards } from './shard-reader.js';

/**
 * The number of instances of a machine.
 *
 * @example
 * const { total, states }: InstanceCounts = await durable.count('order');
 * console.log(`${states['paying']} of ${total} orders are being paid`);
 */
export interface InstanceCounts<Path extends string = string> {
  readonly total: number;
  /** The instances with the status `error`. They count in `total`, but not in `states`. */
  readonly failed: number;
  /** The instances that wait for `retry()` or `skip()`. They too count only in `total`. */
  readonly suspended: number;
  /**
   * The instances that refuse events until a failed step succeeds. They count in `states` too,
   * unless that step is their creation.
   */
  readonly retrying: number;
  /**
   * The instances with a promise that has failed, and that the option `retries` runs again. They
   * count in `states` too.
   */
  readonly retryingPromise: number;
  /** The missing instances that have messages waiting. They do not count in `total`. */
  readonly waiting: number;
  /**
   * By the path of each state, such as `shipping` and `shipping.packed`. A state without instances
   * has the count 0.
   */
  readonly states: Readonly<Record<Path, number>> & Readonly<Record<string, number>>;
}

export async function readCounts(reader: ShardReader, machine: string): Promise<InstanceCounts> {
  return (await readAllCounts(reader, machine)).counts;
}

/** Also counts the instances that have set an event aside, which `InstanceCounts` omits. */
export async function readAllCounts(
  reader: ShardReader,
  machine: string,
): Promise<{ readonly counts: InstanceCounts; readonly setAside: number }> {
  const [byState, waiting] = await Promise.all([
    askAllShards(reader, COUNT, { machine }),
    readWaitingCount(reader, machine),
  ]);
  const setAside = totalOf(byState.filter(({ state }) => isInState(state, SET_ASIDE)));
  return { counts: sumCounts(byState, waiting), setAside };
}

export async function readWaitingCount(reader: ShardReader, machine: string): Promise<number> {
  const all = await askAllShards(reader, COUNT_PLACEHOLDERS, {});
  return totalOf(all.filter((it) => it.machine === machine));
}

/** The instances of a machine whose promises wait in the store. */
export async function readQueue(reader: ShardReader, machine: string): Promise<QueueLength> {
  const [byOwner, heads] = await Promise.all([
    askAllShards(reader, COUNT, { machine: BY_OWNER + machine }),
    askAllShards(reader, READ_BACKLOGS, { machines: [machine, HANDED_OVER + machine] }),
  ]);
  const instances = totalOf(byOwner.filter(({ state }) => isBacklog(state)));
  return { instances, seconds: Math.max(0, ...heads.map(({ ageMicros }) => ageMicros / 1e6)) };
}

/** The owner of an instance's jobs. Undefined if the instance has no jobs. */
export async function readOwner(reader: ShardReader, key: string): Promise<string | undefined> {
  const [found] = await reader.ask(shardOf(key, reader.shards), COUNT, { machine: BY_OWNER + key });
  return found?.state;
}

function totalOf(items: readonly { readonly count: number }[]): number {
  return items.reduce((sum, { count }) => sum + count, 0);
}

export function sumCounts(byIndexedState: ReplyOf<typeof COUNT>, waiting: number): InstanceCounts {
  const states = new Map<string, number>();
  const counts = { total: 0, failed: 0, suspended: 0 };
  let retryingPromise = 0;
  for (const { state, count } of byIndexedState) {
    if (state === CREATING) continue;
    const [prefix] = state.split('.', 1);
    counts.total += count;
    if (state.endsWith(RETRYING_PROMISE)) retryingPromise += count;
    if (prefix === FAILED) counts.failed += count;
    else if (prefix === SUSPENDED) counts.suspended += count;
    else for (const path of pathsOf(state)) states.set(path, (states.get(path) ?? 0) + count);
  }
  const retrying = states.get(RETRYING) ?? 0;
  for (const path of ['', RETRYING, SET_ASIDE]) states.delete(path);
  return { ...counts, retrying, retryingPromise, waiting, states: Object.fromEntries(states) };
}

/** The paths of the leaf states and of their ancestors. */
function pathsOf(state: string): ReadonlySet<string> {
  const paths = state.split('\n').flatMap((leaf) => {
    return leaf.split('.').map((_, at, names) => names.slice(0, at + 1).join('.'));
  });
  return new Set(paths);
}

/** Adds a count of 0 for each state of the machine that has no instances. */
export function withEmptyStates(counts: InstanceCounts, machine: AnyStateMachine): InstanceCounts {
  const zeros = descendantsOf(machine.root).map(({ path }) => [path.join('.'), 0] as const);
  return { ...counts, states: { ...Object.fromEntries(zeros), ...counts.states } };
}

function descendantsOf(parent: AnyStateNode): AnyStateNode[] {
  return Object.values(parent.states).flatMap((node) => [node, ...descendantsOf(node)]);
}

/** For each machine in the store, how many seconds its oldest due work has waited for a worker. */
export async function readOverdue(reader: ShardReader): Promise<ReadonlyMap<string, number>> {
  const seconds = new Map<string, number>();
  for (const { machine, overdueMicros } of await askAllShards(reader, OVERDUE, {})) {
    // The record of deploys and the operators' commands are not instances.
    if (machine === '' || machine.startsWith(COMMANDS)) continue;
    seconds.set(machine, Math.max(seconds.get(machine) ?? 0, overdueMicros / 1e6));
  }
  return seconds;
}
