/** The consumer's end of an `ApplyFeed`: the entries that one node applies, in order, once each. */
import { unpackEntries } from '../../../actors/log-cache.js';
import { commandOf } from '../../../actors/raft/entries.js';
import type { FromNode, ToNode } from './node-protocol.js';

/** An item of an `ApplyStream`: a log entry or a snapshot. */
export type Applied =
  /** `command` is null for Raft's no-op and configuration entries. */
  | {
      readonly type: 'entry';
      readonly index: number;
      readonly term: number;
      readonly command: Uint8Array | null;
    }
  /** The state after entry `index`. It replaces entries that the node has compacted. */
  | {
      readonly type: 'snapshot';
      readonly index: number;
      readonly term: number;
      readonly bytes: Uint8Array;
    };

/** The most bytes that a node sends ahead of its consumer. */
export const FEED_WINDOW_BYTES = 1024 * 1024;

interface Batch {
  readonly items: readonly Applied[];
  readonly bytes: number;
}

type FeedMessage = Extract<FromNode, { type: 'entries' | 'restored' }>;
type Pull = (result: IteratorResult<Applied, undefined>) => void;

/**
 * An async iterator over the entries that a node applies. The node never waits for the consumer: a
 * slow consumer lags, and gets a snapshot if the log is compacted past its position. The stream
 * continues across restarts of the node. It ends when the consumer calls `return` or the cluster
 * closes.
 *
 * @example
 * for await (const item of raft.applied('n1')) {
 *   if (item.type === 'entry') console.log(item.index, item.command);
 * }
 */
export class ApplyStream implements AsyncIterableIterator<Applied> {
  readonly id: number;
  readonly #post: (message: ToNode) => void;
  readonly #onEnd: (stream: ApplyStream) => void;
  readonly #batches: Batch[] = [];
  /** Position in the first batch. */
  #at = 0;
  #pulls: Pull[] = [];
  /** The buffer for the snapshot being received. */
  #incoming = new Uint8Array(0);
  /** The index of the next entry expected from the node. */
  #next: number;
  #isOver = false;

  constructor(
    id: number,
    from: number,
    post: (message: ToNode) => void,
    onEnd: (stream: ApplyStream) => void,
  ) {
    this.id = id;
    this.#next = from;
    this.#post = post;
    this.#onEnd = onEnd;
  }

  /** Asks the node's current incarnation to continue from the next expected entry. */
  resume(): void {
    const { id } = this;
    this.#post({ type: 'feed', id, from: this.#next, windowBytes: FEED_WINDOW_BYTES });
  }

  /** Handles a message from the node. */
  take(message: FeedMessage): void {
    if (this.#isOver) return;
    const batch = message.type === 'entries' ? batchOf(message) : this.#takePiece(message);
    if (batch === undefined) return;
    this.#next = (batch.items.at(-1) as Applied).index + 1;
    this.#batches.push(batch);
    while (this.#pulls.length > 0) {
      const value = this.#pop();
      if (value === undefined) break;
      this.#pulls.shift()?.({ done: false, value });
    }
  }

  /** Stores a snapshot chunk. Returns the whole snapshot after the last chunk. */
  #takePiece(message: Extract<FeedMessage, { type: 'restored' }>): Batch | undefined {
    const { id } = this;
    const { index, term, sizeBytes, offset, bytes: piece } = message;
    const consumed = piece.byteLength + 1;
    if (offset === 0) this.#incoming = new Uint8Array(sizeBytes);
    this.#incoming.set(piece, offset);
    if (offset + piece.byteLength < sizeBytes) {
      this.#post({ type: 'more', id, bytes: consumed });
      return undefined;
    }
    const bytes = this.#incoming;
    this.#incoming = new Uint8Array(0);
    return { items: [{ type: 'snapshot', index, term, bytes }], bytes: consumed };
  }

  /** Ends the stream. Items that have already arrived can still be read. */
  end(): void {
    if (this.#isOver) return;
    this.#isOver = true;
    for (const pull of this.#pulls) pull({ done: true, value: undefined });
    this.#pulls = [];
  }

  next(): Promise<IteratorResult<Applied, undefined>> {
    const value = this.#pop();
    if (value !== undefined) return Promise.resolve({ done: false, value });
    if (this.#isOver) return Promise.resolve({ done: true, value: undefined });
    return new Promise((resolve) => this.#pulls.push(resolve));
  }

  return(): Promise<IteratorResult<Applied, undefined>> {
    if (!this.#isOver) this.#post({ type: 'endFeed', id: this.id });
    this.end();
    this.#batches.length = 0;
    this.#onEnd(this);
    return Promise.resolve({ done: true, value: undefined });
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.return();
  }

  [Symbol.asyncIterator](): this {
    return this;
  }

  #pop(): Applied | undefined {
    const batch = this.#batches[0];
    if (batch === undefined) return undefined;
    const value = batch.items[this.#at++];
    if (this.#at === batch.items.length) {
      this.#batches.shift();
      this.#at = 0;
      if (!this.#isOver) this.#post({ type: 'more', id: this.id, bytes: batch.bytes });
    }
    return value;
  }
}

function batchOf(message: Extract<FeedMessage, { type: 'entries' }>): Batch {
  const { first, runs, packed } = message;
  const entries = unpackEntries(packed);
  const items: Applied[] = [];
  for (const [term, count] of runs) {
    for (let i = 0; i < count; i++) {
      const entry = entries[items.length] as Uint8Array;
      items.push({ type: 'entry', index: first + items.length, term, command: commandOf(entry) });
    }
  }
  return { items, bytes: packed.byteLength };
}
