/** Validates the cluster options and finds the server's cluster, before the store starts. */

import { existsSync } from 'node:fs';
import { resolve } from 'node:path';
import { CLUSTER_VERSION_7 } from '../../../actors/cluster-version.js';
import { RECOVERY_HINT } from '../../../machines/topology/layout.js';
import { Certificates } from '../../runtime/gateway/certificates.js';
import { CLUSTER_FILE } from '../../runtime/storage/directory/data-directory.js';
import { assertContent } from '../../runtime/storage/files/layout-file.js';
import { metadataMissing } from '../../runtime/storage/files/metadata-errors.js';
import { isNewerThan } from '../../runtime/storage/files/version-file.js';
import { usage } from '../../runtime/support/errors.js';
import { sleep } from '../../runtime/support/timers.js';
import { type Content, rsmOptions } from '../replicas/options.js';
import {
  checkReplicasOptions,
  handleEarlyEvent,
  type ReplicasOptions,
} from '../replicas/replicas.js';
import { stateSettingsOf } from '../replicas/session-ttl.js';
import { type ClusterMember, removalNotice } from '../topology/cluster-member.js';
import {
  type AskedSize,
  clusterSizeFor,
  readStoreLayout,
  sizeOf,
} from '../topology/sharded-layout.js';
import { assertSameCode, bootstrap, listenPlace } from './bootstrap.js';
import { readClusterFile, writeClusterFile } from './cluster-file.js';
import { introductionOf } from './introduction.js';
import { certificateEnd, checkJoinOptions, type JoinOptions } from './join-check.js';

/** The server options that bootstrap needs. */
export type MemberOptions = JoinOptions &
  AskedSize &
  ReplicasOptions & { readonly content?: Content };

/** How often a starting member compares its code with that of its peers. */
const CODE_CHECK_MS = 500;

/**
 * Returns undefined without `join`. Otherwise waits for the other servers, with no timeout. Rejects
 * with `USAGE` or the errors of `bootstrap`.
 */
export async function joinCluster(options: MemberOptions): Promise<ClusterMember | undefined> {
  const { join, certs, peerPort, name, dataDir, signal, fsync, advertise } = options;
  if (join === undefined) {
    const known = dataDir === undefined ? undefined : readClusterFile(dataDir);
    if (dataDir !== undefined && known !== undefined) {
      const { content } = options;
      if (content) assertContent(dataDir, readStoreLayout(dataDir)?.content, content.name);
      const remedy = `give the same --join; ${RECOVERY_HINT}`;
      throw usage(`${dataDir} belongs to cluster member '${known.name}': ${remedy}`);
    }
    if (dataDir !== undefined && readStoreLayout(dataDir)?.servers !== undefined) {
      throw metadataMissing(resolve(dataDir, CLUSTER_FILE));
    }
    if ([certs, peerPort, name, advertise].every((it) => it === undefined)) return undefined;
    throw usage('--certs, --peer-port, --name and --advertise need --join, the list of servers');
  }
  if (dataDir === undefined) {
    throw usage('a cluster member needs a data directory, or a restart would lose its votes');
  }
  if (fsync === false) {
    throw usage('a cluster member must sync its writes to disk: fsync must be on');
  }
  checkJoinOptions(options);
  checkReplicasOptions({ ...options, deployment: 'cluster' });
  const { name: content, code, importsHash } = options.content ?? {};
  const workload = { content, code, importsHash };
  const { sessionTtlMicros } = rsmOptions(options);
  const stateSettings = stateSettingsOf({ sessionTtlMicros });
  const startsPerServer = options.content?.hasReplicaPerServer === true && !hasOldConsent(dataDir);
  const found = await bootstrap({
    ...options,
    dataDir,
    signal,
    workload: { ...workload, stateSettings },
    sessionTtlMicros,
    isRestoreExclusive: options.content?.isRestoreExclusive,
    wishes: sizeOf(options, clusterSizeFor(join.length, { startsPerServer })),
    warn: (message, event) => {
      const line = { type: 'log', actor: 'server', at: 0, level: 'warn', message } as const;
      handleEarlyEvent(options, { ...line, fields: undefined }, event);
    },
  });
  const { cluster, whereabouts } = found;
  const members = (readStoreLayout(dataDir)?.servers ?? found.members).map((it) => {
    return it.name === found.name ? { ...it, place: whereabouts.place } : it;
  });
  const own = members.find((it) => it.name === found.name);
  if (own === undefined) throw usage(removalNotice(found.name));
  const places = [...Object.values(whereabouts.addresses), ...whereabouts.join];
  const checkCode = async () =>
    workload.code && assertSameCode(options, workload, cluster, members, places);
  // The first check comes before any replica can replay its log with the wrong code.
  await checkCode();
  const listen = listenPlace(options);
  const certificates = certs === undefined ? undefined : new Certificates(certs);
  return {
    name: found.name,
    cluster,
    place: own.place,
    members,
    startsPerServer,
    whereabouts,
    saveWhereabouts: (changed) => {
      writeClusterFile(dataDir, { ...found, whereabouts: changed }, true);
    },
    listen: `${listen.host}:${listen.port}`,
    introduction: { ...introductionOf(cluster, own.name, own.place), ...workload, stateSettings },
    watchCode: async (over) => {
      while (workload.code !== undefined && !over.aborted) {
        await sleep(CODE_CHECK_MS, { signal: over });
        if (!over.aborted) await checkCode();
      }
    },
    certificateEnd: () => (certs === undefined ? null : certificateEnd(certs)),
    certificates,
    ...(certs !== undefined && { certs }),
  };
}

/**
 * Whether this server agreed to create its cluster below cluster version 8. Its peers may have
 * started with the layout of that version, so this server must create the same layout.
 */
function hasOldConsent(dataDir: string): boolean {
  return existsSync(resolve(dataDir, CLUSTER_FILE)) && !isNewerThan(dataDir, CLUSTER_VERSION_7);
}
