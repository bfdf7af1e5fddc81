/**
 * The bootstrap protocol: the introduction that each server sends, and the decision that follows
 * from all introductions. A cluster is created only when every server in `--join` has durably
 * recorded its consent. Partitions, differing lists and erased disks therefore cannot create two
 * clusters.
 */

import { CLUSTER_VERSION } from '../../../actors/cluster-version.js';
import { CODE_REMEDY, importsDifference } from '../../runtime/gateway/hello.js';

/** Asks a server for its `Introduction`. */
export const WHO = { type: 'who' };

/** A server of a cluster. */
export interface Member {
  readonly name: string;
  /** The `HOST:PORT` at which other servers reach this one. */
  readonly place: string;
  /** The id of its data directory. */
  readonly disk: string;
}

/** The requested size of a new store. All initial members must request the same. */
export interface StoreSize {
  readonly groups: number;
  readonly replicas: number;
  readonly shards: number;
}

/** What a server replicates. A server of cluster version 1 reports none of these fields. */
export interface Workload {
  /** See `Content.name`. */
  readonly content?: string | undefined;
  /** See `Content.code`. */
  readonly code?: string | undefined;
  /** See `Content.importsHash`. */
  readonly importsHash?: string | undefined;
  /** See `stateSettingsOf`. */
  readonly stateSettings?: string | undefined;
}

/** The part of a `PendingRestore` on which all initial members must agree. */
export interface RestoreIdentity {
  readonly checksum: string;
  readonly versionFloor: number;
  /** The cluster that the backup was taken of. */
  readonly cluster?: string | undefined;
}

export interface Introduction extends Workload {
  /** The backup from which the server wants to create the cluster, if any. */
  readonly restore?: RestoreIdentity | undefined;
  /** The server has finished its start. */
  readonly isServing?: boolean;
  /** The cluster version that the server uses. Read it with `versionOf`. */
  readonly clusterVersion?: number;
  /** Random at each start. A server uses it to recognize its own reply. */
  readonly instance: string;
  readonly disk: string;
  /** Null until the server has matched its own address in `--join`. */
  readonly name: string | null;
  readonly place: string | null;
  /** The server's `--join` addresses, sorted. */
  readonly list: readonly string[];
  readonly wishes: StoreSize;
  /** The id of the cluster that the server has agreed to create, if any. */
  readonly consent: string | null;
  /** The id of the cluster that the server is a member of, if any. */
  readonly cluster: string | null;
}

/** A server's reply, or the reason why there was none. */
export type PeerReply = Introduction | { readonly failure: string };

export type Decision =
  /** Another server already belongs to a cluster. */
  | { readonly type: 'join'; readonly cluster: string; readonly place: string }
  /** All servers have the same options, so this server records its consent. */
  | { readonly type: 'agree'; readonly cluster: string; readonly founders: readonly Member[] }
  /** All servers have consented, so the cluster is created. */
  | { readonly type: 'found'; readonly cluster: string; readonly founders: readonly Member[] }
  /** No decision is possible yet. Each reason is one line for the operator. */
  | { readonly type: 'wait'; readonly reasons: readonly string[] };

/** Computes a cluster id, which must change if any member's name or disk changes. */
export type ClusterNamer = (founders: readonly Member[]) => string;

/** `replies` has one result for each address in `--join`, including this server's own. */
export function decide(
  self: Introduction,
  replies: ReadonlyMap<string, PeerReply>,
  clusterOf: ClusterNamer,
): Decision {
  const others: [string, Introduction][] = [];
  const reasons: string[] = [];
  for (const [place, it] of replies) {
    if ('failure' in it) reasons.push(`${place}: ${it.failure}`);
    else if (it.instance !== self.instance) others.push([place, it]);
  }
  const member = others.find(([, { cluster }]) => cluster !== null);
  if (member !== undefined && self.restore !== undefined && member[1].cluster !== self.consent) {
    return wait(
      `this server holds restored or imported data, but ${member[0]} belongs to cluster ` +
        `${member[1].cluster}, which may have newer writes. To keep that cluster, check that it ` +
        "still serves, and move this server's data directory aside. To keep this data, " +
        'back up that cluster if it serves, stop its servers, and move their directories aside',
    );
  }
  if (member !== undefined) return joining(member, others);
  for (const [at, other] of others) {
    const why = whyApart(self, other);
    if (why !== undefined) reasons.push(`${at}: ${why}`);
  }
  const { name, place, disk } = self;
  if (name === null || place === null) {
    const remedy = 'add its address and --peer-port, and use the same list on every server';
    const own = `--join ${self.list.join(',')} does not name this server: ${remedy}`;
    return { type: 'wait', reasons: [...reasons, own] };
  }
  if (reasons.length > 0) return { type: 'wait', reasons };
  const founders: Member[] = [{ name, place, disk }];
  for (const [at, other] of others) {
    if (other.name === null) continue;
    if (founders.some((it) => it.name === other.name)) {
      reasons.push(`${at}: it is called '${other.name}' too: give each server a unique --name`);
    }
    founders.push({ name: other.name, place: at, disk: other.disk });
  }
  if (reasons.length > 0) return { type: 'wait', reasons };
  return agreement(self, founders, others, clusterOf);
}

function joining(
  [place, { cluster }]: readonly [string, Introduction],
  others: readonly (readonly [string, Introduction])[],
): Decision {
  const second = others.find((it) => it[1].cluster !== null && it[1].cluster !== cluster);
  if (second === undefined) return { type: 'join', cluster: cluster as string, place };
  const which = `${place} belongs to cluster ${cluster}, ${second[0]} to ${second[1].cluster}`;
  return wait(`${which}: list the servers of only one cluster in --join`);
}

function agreement(
  self: Introduction,
  founders: readonly Member[],
  others: readonly (readonly [string, Introduction])[],
  clusterOf: ClusterNamer,
): Decision {
  const sorted = [...founders].sort((a, b) => (a.name < b.name ? -1 : 1));
  const cluster = clusterOf(sorted);
  if (self.consent !== null && self.consent !== cluster) {
    // The cluster that was agreed earlier may already be running. Only an operator can rule that
    // out.
    const remedy =
      'restore that directory. If it is lost and no server has ever been ready, move the data ' +
      'directories of all servers aside and start again';
    return wait(
      `a server's data directory changed after it agreed to create the cluster: ${remedy}`,
    );
  }
  const isAgreed = [self, ...others.map(([, it]) => it)].every((it) => it.consent === cluster);
  return { type: isAgreed ? 'found' : 'agree', cluster, founders: sorted };
}

/** Returns the reason why two servers cannot bootstrap together yet, or undefined. */
function whyApart(self: Introduction, other: Introduction): string | undefined {
  const difference = workloadDifference(self, other);
  if (difference !== undefined) return difference;
  if (other.list.join() !== self.list.join()) {
    return `it was started with another list, ${other.list.join(',')}: use the same --join`;
  }
  const backups = restoreDifference(self.restore, other.restore);
  if (backups !== undefined) return backups;
  for (const what of ['groups', 'replicas', 'shards'] as const) {
    const [own, its] = [self.wishes[what], other.wishes[what]];
    if (own !== its)
      return `it was started with --${what} ${its}, not ${own}: use the same value on every server`;
  }
  return other.name === null ? 'it has not yet matched its own address in --join' : undefined;
}

function restoreDifference(own?: RestoreIdentity, its?: RestoreIdentity): string | undefined {
  if (own?.checksum === its?.checksum && own?.versionFloor === its?.versionFloor) return undefined;
  if (own !== undefined && its !== undefined && own.checksum !== its.checksum) {
    return 'it is restored from other data: keep one restored directory, and move the others aside';
  }
  return "the restored backup is not copied yet; if this persists, see the other servers' logs";
}

/**
 * Finds the peer whose pending restore this server should take over. A server without a backup
 * copies one, and servers with the same backup adopt the highest version floor among them. Once a
 * peer has consented, its floor is final, even if this server has restarted with a higher one.
 */
export function restoreToAdopt(
  self: Introduction,
  replies: ReadonlyMap<string, PeerReply>,
): { readonly place: string; readonly restore: RestoreIdentity } | undefined {
  const offers = [...replies].flatMap(([place, it]) => {
    if ('failure' in it || it.restore === undefined || `${it.list}` !== `${self.list}`) return [];
    return [{ place, restore: it.restore, isFinal: it.consent !== null }];
  });
  const [highest] = offers.toSorted((a, b) => b.restore.versionFloor - a.restore.versionFloor);
  const best = offers.find(({ isFinal }) => isFinal) ?? highest;
  const hasCluster = [...replies.values()].some((it) => 'cluster' in it && it.cluster !== null);
  if (best === undefined || hasCluster || self.consent !== null) return undefined;
  if (offers.some(({ restore }) => restore.checksum !== best.restore.checksum)) return undefined;
  if (self.restore === undefined) return best;
  const rise = best.restore.versionFloor - self.restore.versionFloor;
  const isBetter = best.isFinal ? rise !== 0 : rise > 0;
  return self.restore.checksum === best.restore.checksum && isBetter ? best : undefined;
}

function workloadDifference(self: Workload, other: Workload): string | undefined {
  if (self.content === undefined || other.content === undefined) return undefined;
  if (self.content !== other.content) {
    const remedy = 'list only servers of the same kind in --join';
    return `it replicates '${other.content}', and this server '${self.content}': ${remedy}`;
  }
  const [own, its] = [self.stateSettings, other.stateSettings];
  if (own !== undefined && its !== undefined && own !== its) {
    return `it runs with ${its}, and this server with ${own}: use the same value on every server`;
  }
  if (self.code === other.code) return importsDifference(self, other);
  return `it runs state machine code ${other.code}, and this server ${self.code}: ${CODE_REMEDY}`;
}

/**
 * Returns the reason why this server must give up, if its content or code differs from that of the
 * cluster. One server that `isAuthority` decides that. Otherwise at least half of the servers must
 * differ, so that one wrong server cannot stop the others. `replies` includes this server's
 * address.
 */
export function whyIncompatible(
  self: Workload,
  replies: ReadonlyMap<string, PeerReply>,
  isAuthority: (other: Introduction) => boolean,
): string | undefined {
  const differing = [...replies].flatMap(([place, it]) => {
    const why = 'failure' in it ? undefined : workloadDifference(self, it);
    return why === undefined ? [] : [{ place, why, decides: isAuthority(it as Introduction) }];
  });
  const found = differing.find(({ decides }) => decides || 2 * differing.length >= replies.size);
  return found && `cannot form a cluster with ${found.place}, because ${found.why}`;
}

/**
 * Turns the reply of a server with another cluster version into a failure. A new data directory has
 * this release's version, so its server can neither create a cluster with such a server nor join
 * one. The exception is a cluster that `self` agreed to create before it was upgraded.
 */
export function withVersionChecked(self: Introduction, reply: PeerReply): PeerReply {
  if ('failure' in reply || (reply.cluster !== null && reply.cluster === self.consent))
    return reply;
  const { cluster } = reply;
  const clusterVersion = versionOf(reply);
  if (clusterVersion === CLUSTER_VERSION) return reply;
  const versions = `it uses cluster version ${clusterVersion}, and this server ${CLUSTER_VERSION}`;
  const isUpgrading = cluster !== null && clusterVersion < CLUSTER_VERSION;
  const remedy = isUpgrading ? "finish the cluster's upgrade first" : 'run the same release';
  return { failure: `${versions}: ${remedy}` };
}

/** An introduction of cluster version 1 may lack the field. */
export function versionOf({ clusterVersion = 1 }: Introduction): number {
  return clusterVersion;
}

function wait(reason: string): Decision {
  return { type: 'wait', reasons: [reason] };
}

/** The introduction that a cluster member sends to a bootstrapping server. */
export function introductionOf(cluster: string, name: string, place: string): Introduction {
  const wishes = { groups: 0, replicas: 0, shards: 0 };
  const nothing = { instance: '', disk: '', list: [], wishes };
  return { ...nothing, name, place, consent: cluster, cluster, clusterVersion: CLUSTER_VERSION };
}

/** Validates a reply. Returns undefined if it is not an introduction. */
export function introductionIn(
  answer: Readonly<Record<string, unknown>>,
): Introduction | undefined {
  const { instance, disk, list, wishes } = answer;
  const isOne =
    typeof instance === 'string' &&
    typeof disk === 'string' &&
    Array.isArray(list) &&
    typeof wishes === 'object' &&
    wishes !== null &&
    ['name', 'place', 'consent', 'cluster'].every((key) => {
      return answer[key] === null || typeof answer[key] === 'string';
    });
  return isOne ? (answer as unknown as Introduction) : undefined;
}
