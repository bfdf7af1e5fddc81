/** Finds the cluster that a server is started to be of, before anything of it runs. */
import { usage } from '../errors.js';
import type { LogLine } from '../host/control-protocol.js';
import { type Home, removalNotice } from '../shards/home.js';
import { readStoreLayout } from '../shards/sharded-layout.js';
import { readClusterFile } from './cluster-file.js';
import { foundOrJoin, type JoinOptions, listenPlace } from './found-or-join.js';
import { checkJoinOptions } from './join-check.js';

/** What is to be on the server. */
export interface HomeOptions extends JoinOptions {
  readonly dataDir?: string;
  readonly fsync?: boolean;
  readonly groups?: number | undefined;
  readonly replicas?: number;
  readonly shards?: number;
  readonly signal?: AbortSignal;
  readonly onEvent?: (event: LogLine) => void;
}

/** A store over several servers begins so; see `groupsOfNew` for one that is alone. */
const FIRST = { groups: 1, replicas: 3, shards: 16 };

/**
 * Undefined: the server is alone. Waits for the others, as long as it takes. Rejects with `USAGE`,
 * and with what `foundOrJoin` rejects with.
 */
export async function homeOf(options: HomeOptions): Promise<Home | undefined> {
  const { join, certs, peerPort, name, dataDir, signal, fsync, advertise } = options;
  if (join === undefined) {
    const known = dataDir === undefined ? undefined : readClusterFile(dataDir);
    if (known !== undefined) {
      throw usage(`${dataDir} is of server '${known.name}' among others: give the same --join`);
    }
    if ([certs, peerPort, name, advertise].every((it) => it === undefined)) return undefined;
    throw usage('certificates, a port and a name for other servers need --join, the list of them');
  }
  if (dataDir === undefined) {
    throw usage('a server among others needs a data directory: without it, it forgets its votes');
  }
  if (fsync === false) {
    throw usage('a server among others waits for its disk: fsync must be on');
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
