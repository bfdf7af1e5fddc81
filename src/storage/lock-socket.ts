/**
 * A lock of a directory that the kernel keeps for as long as any thread of its holder lives: a Unix
 * socket in the directory, at which the holder listens. Who wants the lock connects to the sockets
 * that are there: a refused connection is a dead one's. That holds between containers that share
 * the directory, too; and the copy of a socket is nobody's.
 *
 * Each has a socket of its own name, so that nobody ever removes a living one by mistake. Who wants
 * the lock listens first and then looks for others, so never two have it; of two that see each
 * other the one with the greater name withdraws, so one of them gets it.
 */

import { randomBytes } from 'node:crypto';
import { once } from 'node:events';
import { closeSync, openSync, readdirSync, symlinkSync } from 'node:fs';
import { connect, createServer, type Server, type Socket } from 'node:net';
import { join, resolve } from 'node:path';
import { codeOf } from '../errors.js';
import { HAS_PROC } from '../system.js';
import { clearTimeout, setTimeout } from '../timers.js';
import { removeFile, renameFile } from './held-files.js';

const SOCKET_NAME = /^lock-(\d+)-[0-9a-f]+\.sock$/;
/** Linux takes 108 bytes for the path of a socket, macOS 104; Node.js cuts off what is longer. */
const PATH_BYTES_MAX = 100;
/**
 * A process that is killed lives until the disk has answered its last request, one that is stopped
 * or busy does not answer: after so long it is taken for the holder.
 */
const SILENCE_MS_MAX = 5_000;
/** What keeps a socket from being made now, and says nothing about the file system. */
const PASSING = new Set(['EMFILE', 'ENFILE', 'ENOMEM', 'ENOBUFS', 'EAGAIN', 'ENOSPC', 'EDQUOT']);
/**
 * Nobody listens any more; or the socket has been removed in the meantime, or has become a file
 * when the directory was copied.
 */
const NOBODY = new Set(['ECONNREFUSED', 'ENOENT', 'ECONNRESET', 'EPIPE', 'ENOTSOCK']);

/** Somebody else has the lock. */
export class HeldError extends Error {
  /** What it says about itself, if it answers. */
  readonly about: string | undefined;
  /** In the holder's own process namespace, if its socket tells. */
  readonly pid: number | undefined;

  constructor(about: string | undefined, socket = '') {
    super('somebody listens');
    this.about = about;
    const [, pid] = SOCKET_NAME.exec(socket) ?? [];
    this.pid = pid === undefined ? undefined : Number(pid);
  }
}

export function isSocketName(name: string): boolean {
  return SOCKET_NAME.test(name);
}

/**
 * Takes the lock of an existing directory and resolves with what releases it, or with undefined
 * where no socket can be. Rejects with a `HeldError`. `about` is for those who come later.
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
      const rival = await findRival(directory, place.path, own.name);
      if (rival === undefined) return own.hold();
      if (rival.name < own.name) {
        own.close();
        own = undefined;
      }
      const answer = await answerOf(rival.socket);
      if (answer !== 'gone') throw new HeldError(answer?.about, rival.name);
    }
  } catch (error) {
    own?.close();
    if (saysNoSockets(error)) return undefined;
    throw error;
  } finally {
    place.close();
  }
}

/**
 * Whether there can be no sockets. File systems and sandboxes have many names for that, some of
 * which Node.js does not know, and a directory that other releases open is not refused for one.
 */
export function saysNoSockets(error: unknown): boolean {
  const isOfSystem = typeof (error as { errno?: unknown } | null)?.errno === 'number';
  return isOfSystem && !PASSING.has(codeOf(error) ?? '');
}

interface Place {
  readonly path: string;
  close(): void;
}

/** A way to the directory that is short enough for a socket in it, if there is one. */
function openPlace(directory: string): Place | undefined {
  const longest = join(directory, `new-lock-${process.pid}-${'0'.repeat(16)}.sock`);
  if (Buffer.byteLength(longest) <= PATH_BYTES_MAX) return { path: directory, close: () => {} };
  if (!HAS_PROC) return linkTo(directory);
  const fd = openSync(directory, 'r');
  return { path: `/proc/self/fd/${fd}`, close: () => closeSync(fd) };
}

/** Not in the user's own folder for temporary files, whose path on macOS leaves too few bytes. */
function linkTo(directory: string): Place | undefined {
  const path = `/tmp/conclave-${randomBytes(8).toString('hex')}`;
  try {
    symlinkSync(resolve(directory), path);
  } catch (error) {
    if (saysNoSockets(error)) return undefined;
    throw error;
  }
  return { path, close: () => removeFile(path) };
}

class LockSocket {
  readonly name = `lock-${process.pid}-${randomBytes(8).toString('hex')}.sock`;
  readonly #path: string;
  readonly #about: string;
  readonly #server: Server;
  /** They wait to hear who gets the lock. */
  readonly #visitors = new Set<Socket>();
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
    this.#server = createServer((visitor) => this.#welcome(visitor));
    this.#server.unref();
  }

  hold(): () => void {
    this.#isHolder = true;
    for (const visitor of this.#visitors) this.#answer(visitor);
    return () => this.close();
  }

  close(): void {
    removeFile(this.#path);
    this.#server.close();
    for (const visitor of this.#visitors) visitor.destroy();
  }

  /** It appears when it is listened at: before that it would be taken for a dead one's. */
  async #listen(directory: string, place: string): Promise<void> {
    const unpublished = `new-${this.name}`;
    const all = { readableAll: true, writableAll: true };
    this.#server.listen({ path: join(place, unpublished), exclusive: true, ...all });
    await once(this.#server, 'listening');
    renameFile(join(directory, unpublished), this.#path);
  }

  #welcome(visitor: Socket): void {
    visitor.unref();
    visitor.on('error', () => {});
    visitor.once('close', () => this.#visitors.delete(visitor));
    this.#visitors.add(visitor);
    if (this.#isHolder) this.#answer(visitor);
  }

  /** Closes without waiting for the other end, which could otherwise hold a descriptor forever. */
  #answer(visitor: Socket): void {
    visitor.end(this.#about, () => visitor.destroy());
  }
}

/** The first other socket at which somebody listens; removes those of the dead. */
async function findRival(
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
      // A full queue, for one, is somebody's.
      if (!NOBODY.has(codeOf(error) ?? '')) throw new HeldError(undefined, name);
      removeFile(join(directory, name));
    }
  }
  return undefined;
}

/** What the other says when it has the lock; `gone` when it will not have it; else undefined. */
function answerOf(socket: Socket): Promise<{ about: string } | 'gone' | undefined> {
  return new Promise((resolve) => {
    let about = '';
    const timer = setTimeout(() => {
      resolve(undefined);
      socket.destroy();
    }, SILENCE_MS_MAX);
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
