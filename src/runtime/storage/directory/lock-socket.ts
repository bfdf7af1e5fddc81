/**
 * A directory lock that the kernel holds for as long as any thread of the holder is alive. The
 * holder listens on a Unix socket in the directory. A process that wants the lock connects to each
 * socket there, and a refused connection means that the socket's owner is dead. This also works
 * between containers that share the directory, and a copy of the directory is not locked.
 *
 * Each process uses a unique socket name, so a live socket is never deleted by mistake. A process
 * listens first and then looks for others, so two processes never hold the lock together. If two
 * see each other, the one with the greater name withdraws and the other gets the lock.
 */

import { randomBytes } from 'node:crypto';
import { once } from 'node:events';
import { closeSync, openSync, readdirSync, symlinkSync } from 'node:fs';
import { connect, createServer, type Server, type Socket } from 'node:net';
import { join, resolve } from 'node:path';
import { HAS_PROC } from '../../platform/system.js';
import { codeOf } from '../../support/errors.js';
import { clearTimeout, setTimeout } from '../../support/timers.js';
import { removeFile, renameFile } from '../files/held-files.js';

const SOCKET_NAME = /^lock-(\d+)-[0-9a-f]+\.sock$/;
/** A socket path may have 108 bytes on Linux and 104 on macOS. Node truncates longer paths. */
const PATH_BYTES_MAX = 100;
/**
 * How long to wait for an answer before assuming that the other process holds the lock. A killed
 * process stays alive until its last disk request completes. A stopped or busy process does not
 * answer at all.
 */
const ANSWER_TIMEOUT_MS = 5_000;
/** Transient errors, which do not mean that the file system lacks sockets. */
const TRANSIENT = new Set(['EMFILE', 'ENFILE', 'ENOMEM', 'ENOBUFS', 'EAGAIN', 'ENOSPC', 'EDQUOT']);
/**
 * Errors that mean there is no listener: the owner is dead, the socket has been deleted, or copying
 * the directory turned it into a regular file.
 */
const NO_LISTENER = new Set(['ECONNREFUSED', 'ENOENT', 'ECONNRESET', 'EPIPE', 'ENOTSOCK']);

/** Another process holds the lock. */
export class HeldError extends Error {
  /** The holder's description of itself, if it answered. */
  readonly about: string | undefined;
  /** The holder's pid in its own pid namespace, taken from the socket's name. */
  readonly pid: number | undefined;

  constructor(about: string | undefined, socket = '') {
    super('another process holds the lock');
    this.about = about;
    const [, pid] = SOCKET_NAME.exec(socket) ?? [];
    this.pid = pid === undefined ? undefined : Number(pid);
  }
}

export function isSocketName(name: string): boolean {
  return SOCKET_NAME.test(name);
}

/**
 * Locks an existing directory. Resolves with a release function, or with undefined if the directory
 * cannot hold sockets. Rejects with a `HeldError`. `about` describes this process to others that
 * want the lock.
 */
export async function lockBySocket(
  directory: string,
  about: string,
): Promise<(() => void) | undefined> {
  const place = openPlace(directory);
  if (place === undefined) return undefined;
  let own: LockSocket | undefined;
  try {
    for (;;) {
      own ??= await LockSocket.open(directory, place.path, about);
      const other = await findOtherListener(directory, place.path, own.name);
      if (other === undefined) return own.hold();
      if (other.name < own.name) {
        own.close();
        own = undefined;
      }
      const answer = await answerOf(other.socket);
      if (answer !== 'gone') throw new HeldError(answer?.about, other.name);
    }
  } catch (error) {
    own?.close();
    if (isSocketUnsupported(error)) return undefined;
    throw error;
  } finally {
    place.close();
  }
}

/**
 * Whether an error means that sockets are unsupported here. File systems and sandboxes use many
 * codes for that, some unknown to Node. Every system error that is not transient is treated this
 * way, so that the directory still opens, with a process id file as its lock.
 */
export function isSocketUnsupported(error: unknown): boolean {
  const isOfSystem = typeof (error as { errno?: unknown } | null)?.errno === 'number';
  return isOfSystem && !TRANSIENT.has(codeOf(error) ?? '');
}

interface Place {
  readonly path: string;
  close(): void;
}

/** Returns a path to the directory that is short enough for a socket, if there is one. */
function openPlace(directory: string): Place | undefined {
  const longest = join(directory, `new-lock-${process.pid}-${'0'.repeat(16)}.sock`);
  if (Buffer.byteLength(longest) <= PATH_BYTES_MAX) return { path: directory, close: () => {} };
  if (!HAS_PROC) return linkTo(directory);
  const fd = openSync(directory, 'r');
  return { path: `/proc/self/fd/${fd}`, close: () => closeSync(fd) };
}

/** Uses /tmp because the path of the user's temporary directory is too long on macOS. */
function linkTo(directory: string): Place | undefined {
  const path = `/tmp/conclave-${randomBytes(8).toString('hex')}`;
  try {
    symlinkSync(resolve(directory), path);
  } catch (error) {
    if (isSocketUnsupported(error)) return undefined;
    throw error;
  }
  return { path, close: () => removeFile(path) };
}

class LockSocket {
  readonly name = `lock-${process.pid}-${randomBytes(8).toString('hex')}.sock`;
  readonly #path: string;
  readonly #about: string;
  readonly #server: Server;
  /** Connections from processes that are waiting to learn which one gets the lock. */
  readonly #contenders = new Set<Socket>();
  #isHolder = false;

  static async open(directory: string, place: string, about: string): Promise<LockSocket> {
    const socket = new LockSocket(directory, about);
    try {
      await socket.#listen(directory, place);
      return socket;
    } catch (error) {
      socket.close();
      throw error;
    }
  }

  private constructor(directory: string, about: string) {
    this.#path = join(directory, this.name);
    this.#about = about;
    this.#server = createServer((contender) => this.#accept(contender));
    // An accept error, such as a lack of descriptors, does not release the lock.
    this.#server.on('error', () => {}).unref();
  }

  hold(): () => void {
    this.#isHolder = true;
    for (const contender of this.#contenders) this.#answer(contender);
    return () => this.close();
  }

  close(): void {
    try {
      removeFile(this.#path);
    } finally {
      this.#server.close();
      for (const contender of this.#contenders) contender.destroy();
    }
  }

  /**
   * Gives the socket its final name only once it is listening. Before that, other processes would
   * mistake it for the socket of a dead process.
   */
  async #listen(directory: string, place: string): Promise<void> {
    const unpublished = `new-${this.name}`;
    const all = { readableAll: true, writableAll: true };
    this.#server.listen({ path: join(place, unpublished), exclusive: true, ...all });
    await once(this.#server, 'listening');
    renameFile(join(directory, unpublished), this.#path);
  }

  #accept(contender: Socket): void {
    contender.unref();
    contender.on('error', () => {});
    contender.once('close', () => this.#contenders.delete(contender));
    this.#contenders.add(contender);
    if (this.#isHolder) this.#answer(contender);
  }

  /** Closes without waiting for the other end, which could otherwise hold a descriptor forever. */
  #answer(contender: Socket): void {
    contender.end(this.#about, () => contender.destroy());
  }
}

/** Returns the first other socket that has a listener, and deletes dead sockets on the way. */
async function findOtherListener(
  directory: string,
  place: string,
  own: string,
): Promise<{ name: string; socket: Socket } | undefined> {
  for (const name of readdirSync(directory)) {
    if (name === own || !isSocketName(name)) continue;
    const socket = connect(join(place, name));
    try {
      await once(socket, 'connect');
      return { name, socket };
    } catch (error) {
      // Any other error, such as a full backlog, means that the owner is alive.
      if (!NO_LISTENER.has(codeOf(error) ?? '')) throw new HeldError(undefined, name);
      removeFile(join(directory, name));
    }
  }
  return undefined;
}

/**
 * Resolves with the holder's description, `gone` if it withdrew or died, or undefined on timeout.
 */
function answerOf(socket: Socket): Promise<{ about: string } | 'gone' | undefined> {
  return new Promise((resolve) => {
    let about = '';
    const timer = setTimeout(() => {
      resolve(undefined);
      socket.destroy();
    }, ANSWER_TIMEOUT_MS);
    socket.setEncoding('utf8').on('data', (text: string) => {
      about += text;
    });
    socket.on('error', () => {});
    socket.once('close', () => {
      clearTimeout(timer);
      resolve(about === '' ? 'gone' : { about });
    });
  });
}
