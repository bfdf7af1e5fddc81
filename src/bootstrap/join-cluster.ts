/** Validates the cluster options and finds the server's cluster, before the store starts. */

import type { LogLine } from '../host/control-protocol.js';
import { type ClusterMember, removalNotice } from '../shards/cluster-member.js';
import { type AskedSize, CLUSTER_SIZE, readStoreLayout, sizeOf } from '../shards/sharded-layout.js';
import { usage } from '../support/errors.js';
import { bootstrap, listenPlace } from './bootstrap.js';
import { readClusterFile } from './cluster-file.js';
import { introductionOf } from './introduction.js';
import { certificateEnd, checkJoinOptions, type JoinOptions } from './join-check.js';

/** The server options that bootstrap needs. */
export interface MemberOptions extends JoinOptions, AskedSize {
  readonly dataDir?: string;
  readonly fsync?: boolean;
  readonly signal?: AbortSignal;
  readonly onEvent?: (event: LogLine) => void;
}

/**
 * Returns undefined without `join`. Otherwise waits for the other servers, with no timeout. Rejects
 * with `USAGE` or the errors of `bootstrap`.
 */
export async function joinCluster(options: MemberOptions): Promise<ClusterMember | undefined> {
  const { join, certs, peerPort, name, dataDir, signal, fsync, advertise } = options;
  if (join === undefined) {
    const known = dataDir === undefined ? undefined : readClusterFile(dataDir);
    if (known !== undefined) {
      throw usage(`${dataDir} belongs to cluster member '${known.name}': give the same --join`);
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
  const found = await bootstrap({
    ...options,
    dataDir,
    signal,
    wishes: sizeOf(options, CLUSTER_SIZE),
    tell: (message) => {
      const line = { type: 'log', actor: 'server', at: 0, level: 'warn', message } as const;
      options.onEvent?.({ ...line, fields: undefined });
    },
  });
  const members = readStoreLayout(dataDir)?.servers ?? found.members;
  const own = members.find((it) => it.name === found.name);
  if (own === undefined) throw usage(removalNotice(found.name));
  const listen = listenPlace(options);
  return {
    name: found.name,
    cluster: found.cluster,
    members,
    listen: `${listen.host}:${listen.port}`,
    introduction: introductionOf(found.cluster, own.name, own.place),
    certificateEnd: () => (certs === undefined ? null : certificateEnd(certs)),
    ...(certs !== undefined && { certs }),
  };
}
