/** Validates the cluster options and finds the server's cluster, before the store starts. */

import type { LogLine } from '../host/control-protocol.js';
import { type Home, removalNotice } from '../shards/cluster-member.js';
import { readStoreLayout } from '../shards/sharded-layout.js';
import { usage } from '../support/errors.js';
import { foundOrJoin, type JoinOptions, listenPlace } from './bootstrap.js';
import { readClusterFile } from './cluster-file.js';
import { checkJoinOptions } from './join-check.js';

/** The server options that bootstrap needs. */
export interface HomeOptions extends JoinOptions {
  readonly dataDir?: string;
  readonly fsync?: boolean;
  readonly groups?: number | undefined;
  readonly replicas?: number;
  readonly shards?: number;
  readonly signal?: AbortSignal;
  readonly onEvent?: (event: LogLine) => void;
}

/** The default size of a new cluster. For a single server, see `groupsOfNew`. */
const FIRST = { groups: 1, replicas: 3, shards: 16 };

/**
 * Returns undefined without `join`. Otherwise waits for the other servers, with no timeout. Rejects
 * with `USAGE` or the errors of `foundOrJoin`.
 */
export async function homeOf(options: HomeOptions): Promise<Home | undefined> {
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
  const { groups, replicas, shards } = options;
  const found = await foundOrJoin({
    ...options,
    dataDir,
    signal,
    wishes: {
      groups: groups ?? FIRST.groups,
      replicas: replicas ?? FIRST.replicas,
      shards: shards ?? FIRST.shards,
    },
    tell: (message) => {
      const line = { type: 'log', actor: 'server', at: 0, level: 'warn', message } as const;
      options.onEvent?.({ ...line, fields: undefined });
    },
  });
  const members = readStoreLayout(dataDir)?.servers ?? found.members;
  if (!members.some((it) => it.name === found.name)) throw usage(removalNotice(found.name));
  const listen = listenPlace(options);
  return {
    name: found.name,
    cluster: found.cluster,
    members,
    listen: `${listen.host}:${listen.port}`,
    ...(certs !== undefined && { certs }),
  };
}
