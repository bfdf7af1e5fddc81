/**
 * The cluster version numbers everything that servers exchange or store: messages, log entries,
 * snapshots and files. A cluster stays at its version until every member supports a newer one.
 * `docs/inside/storage.md` explains the mechanism, and how to add a version.
 */

/** The newest version that this release supports. A new store starts at this version. */
export const CLUSTER_VERSION = 8;

/**
 * The oldest version that a server runs at. A cluster member with older data is raised to this
 * version when it starts.
 */
export const RUNNING_VERSION_MIN = 7;

/** Knows the current version of a cluster. */
export interface ClusterVersionSource {
  clusterVersion(): number;
}

/**
 * Whether code may write and send the formats of version 8. That is false only during a rolling
 * upgrade from version 7. The answer changes while the process runs, so ask before each write; the
 * call is cheap. Ask where a log entry is proposed, never where it is applied. Pass as `source`:
 *
 * - in an actor, `context.thread`. The actors of a user's system on a cluster also get the
 *   cluster's version there.
 * - in a service, on a server or in a remote client, its `StoreAccess`.
 * - `undefined` if there is no cluster, as in a simulation, which has no `context.thread`.
 *
 * Remote clients and workers of the previous release may stay connected at version 8.
 */
export function hasClusterVersion8(source: ClusterVersionSource | undefined): boolean {
  return source === undefined || source.clusterVersion() >= 8;
}

/** The last version whose snapshots give all shards of a group one clock. */
export const CLUSTER_VERSION_2 = 2;

/** The last version whose directories need no `sessions.json`. */
export const CLUSTER_VERSION_3 = 3;

/** The last version whose logs need no record in `log-ids`. */
export const CLUSTER_VERSION_4 = 4;

/** The last version whose systems start with three replicas on any number of servers. */
export const CLUSTER_VERSION_7 = 7;

/** Whether this release can read the data of this version. */
export function isSupportedVersion(version: unknown): version is number {
  if (typeof version !== 'number' || !Number.isInteger(version)) return false;
  return version >= 1 && version <= CLUSTER_VERSION;
}
