/** The connection of `conclave admin`: to a port, or to the system of a data directory. */
import { randomUUID } from 'node:crypto';
import { SocketTransport } from '../../runtime/gateway/socket-transport.js';
import { onAbort } from '../../runtime/support/aborted.js';
import { ConclaveError } from '../../runtime/support/errors.js';
import { THREAD_LOOP } from '../../runtime/support/event-loop.js';
import { type ServerAddress, withServer } from '../../services/redis/admin/admin-client.js';
import {
  adminCall,
  type Command,
  resultIn,
} from '../../services/system/cluster/access/admin-call.js';
import { directoryFailure } from '../../services/system/remote/directory-route.js';
import { readAttachPort } from '../../store/remote/attach-port.js';
import { CLIENT_PROTOCOL } from '../../store/remote/client-protocol.js';
import { ServerConnection } from '../../store/remote/server-connection.js';

export type AdminTarget = ServerAddress | { readonly dataDir: string };

const GONE =
  'the system closed the connection before it answered; if the command was a change, it may have ' +
  'been made, so repeat it at any server';
const REMEDY = 'start the system, or give --port for any other server';

/** Runs several commands on one connection. Rejects like `askServer`. */
export async function withTarget<T>(
  target: AdminTarget,
  signal: AbortSignal,
  use: (ask: Command) => Promise<T>,
): Promise<T> {
  if (!('dataDir' in target)) return withServer(target, signal, use);
  signal.throwIfAborted();
  const connection = await attach(target.dataDir).catch((cause: ConclaveError) => {
    const error = directoryFailure(target.dataDir, cause);
    throw error.code === 'REFUSED'
      ? error
      : new ConclaveError(error.code, `${error.message}; ${REMEDY}`);
  });
  const unsubscribe = onAbort(signal, () => connection.close());
  try {
    return await use(async (words) => {
      const outcome = await new Promise<Uint8Array | undefined>((done) => {
        if (connection.listener === undefined) done(undefined);
        else connection.call(adminCall(words), done);
      });
      signal.throwIfAborted();
      if (outcome === undefined) throw new ConclaveError('CLOSED', GONE);
      return resultIn(outcome);
    });
  } finally {
    unsubscribe();
    connection.close();
  }
}

function attach(dataDir: string): Promise<ServerConnection> {
  const place = readAttachPort(dataDir);
  if (place === undefined)
    return Promise.reject(new ConclaveError('UNREACHABLE', 'it has no port'));
  const { promise, resolve, reject } = Promise.withResolvers<ServerConnection>();
  const ignore = (): void => {};
  const flags = { protocol: CLIENT_PROTOCOL, routesByGroup: true, isSpare: false };
  const connection = new ServerConnection(new SocketTransport(undefined), place, THREAD_LOOP, {
    hello: { ...flags, role: 'caller', secret: randomUUID(), token: place.token ?? '' },
    welcomed: ({ proof, content }): void => {
      if (proof !== place.proof || content !== 'system') connection.close();
      else {
        const events = { status: ignore, notified: ignore, silenceChanged: ignore, ended: ignore };
        connection.listener = { ...events, expectsNotifications: () => false };
        resolve(connection);
      }
    },
    reached: ignore,
    stalled: ignore,
    failed: reject,
  });
  return promise;
}
