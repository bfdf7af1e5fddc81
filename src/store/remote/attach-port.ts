/**
 * The loopback port at which other processes attach to the owner of a data directory. The owner
 * writes the port and two random secrets to a file that only its OS user can read. A client sends
 * the `token`. The owner answers with the `proof`, because after its crash any program may listen
 * on that port.
 */
import { randomUUID } from 'node:crypto';
import { readFileSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { SocketTransport } from '../../runtime/gateway/socket-transport.js';
import type { Connection, ConnectionHandler } from '../../runtime/gateway/transport.js';
import { isSameSecret } from '../../runtime/platform/same-secret.js';
import { writeFileAtomic } from '../../runtime/storage/files/atomic-file.js';
import { PRIVATE_FILE } from '../../runtime/storage/files/file-modes.js';
import { removeFile } from '../../runtime/storage/files/held-files.js';
import { codeOf, storageError } from '../../runtime/support/errors.js';
import { clearInterval, setInterval } from '../../runtime/support/timers.js';
import type { Store } from '../store.js';
import type { Authenticate } from './client-protocol.js';
import type { ClientRelay } from './client-relay.js';
import type { Candidate } from './server-connector.js';

export const ATTACH_FILE = 'attach.json';
const HOST = '127.0.0.1';
/** A directory stops being shared when two checks in a row find no client. */
const IDLE_CHECK_MS = 5_000;

/** Differs between a directory and its copy. Undefined if the directory does not exist. */
export function directoryIdOf(dataDir: string): string | undefined {
  const stats = statSync(dataDir, { bigint: true, throwIfNoEntry: false });
  return stats && `${stats.dev}:${stats.ino}`;
}

export interface AttachPort {
  /** Records whether another process is attached, or may be about to reconnect. */
  setShared(isShared: boolean): void;
  close(): void;
}

/** Rejects with `LISTEN` or `STORAGE`. */
export async function listenForAttach(
  dataDir: string,
  accept: (connection: Connection, authenticate: Authenticate) => ConnectionHandler,
  { isShared } = { isShared: false },
): Promise<AttachPort> {
  const [token, proof, path] = [randomUUID(), randomUUID(), join(dataDir, ATTACH_FILE)];
  const write = (): void => {
    const directory = directoryIdOf(dataDir);
    const content = { port: listener.port, token, proof, directory, isShared };
    writeFileAtomic(path, [Buffer.from(JSON.stringify(content))], PRIVATE_FILE);
  };
  const changeOwnFile = (change: () => void): void => {
    try {
      if (readAttachPort(dataDir)?.token === token) change();
    } catch {
      // The port in a stale file is harmless, as after a crash. Clients must still be served.
    }
  };
  const listener = await new SocketTransport(undefined).listen({ host: HOST, port: 0 }, (it) => {
    return accept(it.connection, (given) => {
      if (!isSameSecret(given, token)) return undefined;
      it.admitClient?.();
      return proof;
    });
  });
  try {
    write();
  } catch (cause) {
    listener.close();
    throw storageError(`${path} cannot be written`, cause);
  }
  return {
    setShared: (value) => {
      if (value === isShared) return;
      isShared = value;
      changeOwnFile(write);
    },
    close: () => {
      listener.close();
      // The next owner must learn that the clients may reconnect.
      if (!isShared) changeOwnFile(() => removeFile(path));
    },
  };
}

/**
 * Listens until the store stops. Rejects with `LISTEN` or `STORAGE`. The returned function reports
 * whether the directory is _shared_: another process is attached, or may be about to reconnect.
 */
export async function openAttachPort(
  store: Store,
  relay: ClientRelay,
  dataDir: string,
): Promise<() => boolean> {
  let isShared = wasShared(dataDir);
  const setShared = (value: boolean): void => {
    isShared = value;
    port.setShared(value);
  };
  const accept = (connection: Connection, authenticate: Authenticate): ConnectionHandler =>
    relay.accept(connection, (token) => {
      const proof = authenticate(token);
      if (proof !== undefined) setShared(true);
      return proof;
    });
  const port = await listenForAttach(dataDir, accept, { isShared });
  let wasIdle = false;
  const timer = setInterval(() => {
    if (wasIdle && !relay.hasClients) setShared(false);
    wasIdle = !relay.hasClients;
  }, IDLE_CHECK_MS).unref();
  const { lifecycle } = store.replicas;
  lifecycle.onStateChange(() => {
    if (lifecycle.state !== 'draining') return;
    clearInterval(timer);
    port.close();
  });
  return () => isShared;
}

/** Whether clients of the last owner may still be running. They may if the file omits that. */
function wasShared(dataDir: string): boolean {
  try {
    const { isShared, directory } = JSON.parse(readFileSync(join(dataDir, ATTACH_FILE), 'utf8'));
    return isShared !== false && directory === directoryIdOf(dataDir);
  } catch (error) {
    return codeOf(error) !== 'ENOENT';
  }
}

/** The port of the directory's last owner, if this OS user may use it. */
export function readAttachPort(dataDir: string): Candidate | undefined {
  try {
    const path = join(dataDir, ATTACH_FILE);
    const { uid } = statSync(path);
    const { port, token, proof, directory } = JSON.parse(readFileSync(path, 'utf8'));
    const isOwn = directory === directoryIdOf(dataDir) && uid === (process.geteuid?.() ?? uid);
    if (!isOwn || port !== (port & 0xffff)) return undefined;
    return { host: HOST, port, token: String(token), proof: String(proof) };
  } catch {
    return undefined;
  }
}
