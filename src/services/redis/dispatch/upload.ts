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
  for (const { length } of argv) if (length <= LONG_WORD_BYTES()) sizeBytes += length;
  return sizeBytes;
}

export function isLong(argv: Argv): boolean {
  for (const { length } of argv) if (length > LONG_WORD_BYTES()) return true;
  return false;
}

interface Upload {
  /** The position of the argument in its command. */
  readonly place: number;
  readonly id: Uint8Array;
  readonly bytes: Uint8Array;
}

/** Returns a deferred reply that uploads and executes the request. */
export function uploadAndExecute(
  store: Store,
  client: ClientState,
  asked: StoreRequest,
  loop: EventLoop,
): DeferredReply {
  const { shard, finish, isTransaction } = asked;
  const [command, uploads] = extractUploads(asked.request, loop);

  /** Sends the chunk of upload `at` that starts at `offset`, then the rest, then the command. */
  const send = (at: number, offset: number, done: (reply: Reply) => void): void => {
    const upload = uploads[at];
    if (upload === undefined) {
      sendSingle(store, asked, 'once', command, (reply) => {
        if (reply === undefined) done(isTransaction ? CROSS_SLOT : SEVERAL_SHARDS);
        else done(finish === undefined ? reply : finish(reply));
      });
      return;
    }
    const bytes = upload.bytes.subarray(offset, offset + PART_BYTES());
    const { length } = upload.bytes;
    const beganMs = loop.elapsedMs();
    const request = encodePart({ id: upload.id, length, offset, bytes });
    sendSingle(store, { shard }, 'once', request, (reply) => {
      const next = offset + bytes.length;
      const pauseMs = Math.min(PAUSE_MS_MAX, loop.elapsedMs() - beganMs);
      if (reply !== undefined && isError(reply)) done(withoutEffect(reply.error));
      else if (next < length) loop.after(pauseMs, () => send(at, next, done));
      else send(at + 1, 0, done);
    });
  };

  return new DeferredReply((done) => {
    client.uploadBytes = uploads.reduce((sum, { bytes }) => sum + bytes.length, 0);
    send(0, 0, (reply) => {
      client.uploadBytes = 0;
      done(reply);
    });
  }, isTransaction);
}

/** Replaces the large parts of a command with references to their uploads. */
function extractUploads(command: Pipelined, loop: EventLoop): [Pipelined, readonly Upload[]] {
  if (command instanceof Uint8Array) {
    const id = newId(loop);
    return [encodeUploaded(id), [{ place: 0, id, bytes: command }]];
  }
  const uploads = command.argv.flatMap((bytes, place) => {
    return bytes.length > LONG_WORD_BYTES() ? [{ place, id: newId(loop), bytes }] : [];
  });
  const parted = uploads.map(({ place, id }): Parted => [place, id]);
  const argv = command.argv.map((word) => (word.length > LONG_WORD_BYTES() ? NOTHING : word));
  return [{ ...command, argv, isWide: true, parted }, uploads];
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
