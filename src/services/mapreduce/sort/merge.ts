/**
 * Merges sorted streams into one. The merge is stable: equal keys keep the order of their streams,
 * and their order within a stream. Values therefore stay ordered by (input, position) through any
 * number of passes, provided that only adjacent runs are merged.
 */
import { commonPrefix, EMPTY_BLOCK } from './byte-block.js';
import { type RecordStream, repeatsKey } from './record-stream.js';

/** The shared bytes of a stream that has ended, with which it loses against every other stream. */
const ENDED = -1;

/**
 * A tree of losers, which needs one comparison per level for each pair. The two keys at a node both
 * follow the key that was returned last, so the key that shares more bytes with that one sorts
 * first. Their bytes are read only if both share equally many.
 */
export class Merge implements RecordStream {
  readonly #streams: readonly RecordStream[];
  /**
   * The stream that lost at each inner node. The root is node 1, the children of node i are 2i and
   * 2i + 1, and the streams are the leaves after the last inner node.
   */
  readonly #losers: Int32Array;
  /** The bytes that each stream's key shares with the key that beat it, or with the last output. */
  readonly #shared: Int32Array;
  /** The stream that has the current pair. */
  #winner = 0;
  #isStarted = false;
  sharedBytes = 0;
  block = EMPTY_BLOCK;
  keyStart = 0;
  keyEnd = 0;
  valueStart = 0;
  valueEnd = 0;

  constructor(streams: readonly RecordStream[]) {
    this.#streams = streams;
    this.#shared = new Int32Array(streams.length);
    this.#losers = new Int32Array(streams.length);
  }

  next(): boolean {
    if (this.#streams.length === 0) return false;
    this.#winner = this.#isStarted ? this.#replay(this.#winner) : this.#build(1);
    this.#isStarted = true;
    this.sharedBytes = this.#shared[this.#winner] as number;
    if (this.sharedBytes === ENDED) return false;
    const top = this.#streams[this.#winner] as RecordStream;
    this.block = top.block;
    this.keyStart = top.keyStart;
    this.keyEnd = top.keyEnd;
    this.valueStart = top.valueStart;
    this.valueEnd = top.valueEnd;
    return true;
  }

  /** Reads the first pair of each stream below a node, and returns the winner. */
  #build(node: number): number {
    if (node >= this.#streams.length) return this.#advance(node - this.#streams.length);
    const left = this.#build(2 * node);
    const right = this.#build(2 * node + 1);
    const isLeftFirst = this.#beats(left, right);
    this.#losers[node] = isLeftFirst ? right : left;
    return isLeftFirst ? left : right;
  }

  /** Advances a stream, repeats the comparisons on its path to the root, and returns the winner. */
  #replay(stream: number): number {
    const losers = this.#losers;
    const keyLength = this.keyEnd - this.keyStart;
    let winner = this.#advance(stream);
    // The same key from the same stream wins all comparisons again.
    const hasKeyAsPrefix = this.#shared[stream] === keyLength;
    if (hasKeyAsPrefix && repeatsKey(this.#streams[stream] as RecordStream)) return stream;
    for (let node = (stream + losers.length) >> 1; node > 0; node >>= 1) {
      const other = losers[node] as number;
      if (!this.#beats(other, winner)) continue;
      losers[node] = winner;
      winner = other;
    }
    return winner;
  }

  #advance(number: number): number {
    const stream = this.#streams[number] as RecordStream;
    this.#shared[number] = stream.next() ? stream.sharedBytes : ENDED;
    return number;
  }

  /** Returns true if stream `a` sorts first. Updates the shared bytes of the loser. */
  #beats(a: number, b: number): boolean {
    const known = this.#shared[a] as number;
    const other = this.#shared[b] as number;
    if (known !== other || known === ENDED) return known > other;
    const x = this.#streams[a] as RecordStream;
    const y = this.#streams[b] as RecordStream;
    const xAt = x.keyStart + known;
    const yAt = y.keyStart + known;
    const xRest = x.keyEnd - xAt;
    const yRest = y.keyEnd - yAt;
    const rest = Math.min(xRest, yRest);
    const same = commonPrefix(x.block.view, xAt, y.block.view, yAt, rest);
    const order =
      same < rest
        ? x.block.view.getUint8(xAt + same) - y.block.view.getUint8(yAt + same)
        : xRest - yRest;
    const isFirst = order === 0 ? a < b : order < 0;
    this.#shared[isFirst ? b : a] = known + same;
    return isFirst;
  }
}
