/**
 * Sends a command with large arguments to the store. The arguments go first, in chunks that are
 * written to the log one at a time. The command follows and refers to them by ID, so nothing takes
 * effect before it executes. A large transaction is uploaded like a single argument.
 */

import type { EventLoop } from '../../../runtime/support/event-loop.js';
import type { ClientState } from '../clients/client-state.js';
import { DeferredReply } from '../clients/deferred-reply.js';
import { refusal } from '../protocol/arguments.js';
import { LONG_WORD_BYTES, PART_BYTES } from '../protocol/limits.js';
import { sendSingle } from '../requests/send-single.js';
import type { Store } from '../requests/store.js';
import type { StoreRequest } from '../requests/store-request.js';
import type { Pipelined } from '../store/pipeline.js';
import { isError, type Reply } from '../store/reply.js';
import { type Argv, encodePart, encodeUploaded, type Parted } from '../store/request.js';
import { CROSS_SLOT } from './placement.js';

const SEVERAL_SHARDS = refusal(
  'ERR a value above 1 MiB needs a command on keys of one shard; nothing was executed',
);

/** After each chunk the upload pauses for as long as the chunk took, up to this limit. */
const PAUSE_MS_MAX = 20;

/** Returns the total size of the arguments, excluding large ones. */
export function plainBytes(argv: Argv): number {
  let sizeBytes = 0;
  for (const { length } of argv) if (length <= LONG_WORD_BYTES) sizeBytes += length;
  return sizeBytes;
}

export function isLong(argv: Argv): boolean {
  for (const { length } of argv) if (length > LONG_WORD_BYTES) return true;
  return false;
}

interface Word {
  readonly place: number;
  readonly id: Uint8Array;
  readonly bytes: Uint8Array;
}

export class Upload {
  readonly #store: Store;
  readonly #client: ClientState;
  readonly #asked: StoreRequest;
  readonly #loop: EventLoop;
  readonly #command: Pipelined;
  readonly #words: readonly Word[];
  #done: (reply: Reply) => void = () => {};

  /** Returns a deferred reply that uploads and executes the request. */
  static later(
    store: Store,
    client: ClientState,
    asked: StoreRequest,
    loop: EventLoop,
  ): DeferredReply {
    const upload = new Upload(store, client, asked, loop);
    return new DeferredReply((done) => upload.#begin(done), asked.isTransaction);
  }

  private constructor(store: Store, client: ClientState, asked: StoreRequest, loop: EventLoop) {
    this.#store = store;
    this.#client = client;
    this.#asked = asked;
    this.#loop = loop;
    const command = asked.request;
    if (command instanceof Uint8Array) {
      const id = newId(loop);
      this.#words = [{ place: 0, id, bytes: command }];
      this.#command = encodeUploaded(id);
      return;
    }
    this.#words = command.argv.flatMap((bytes, place) => {
      return bytes.length > LONG_WORD_BYTES ? [{ place, id: newId(loop), bytes }] : [];
    });
    const parted = this.#words.map(({ place, id }): Parted => [place, id]);
    const argv = command.argv.map((word) => (word.length > LONG_WORD_BYTES ? NOTHING : word));
    this.#command = { ...command, argv, isWide: true, parted };
  }

  #begin(done: (reply: Reply) => void): void {
    const held = this.#words.reduce((sum, { bytes }) => sum + bytes.length, 0);
    this.#client.uploadBytes = held;
    this.#done = (reply) => {
      this.#client.uploadBytes = 0;
      done(reply);
    };
    this.#send(0, 0);
  }

  /** Sends the chunk of argument `at` that starts at `offset`, then continues with the next. */
  #send(at: number, offset: number): void {
    const word = this.#words[at];
    if (word === undefined) {
      this.#execute();
      return;
    }
    const bytes = word.bytes.subarray(offset, offset + PART_BYTES);
    const { byteLength: length } = word.bytes;
    const beganMs = this.#loop.elapsedMs();
    const request = encodePart({ id: word.id, length, offset, bytes });
    const asked = { shard: this.#asked.shard, fallback: undefined };
    sendSingle(this.#store, { asked, kind: 'once', request }, (reply) => {
      const next = offset + bytes.length;
      const pauseMs = Math.min(PAUSE_MS_MAX, this.#loop.elapsedMs() - beganMs);
      if (reply !== undefined && isError(reply)) this.#done(withoutEffect(reply.error));
      else if (next < length) this.#loop.after(pauseMs, () => this.#send(at, next));
      else this.#send(at + 1, 0);
    });
  }

  #execute(): void {
    const asked = this.#asked;
    sendSingle(this.#store, { asked, kind: 'once', request: this.#command }, (reply) => {
      if (reply === undefined) this.#done(asked.isTransaction ? CROSS_SLOT : SEVERAL_SHARDS);
      else this.#done(asked.finish === undefined ? reply : asked.finish(reply));
    });
  }
}

const NOTHING = new Uint8Array(0);

/** A chunk's outcome may be unknown, but the command was not sent, so a retry is safe. */
function withoutEffect(words: string): Reply {
  const [, why] = /^ERR (.*); the outcome is unknown/.exec(words) ?? [];
  return refusal(why === undefined ? words : `TRYAGAIN ${why}; the command has had no effect`);
}

function newId(loop: EventLoop): Uint8Array {
  const words = Uint32Array.from({ length: 4 }, () => loop.random());
  return new Uint8Array(words.buffer);
}
