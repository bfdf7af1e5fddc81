/**
 * The health of each group as seen from this server: which replicas reply, and which one leads. A
 * starting store waits until its groups are healthy, and tells the operator what it is waiting for.
 */

import type { Status } from '../../../actors/raft/clients.js';
import type { GroupId } from '../../../machines/shards/configuration.js';
import { specOf } from '../../../machines/topology/advance.js';
import {
  allGroups,
  type GroupLayout,
  groupState,
  groupTitle,
  hasJoined,
  LAYOUT_VERSION,
  RECOVERY_HINT,
  serverOf,
} from '../../../machines/topology/layout.js';
import { isRepairing } from '../../../machines/topology/repair.js';
import { hasCode } from '../../runtime/support/errors.js';
import { sleep } from '../../runtime/support/timers.js';
import type { Replicas } from '../replicas/replicas.js';
import type { ProgressClient } from './progress.js';
import type { Reconciler } from './reconciler.js';

/** The groups of a new or restored store get their shards in this configuration. */
const FIRST_CONFIGURATION = 1;
const POLL_MS = 10;
/** After this time the groups are looked up again, because they may have changed. */
const REQUEST_MS = 2_000;
const REPORT_MS = 1_000;
/** Servers that start together may need a few seconds to find each other, and need no advice. */
const ADVICE_AFTER_MS = 7_000;

export interface GroupHealth extends Pick<GroupLayout, 'gid' | 'nodes'> {
  readonly answers: readonly Status[];
  readonly leader: Status | undefined;
}

export interface AskedStore {
  readonly groups: readonly GroupLayout[];
  readonly replicas: Pick<Replicas, 'survey'>;
}

/** Queries each live replica once. Never rejects. */
export function healthOf({ groups, replicas }: AskedStore): Promise<readonly GroupHealth[]> {
  const health = groups.map(async ({ gid, nodes }) => {
    const answers = [...(await replicas.survey(nodes)).answers.values()];
    const term = Math.max(...answers.map((it) => it.currentTerm));
    const leader = answers.find((it) => it.isLeader && it.currentTerm === term);
    return { gid, nodes, answers, leader };
  });
  return Promise.all(health);
}

/** The groups without a reachable leader. */
export async function leaderlessGroups(store: AskedStore): Promise<readonly GroupId[]> {
  return (await healthOf(store)).flatMap(({ gid, leader }) => (leader ? [] : [gid]));
}

interface StartingStore {
  readonly replicas: Replicas;
  readonly placement: Reconciler;
  readonly progress: ProgressClient;
  readonly peers: { isRunning(server: string): boolean } | undefined;
}

/**
 * Resolves when the controller owns the layout, every shard exists, and every group has a leader.
 * It does not wait for shard moves, because a group serves a shard until it has handed it over.
 * After `quietMs`, which a normal start does not reach, it reports what it is waiting for. Rejects
 * with `CLOSED`.
 */
export async function untilReady(store: StartingStore, quietMs: number): Promise<void> {
  const over = new AbortController();
  void reportWaiting(store, quietMs, over.signal);
  try {
    for (; ; await sleep(POLL_MS)) {
      try {
        const { current } = store.placement;
        const isAdopted = current.version === LAYOUT_VERSION;
        // A closed store goes on to the request, which rejects with `CLOSED`.
        if ((!isAdopted || isRepairing(current)) && !store.placement.isClosed) continue;
        const { newest, complete } = await store.progress.now(REQUEST_MS);
        const hasShards = complete >= Math.min(newest, FIRST_CONFIGURATION);
        if (hasShards && (await askGroups(store))) return;
      } catch (error) {
        if (!hasCode(error, 'TIMEOUT')) throw error;
      }
    }
  } finally {
    over.abort();
  }
}

/** A group answers a read only once it has a leader that has committed an entry in its term. */
async function askGroups({ placement, progress }: StartingStore): Promise<boolean> {
  if (!(await new Promise((resolve) => placement.refresh(resolve)))) return false;
  const { current } = placement;
  const groups = current.groups
    .filter((group) => hasJoined(group) || groupState(group) === 'leaving')
    .map((group) => specOf(current, group));
  await Promise.all(groups.map(({ gid, servers }) => progress.group(gid, servers, REQUEST_MS)));
  return current.servers !== undefined || !placement.isInCluster;
}

async function reportWaiting(
  store: StartingStore,
  quietMs: number,
  signal: AbortSignal,
): Promise<void> {
  let last = '';
  await sleep(quietMs, { signal, ref: false });
  for (let waitedMs = quietMs; !signal.aborted; waitedMs += REPORT_MS) {
    const message = await whyWaiting(store, waitedMs);
    if (message !== last && !signal.aborted) store.replicas.warn('server', message);
    last = message;
    await sleep(REPORT_MS, { signal, ref: false });
  }
}

async function whyWaiting(store: StartingStore, waitedMs: number): Promise<string> {
  const { placement, replicas, peers } = store;
  const health = await healthOf({ groups: allGroups(placement.current), replicas });
  const leaderless = health.filter(({ leader }) => leader === undefined);
  const reasons = leaderless.map(({ gid, nodes, answers }) => {
    const silent = nodes.filter((node) => !answers.some(({ id }) => id === node));
    const why =
      silent.length === 0 ? 'it is electing a leader' : `no answer from ${silent.join(', ')}`;
    return `${groupTitle(gid)} (${why})`;
  });
  const awaited = reasons.join(' and for ') || 'the groups to receive their shards';
  const stalled = leaderless.filter(({ nodes, answers }) => 2 * answers.length <= nodes.length);
  const problem = `not ready: waiting for ${awaited}`;
  if (stalled.length === 0 || peers === undefined || waitedMs < ADVICE_AFTER_MS) return problem;
  const runs = (node: string): boolean => peers.isRunning(serverOf(placement.current, node) ?? '');
  if (stalled.every(({ nodes }) => 2 * nodes.filter(runs).length > nodes.length)) {
    return `${problem}; their servers run, so wait for them to connect, or see their logs`;
  }
  return `${problem}; start their servers and check the addresses in --join; ${RECOVERY_HINT}`;
}
