/**
 * The rules of cluster identity, as pure functions. `docs/inside/topology.md` gives an overview,
 * and `peer-watch.ts` applies them to what other servers report.
 *
 * A server _names_ another if it has that address as a member or in `--join`. If the two belong to
 * different clusters, both apply the first case that matches:
 *
 * 1. One cluster was restored from the other, and an old server still runs. The old server stops if
 *    it has no majority, or if the restored server has the name of the member that it expects at
 *    that address. Otherwise the restored server stops, because the old cluster has newer data.
 * 2. A server `b` has the name and address of a member of the cluster of `a`. Then `b` stops,
 *    unless it reaches another member of its own cluster and `a` has no majority.
 * 3. Each names the other. A server that reaches a majority and has served clients wins over one
 *    that only reaches a majority, which wins over one that does not. On a tie, both stop.
 * 4. Only one lists the other in `--join`. That server stops, unless it reaches one of its own
 *    members.
 */

/** The type of the question that carries an `IdentityReport`. Every release answers it. */
export const LOCATE = 'locate';

/**
 * How well a server is backed by its cluster. 0: it reaches no majority of the members. 1: it
 * reaches one. 2: it reaches one, and has served clients since it started.
 */
export type Support = 0 | 1 | 2;

/** What a server reports about itself to one other server, in a question or in its answer. */
export interface IdentityReport {
  /** The cluster's id. Null until the server has created or joined a cluster. */
  readonly cluster: string | null;
  readonly name: string | null;
  readonly place: string | null;
  /** The cluster whose backup or recovered data this cluster was created from. */
  readonly restoredFrom: string | null;
  /** The member that the sender expects at the receiver's address, if any. */
  readonly expects: string | null;
  /** Whether the sender's `--join` list has the receiver's address. */
  readonly lists: boolean;
  readonly support: Support;
  /** The number of the sender's layout, which counts the cluster's topology changes. */
  readonly layout: number;
  /** The sender supports at most cluster version 2, and never stops because of a conflict. */
  readonly isEarlierRelease?: boolean;
}

type Message = Readonly<Record<string, unknown>>;

/**
 * Validates a report. One of cluster version 2 may have only the first three fields, and can come
 * from a cluster that this one was restored from. `expects` is then the given fallback, and the
 * sender counts as serving.
 */
export function reportIn(message: Message, expects: string | null): IdentityReport {
  const text = (key: string): string | null => {
    return typeof message[key] === 'string' ? message[key] : null;
  };
  const { support } = message;
  const isCurrent = support === 0 || support === 1 || support === 2;
  return {
    cluster: text('cluster'),
    name: text('name'),
    place: text('place'),
    restoredFrom: text('restoredFrom'),
    expects: isCurrent ? text('expects') : expects,
    lists: message['lists'] === true,
    support: isCurrent ? support : 2,
    layout: Number(message['layout'] ?? 0),
    isEarlierRelease: !isCurrent,
  };
}

/**
 * Returns the reason why the server `own` must not serve, given the report of `other`. If two
 * servers of different clusters name each other, this returns a reason for at least one of them.
 * `isAlone` says that `own` reaches no other member of its cluster.
 */
export function conflictWith(
  own: IdentityReport,
  other: IdentityReport,
  isAlone: boolean,
): string | undefined {
  if (other.cluster === null || other.cluster === own.cluster) return undefined;
  if (own.cluster === null) return whyNotCreated(own, other);
  if (other.restoredFrom === own.cluster && own.expects !== null) {
    return yieldsToRestored(own, other) ? replaced(own, other) : undefined;
  }
  if (own.restoredFrom === other.cluster && other.expects !== null) {
    return yieldsToRestored(other, own) ? undefined : stillRuns(other);
  }
  const [isExpected, expectsOther] = [isExpectedBy(own, other), isExpectedBy(other, own)];
  // A server in the position of another cluster's member has lost or swapped its data directory.
  // If members of its own cluster confirm it, only a caller with a known majority stops it.
  const isConvincing = isAlone || (other.support > 0 && !other.isEarlierRelease);
  if (isExpected !== expectsOther) {
    return isExpected && isConvincing ? displaced(own, other) : undefined;
  }
  if (isExpected || (own.lists && other.lists)) {
    return own.support > other.support ? undefined : rivals(own, other);
  }
  // One stale address in `--join` must not stop a cluster whose other members confirm it.
  return own.lists && isAlone ? rivals(own, other) : undefined;
}

function isExpectedBy(server: IdentityReport, by: IdentityReport): boolean {
  return by.expects !== null && by.expects === server.name;
}

/** A running cluster stops only for a replacement that has the name of one of its members. */
function yieldsToRestored(old: IdentityReport, restored: IdentityReport): boolean {
  return !old.isEarlierRelease && (old.support === 0 || isExpectedBy(restored, old));
}

/** The rule for a server that is about to create a cluster. */
function whyNotCreated(own: IdentityReport, other: IdentityReport): string | undefined {
  if (own.restoredFrom !== other.cluster) {
    return isExpectedBy(own, other) ? displaced(own, other) : undefined;
  }
  // The survivors of a cluster that has lost its majority stop once its replacement exists.
  return other.expects === null || other.support === 0 ? undefined : stillRuns(other);
}

/**
 * Returns a reason if `other` belongs to the same cluster and has a newer layout. The reason
 * applies only if the layout of `own` is the newest one that its controller has.
 */
export function whyOldCopy(own: IdentityReport, other: IdentityReport): string | undefined {
  if (other.cluster !== own.cluster || other.layout <= own.layout) return undefined;
  if (!isExpectedBy(own, other)) return undefined;
  return (
    `this data directory is an old copy: ${titleOf(other)} joined cluster ${own.cluster} after ` +
    `the copy was made. Keep that server's data: put back this server's newer directory, or ` +
    `${rejoin(other)}. Keep a copy of this directory until the cluster serves your data again`
  );
}

function stillRuns(other: IdentityReport): string {
  return (
    `this server was restored or recovered from cluster ${other.cluster}, but that cluster still ` +
    `runs: ${titleOf(other)} reaches a majority. Keep that cluster, which has the newer data: ` +
    `${rejoin(other)}. To keep the restored data instead, ${stopAll(other)}`
  );
}

function displaced(own: IdentityReport, other: IdentityReport): string {
  const state = own.cluster === null ? 'has no cluster' : `belongs to cluster ${own.cluster}`;
  return (
    `${titleOf(other)} expects a member of cluster ${other.cluster} here, but this data ` +
    `directory ${state}. Keep cluster ${other.cluster}: put back this server's original ` +
    `directory, or ${rejoin(other)}. If that cluster is obsolete instead, ${stopAll(other)}`
  );
}

function replaced(own: IdentityReport, other: IdentityReport): string {
  const choice =
    own.support === 0
      ? 'Keep the new cluster:'
      : 'The old cluster still has a majority, so each may have writes that the other lacks. ' +
        'To keep the new cluster,';
  return (
    `this server belongs to cluster ${own.cluster}, which was restored or recovered as cluster ` +
    `${other.cluster} on ${titleOf(other)}. ${choice} start this server with an empty data ` +
    `directory and --join ${other.place}. To keep the old data instead, ${stopAll(other)}`
  );
}

function rivals(own: IdentityReport, other: IdentityReport): string {
  const choice =
    other.support > own.support
      ? `Keep cluster ${other.cluster}, which is running:`
      : `Keep the cluster with the data that you need. To keep ${other.cluster},`;
  return (
    `this server belongs to cluster ${own.cluster}, but it is configured to work with ` +
    `${titleOf(other)}, which belongs to cluster ${other.cluster}. ${choice} ${rejoin(other)}. ` +
    `To keep ${own.cluster}, correct --join or ${stopAll(other)}`
  );
}

function titleOf({ name, place }: IdentityReport): string {
  return `server '${name}' at ${place}`;
}

function rejoin({ expects, place }: IdentityReport): string {
  const start = `start this server with an empty data directory and --join ${place}`;
  if (expects === null) return start;
  return `stop this server, run 'conclave admin replace ${expects} ${expects}' there, and ${start}`;
}

/** The last sentences of every conflict between two clusters. */
function stopAll({ cluster }: IdentityReport): string {
  return (
    `stop all servers of cluster ${cluster} and restart this one. Clusters are never merged, so ` +
    'copy a data directory before you empty it'
  );
}

/** What a data directory remembers of its server's earlier runs. */
export interface Whereabouts {
  /** The server's own address, and its `--join` list. */
  readonly place: string;
  readonly join: readonly string[];
  /** The address of each member that was learned under that list and at that address. */
  readonly addresses: Readonly<Record<string, string>>;
  /** The server has moved, and its replicas have not yet caught up with their groups. */
  readonly mayBeOutdated: boolean;
  /** The last address at which the replicas were up to date. A return to it undoes the move. */
  readonly movedFrom?: string | undefined;
}

/**
 * Decides what a starting server may still rely on. Learned addresses stay valid only while the
 * operator gives the same ones, because this may be a copy of the directory in another environment.
 * `isConfirmed` says that `place` reaches this server, or that the operator gave it.
 */
export function whereaboutsAfterStart(
  stored: Whereabouts,
  now: Pick<Whereabouts, 'place' | 'join'> & { readonly isConfirmed: boolean },
): Whereabouts {
  const { place, join, isConfirmed } = now;
  const hasMoved = place !== stored.place;
  const isUnchanged = isConfirmed && !hasMoved && `${join}` === `${stored.join}`;
  const addresses = isUnchanged ? stored.addresses : {};
  const movedFrom = stored.mayBeOutdated ? stored.movedFrom : stored.place;
  if (place === movedFrom) return { place, join, addresses, mayBeOutdated: false };
  return { place, join, addresses, mayBeOutdated: true, movedFrom };
}
