/** Waits until a starting store can serve, and tells the operator what it is waiting for. */

import { specOf } from '../../machines/topology/advance.js';
import {
  allGroups,
  groupTitle,
  hasJoined,
  LAYOUT_VERSION,
} from '../../machines/topology/layout.js';
import { isRepairing } from '../../machines/topology/repair.js';
import { hasCode } from '../support/errors.js';
import { sleep } from '../support/timers.js';
import { standingsOf } from './group-health.js';
import type { ShardedSystem } from './sharded-system.js';

const POLL_MS = 10;
/** After this time the groups are looked up again, because they may have changed. */
const REQUEST_MS = 2_000;
const REPORT_MS = 1_000;

export interface ReadinessOptions {
  /** The first report comes after this time, so that a normal start prints none. */
  readonly quietMs: number;
  /** Called whenever the reason for the wait changes. */
  readonly report: (message: string) => void;
}

/**
 * Resolves when the controller owns the layout, the shard moves that were pending at the start
 * have finished, and every group has a leader. Rejects with `CLOSED`.
 */
export async function untilReady(store: ShardedSystem, options: ReadinessOptions): Promise<void> {
  const over = new AbortController();
  void reportWaiting(store, options, over.signal);
  try {
    let wanted: number | undefined;
    for (; ; await sleep(POLL_MS)) {
      try {
        const { current } = store.placement;
        const isOwned = current.version === LAYOUT_VERSION && !isRepairing(current);
        const { newest, complete } = await store.progress.now(REQUEST_MS);
        if (!isOwned) continue;
        wanted ??= newest;
        if (complete >= wanted && (await askGroups(store))) return;
      } catch (error) {
        if (!hasCode(error, 'TIMEOUT')) throw error;
      }
    }
  } finally {
    over.abort();
  }
}

/** A group answers a read only once it has a leader that has committed an entry in its term. */
async function askGroups({ placement, progress }: ShardedSystem): Promise<boolean> {
  if (!(await new Promise((resolve) => placement.refresh(resolve)))) return false;
  const { current } = placement;
  const groups = current.groups.filter(hasJoined).map((group) => specOf(current, group));
  await Promise.all(groups.map(({ gid, servers }) => progress.group(gid, servers, REQUEST_MS)));
  return current.servers !== undefined || !placement.isInCluster;
}

async function reportWaiting(
  store: ShardedSystem,
  { quietMs, report }: ReadinessOptions,
  signal: AbortSignal,
): Promise<void> {
  let last = '';
  await sleep(quietMs, { signal, ref: false });
  while (!signal.aborted) {
    const message = await whyWaiting(store);
    if (message !== last && !signal.aborted) report(message);
    last = message;
    await sleep(REPORT_MS, { signal, ref: false });
  }
}

async function whyWaiting({ placement, replicas }: ShardedSystem): Promise<string> {
  const standings = await standingsOf({ groups: allGroups(placement.current), replicas });
  const leaderless = standings.filter(({ leader }) => leader === undefined);
  const reasons = leaderless.map(({ gid, nodes, answers }) => {
    const silent = nodes.filter((node) => !answers.some(({ id }) => id === node));
    const why =
      silent.length === 0 ? 'it is electing a leader' : `no answer from ${silent.join(', ')}`;
    return `${groupTitle(gid)} (${why})`;
  });
  const awaited = reasons.join(' and for ') || 'the groups to receive their shards';
  return `not ready: waiting for ${awaited}`;
}
