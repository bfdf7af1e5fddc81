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

/**
 * The version of releases 0.1.0 and 0.1.1. Every code path that exists only for a cluster at this
 * version mentions this constant.
 */
export const CLUSTER_VERSION_1 = 1;

/**
 * The version of release 0.2.0. Every code path that exists only for a cluster at this version or
 * an older one mentions this constant.
 */
export const CLUSTER_VERSION_2 = 2;

/**
 * The version of release 0.3.0. Every code path that exists only for a cluster at this version or
 * an older one mentions this constant.
 */
export const CLUSTER_VERSION_3 = 3;

/**
 * The version of release 0.4.0. Every code path that exists only for a cluster at this version or
 * an older one mentions this constant.
 */
export const CLUSTER_VERSION_4 = 4;

/**
 * The version of releases 0.5.0 and 0.6.0. Every code path that exists only for a cluster at this
 * version or an older one mentions this constant.
 */
export const CLUSTER_VERSION_5 = 5;

/** The oldest version that this release supports. */
const CLUSTER_VERSION_MIN = CLUSTER_VERSION_1;

/** Whether this release can read the data of this version, and work in a cluster that uses it. */
export function isSupportedVersion(version: unknown): version is number {
  if (typeof version !== 'number' || !Number.isInteger(version)) return false;
  return version >= CLUSTER_VERSION_MIN && version <= CLUSTER_VERSION;
}
