/**
 * The cluster version numbers everything that servers exchange or store: messages, log entries,
 * snapshots and files. A cluster stays at its version until every member supports a newer one.
 * `docs/inside/storage.md` explains the mechanism, and how to add a version.
 */

/** The newest version that this release supports. A new store starts at this version. */
export const CLUSTER_VERSION = 7;

/**
 * The oldest version that a server runs at. A cluster member with older data is raised to this
 * version when it starts.
 */
export const RUNNING_VERSION_MIN = 6;

/** The last version whose snapshots give all shards of a group one clock. */
export const CLUSTER_VERSION_2 = 2;

/** The last version whose directories need no `sessions.json`. */
export const CLUSTER_VERSION_3 = 3;

/** The last version whose logs need no record in `log-ids`. */
export const CLUSTER_VERSION_4 = 4;

/** Whether this release can read the data of this version. */
export function isSupportedVersion(version: unknown): version is number {
  if (typeof version !== 'number' || !Number.isInteger(version)) return false;
  return version >= 1 && version <= CLUSTER_VERSION;
}
