/**
 * Lets the replicas of a server that has moved take part in their groups again. The data directory
 * may be an old copy, so each replica waits until this module has surveyed all other voters of its
 * group (`machines/raft/lost-entries.ts`).
 */
import { votersOf } from '../../../machines/raft/configuration.js';
import { surveyOf } from '../../../machines/raft/lost-entries.js';
import {
  allGroups,
  committedVoters,
  type GroupLayout,
  isLost,
} from '../../../machines/topology/layout.js';
import { performance, sleep } from '../../runtime/support/timers.js';
import type { Replicas } from '../replicas/replicas.js';
import type { Reconciler } from './reconciler.js';

const POLL_MS = 50;
/** Servers that move together need a moment to find each other, which needs no warning. */
export const QUIET_MS = 5_000;
/** After `QUIET_MS`, the missing servers are probably down, and are polled less often. */
const SLOW_POLL_MS = 500;

interface MovedStore {
  readonly replicas: Replicas;
  readonly placement: Reconciler;
  /** See `Whereabouts.movedFrom`. */
  readonly movedFrom?: string | undefined;
  /** See `PeerWatch.unknownAddresses`. */
  unknownAddresses(): readonly string[];
}

/** Resolves with true once all local replicas have caught up, or with false if the store closes. */
export async function catchUpAfterMove(store: MovedStore): Promise<boolean> {
  const { replicas, placement } = store;
  const quietUntilMs = performance.now() + QUIET_MS;
  let reported = '';
  while (!placement.isClosed) {
    const { number } = placement.current;
    const awaited = await surveyReplicas(store);
    // The original may have been given more replicas, which only the newest layout lists.
    const isFresh = awaited === undefined && (await new Promise((it) => placement.refresh(it)));
    if (isFresh && placement.current.number === number) return true;
    const isQuiet = performance.now() < quietUntilMs;
    if (!isQuiet && awaited && awaited !== reported && !placement.isClosed) {
      reported = awaited;
      replicas.warn('server', waitingNotice(awaited, store.movedFrom));
    }
    await sleep(isQuiet ? POLL_MS : SLOW_POLL_MS, { ref: false });
  }
  return false;
}

/** `movedFrom` is unknown if `cluster.json`, which records a move, was rebuilt. */
function waitingNotice(awaited: string, movedFrom: string | undefined): string {
  const cause = movedFrom === undefined ? 'has rebuilt its cluster.json' : 'has moved';
  const undo =
    movedFrom === undefined
      ? "run 'conclave admin replace' for it"
      : `start this server at ${movedFrom} again until it is replaced`;
  return (
    `this server ${cause}, so its data directory may be an old copy. It does not vote until it ` +
    `has reached ${awaited}: start those servers, and check their logs and the addresses in ` +
    `--join. If one is lost, ${undo}, or run 'conclave recover'`
  );
}

/** Returns what the replicas wait for, which may be empty, or undefined if all have caught up. */
async function surveyReplicas(store: MovedStore): Promise<string | undefined> {
  const unknown = store.unknownAddresses();
  if (unknown.length > 0) return unknown.join(', ');
  const groups = allGroups(store.placement.current);
  const results = await Promise.all(groups.map((group) => surveyGroup(store, group)));
  return results.every((it) => it === undefined)
    ? undefined
    : results.flatMap((it) => it ?? []).join(', ');
}

/** Returns the voters that have not answered, or undefined if the local replicas have caught up. */
async function surveyGroup(
  { replicas, placement }: MovedStore,
  group: GroupLayout,
): Promise<readonly string[] | undefined> {
  const local = group.nodes.filter(
    (it) => replicas.layout.isHere(it) && !isLost(placement.current, it),
  );
  if (local.length === 0) return undefined;
  const statusesOf = async (nodes: readonly string[]) => (await replicas.survey(nodes)).answers;
  const listed = await statusesOf(group.nodes);
  const outdated = local.filter((node) => listed.get(node)?.isOutdated !== false);
  if (outdated.length === 0) return undefined;
  const voters = [...listed.values()].flatMap(({ configuration }) => votersOf(configuration));
  const unlisted = await statusesOf([...new Set(voters)].filter((it) => !group.nodes.includes(it)));
  const statuses = [...listed.values(), ...unlisted.values()];
  const survey = surveyOf(
    statuses,
    committedVoters(group),
    local.filter((it) => replicas.isDead(it)),
  );
  if ('missing' in survey) return survey.missing;
  for (const node of outdated.filter((it) => listed.has(it) && !replicas.isDead(it))) {
    if (!placement.isClosed) replicas.post(node, { type: 'votersSurveyed', ...survey });
  }
  return [];
}
