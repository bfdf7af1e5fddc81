/**
 * The port for `conclave admin` on a server without a Redis port. It listens on loopback, and
 * serves only the server's own OS user; see `admin-token.ts`.
 */
import { createServer, type Server, type Socket } from 'node:net';
import { ConnectionLimit } from '../../../runtime/platform/connection-limit.js';
import { hostAndPort } from '../../../runtime/support/addresses.js';
import { ConclaveError, messageOf } from '../../../runtime/support/errors.js';
import {
  listenAt,
  listenError,
  listenFailure,
  portOf,
} from '../../../runtime/support/listening.js';
import { isShort } from '../../../store/replicas/shortage.js';
import type { Store } from '../../../store/store.js';
import { surveyShards } from '../../../store/topology/shard-survey.js';
import type { ShardedTopology } from '../../../store/topology/sharded-topology.js';
import { Refusal, RequestParser } from '../protocol/request-parser.js';
import {
  type AdminToken,
  createAdminToken,
  isTokenProof,
  removeAdminToken,
  TOKEN_FILE_VERB,
} from './admin-token.js';
import { groupStatus, statusReader, surveyGroup } from './group-status.js';
import { ServerAdmin } from './server-admin.js';

export const ADMIN_HOST = '127.0.0.1';
const CONNECTIONS_MAX = 64;
/** `status` must also answer while the controller has no leader. */
const CONTROLLER_TIMEOUT_MS = 1_000;
const ONLY_ADMIN =
  "ERR this port serves only 'conclave admin', without a password; a server with --store, " +
  '--durable or --system accepts no Redis commands';

type Execute = (words: readonly string[]) => Promise<string>;

/** The admin commands of a server without a Redis port. */
export function storeAdmin(store: Store<ShardedTopology>): Execute {
  const admin = new ServerAdmin(store);
  return (words) => (words[0] === 'status' ? statusOf(store) : admin.execute(words));
}

/** Rejects with `LISTEN`. */
export async function openAdminPort(
  execute: Execute,
  dataDir: string,
  port: number,
): Promise<{ readonly address: string; close(): void }> {
  const token = createAdminToken(dataDir);
  const limit = new ConnectionLimit(CONNECTIONS_MAX);
  const accept = (socket: Socket): void => {
    limit.add(socket.unref().on('error', () => {}));
    serve(socket, token, limit, execute).catch(() => socket.destroy());
  };
  const [server] = await listenAt(ADMIN_HOST, port, () => createServer(accept)).catch((error) => {
    removeAdminToken(token);
    throw listenError(ADMIN_HOST, listenFailure(port, error));
  });
  return {
    address: hostAndPort(ADMIN_HOST, portOf(server as Server)),
    close: () => {
      removeAdminToken(token);
      server?.close();
    },
  };
}

async function serve(
  socket: Socket,
  token: AdminToken,
  limit: ConnectionLimit,
  execute: Execute,
): Promise<void> {
  const parser = new RequestParser();
  parser.isUnauthenticated = true;
  const client = hostAndPort(socket.remoteAddress ?? '', socket.remotePort ?? 0);
  const ends = { client, server: hostAndPort(ADMIN_HOST, socket.localPort ?? 0) };
  const answer: Execute = async ([command, ...words]) => {
    if (command === 'AUTH' && isTokenProof(Buffer.from(words[1] ?? ''), token.secret, ends)) {
      parser.isUnauthenticated = false;
      limit.markAuthenticated(socket);
      return 'OK';
    }
    if (command !== 'CONCLAVE.ADMIN') throw new Error(ONLY_ADMIN);
    if (words[0] === TOKEN_FILE_VERB) return token.file;
    if (parser.isUnauthenticated) throw new Error("NOAUTH run this as the server's OS user");
    return execute(words);
  };
  for await (const chunk of socket) {
    parser.push(chunk);
    for (let request = parser.next(); request !== undefined; request = parser.next()) {
      if (request instanceof Refusal) return await writeLine(socket, `-${request.message}`);
      const reply = await answer(request.map((it) => Buffer.from(it).toString())).then(
        (text) => `$${Buffer.byteLength(text)}\r\n${text}`,
        (error: unknown) => {
          const code = error instanceof ConclaveError ? `${error.code} ` : '';
          return `-${code}${messageOf(error).replace(/[\r\n]/g, ' ')}`;
        },
      );
      await writeLine(socket, reply);
    }
  }
}

function writeLine(socket: Socket, line: string): Promise<void> {
  return new Promise((resolve) => socket.write(`${line}\r\n`, () => resolve()));
}

async function statusOf(store: Store<ShardedTopology>): Promise<string> {
  const { topology, replicas } = store;
  const survey = surveyShards(topology);
  const admin = store.admin({ timeoutMs: CONTROLLER_TIMEOUT_MS });
  const configuration = await admin.query().catch(() => undefined);
  const ask = statusReader(replicas);
  const groups = topology.groups.map((it) => surveyGroup(it, configuration, ask).then(groupStatus));
  return JSON.stringify({
    ...topology.summary(),
    configuration: configuration?.number ?? null,
    disk: { isShort: isShort(replicas.capacity?.disk) },
    groups: await Promise.all(groups),
    ...(await survey),
    servers: await topology.peers?.measure(),
  });
}
