/**
 * Decides which server claims the table, and when. A wrong decision costs only time, because the
 * epoch of a claim fences the earlier server.
 */
import type { ServerRole, Vacancy } from '../../../../machines/system/server.js';
import type { Failure } from '../../../runtime/host/failure.js';
import type { TableProgress } from './table/protocol.js';
import { LEASE_MS } from './tenure.js';

/** Each candidate gives the one before it this much time to claim. */
const TURN_MS = 500;
/** The news of a commit may take this long to reach a standby. */
const NEWS_MS = 250;

/** What a server tells all others, at each change and several times per second. */
export interface ServerStatus {
  /** The version of its module, or null if the server must not become active. */
  readonly version: string | null;
  /** A `standby` has loaded the module on its threads. A `leaving` server is handing over. */
  readonly role: ServerRole;
  readonly table: TableProgress;
  /** The server has the table's Raft leader, and has lost contact with the holder. */
  readonly hasLostHolder: boolean;
  /** The server's system clock when it sent this status. A server of 0.10.0 sends none. */
  readonly unixMs?: number;
  /** The version that the server has given up, and the reason why its drivers did not boot. */
  readonly unfit?: { readonly version: string; readonly failure: Failure } | undefined;
  /** The last epoch of this server that has ended while its process lived; see `probation.ts`. */
  readonly survivedEpoch?: number;
}

export interface ClusterView {
  /** The statuses of this server and of those that it has just heard from, by name. */
  readonly statuses: ReadonlyMap<string, ServerStatus>;
  /** The servers of the cluster, without those that are being drained. */
  readonly servers: readonly string[];
  /** The server of the table's Raft leader, if known. */
  readonly leader: string | undefined;
  readonly table: TableProgress;
}

export function isNewer(news: TableProgress, known: TableProgress): boolean {
  if (news.epoch !== known.epoch) return news.epoch > known.epoch;
  return known.holder !== null && (news.holder === null || news.sequence > known.sequence);
}

export function isMajority(count: number, { servers }: ClusterView): boolean {
  return 2 * count > servers.length;
}

/** The version that should be active: that of a majority, or else the recorded one. */
function wantedVersion(view: ClusterView): string | null {
  const { statuses, servers, table } = view;
  const versions = servers.map((it) => statuses.get(it)?.version ?? null);
  const countOf = (version: string): number => versions.filter((it) => it === version).length;
  return versions.find((it) => it !== null && isMajority(countOf(it), view)) ?? table.version;
}

/** The standbys that may claim, in the order in which they should. The leader commits fastest. */
function candidatesIn(view: ClusterView): string[] {
  const { statuses, servers, leader } = view;
  const wanted = wantedVersion(view);
  const candidates = servers.toSorted().filter((name) => {
    const { role, version = null } = statuses.get(name) ?? {};
    return role === 'standby' && version !== null && version === wanted;
  });
  return candidates.sort((a, b) => Number(b === leader) - Number(a === leader));
}

/**
 * Why the table needs a new holder. `free`: it has none that runs, or the leader has lost it.
 * `stalled`: this server has seen no commit for a whole lease, which may be its own fault.
 */
export function vacancyOf(
  { statuses, table }: ClusterView,
  server: string,
  msSinceCommit: number,
): Vacancy | undefined {
  const isLost = [...statuses.values()].some((it) => {
    return it.hasLostHolder && it.table.epoch === table.epoch;
  });
  if (table.holder === null || table.holder === server || isLost) return 'free';
  return msSinceCommit > LEASE_MS + NEWS_MS ? 'stalled' : undefined;
}

export function isTurnOf(view: ClusterView, server: string, vacantMs: number): boolean {
  const position = candidatesIn(view).indexOf(server);
  return position >= 0 && vacantMs >= position * TURN_MS;
}

/** Whether the active server should hand over: for a deploy, or because it is being drained. */
export function shouldHandOver(view: ClusterView, server: string, version: string): boolean {
  const isUnwanted = wantedVersion(view) !== version || !view.servers.includes(server);
  return isUnwanted && candidatesIn(view).length > 0;
}
