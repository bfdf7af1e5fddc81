/** Reads units (groups of binary fields) from a stream whose chunks may split a unit anywhere. */

import { limit } from '../../machines/limits.js';
import { ByteReader, concatenate } from './bytes.js';
import { FieldCutOff, MalformedMessage } from './fields.js';

/**
 * The number of bytes first copied from a new chunk to complete a unit that began in the previous
 * chunk.
 */
const SEAM_BYTES = limit('codec.seamBytes', 1024, [1, 32]);

export class UnitReader {
  #begun: Uint8Array = new Uint8Array(0);
  /**
   * The chunks that follow `#begun` but do not yet complete the unit. They are kept separately, so
   * that a long unit is concatenated only once.
   */
  #pieces: Uint8Array[] = [];
  /** The minimum number of bytes needed to complete the unit. */
  #missingBytes = 0;

  /** The unread bytes: the start of an incomplete unit, or the data after the last unit read. */
  get rest(): Uint8Array {
    if (this.#pieces.length > 0) this.#begun = concatenate([this.#begun, ...this.#pieces]);
    this.#pieces = [];
    return this.#begun;
  }

  /**
   * Calls `read` for each unit until `read` returns false. If a unit is incomplete, an exception
   * interrupts `read`. When more data arrives, `read` is called again from the start of that unit.
   */
  take(piece: Uint8Array, read: (reader: ByteReader) => boolean): void {
    if (piece.length < this.#missingBytes) {
      this.#pieces.push(piece);
      this.#missingBytes -= piece.length;
      return;
    }
    const begun = this.rest;
    let [at, isMore] = [0, true];
    const seamBytes = Math.max(SEAM_BYTES(), this.#missingBytes);
    for (let seam = seamBytes; isMore && at < begun.length; seam *= 4) {
      const bytes = concatenate([begun, piece.subarray(0, seam)]);
      const isWhole = seam >= piece.length;
      const limit = isWhole ? bytes.length : begun.length;
      [at, isMore] = this.#readUnits(bytes, at, limit, read);
      if (isWhole) {
        this.#begun = bytes.subarray(at);
        return;
      }
    }
    if (isMore) {
      const [end] = this.#readUnits(piece, at - begun.length, piece.length, read);
      this.#begun = piece.subarray(end);
    } else this.#begun = concatenate([begun, piece]).subarray(at);
  }

  /**
   * Reads the units that start before `limit`. Returns the next position and whether to continue.
   */
  #readUnits(
    bytes: Uint8Array,
    from: number,
    limit: number,
    read: (reader: ByteReader) => boolean,
  ): [at: number, isMore: boolean] {
    const reader = new ByteReader(bytes.subarray(from));
    let at = from;
    this.#missingBytes = 0;
    try {
      while (at < limit) {
        const isMore = read(reader);
        at = from + reader.at;
        if (!isMore) return [at, false];
      }
    } catch (error) {
      if (!(error instanceof FieldCutOff)) throw error;
      this.#missingBytes = error.missingBytes;
    }
    return [at, true];
  }
}

/**
 * Restores a snapshot that consists of a head and a list of items, from chunks that may be split
 * anywhere. `readHead` returns the number of items.
 */
export function itemsRestoring(
  readHead: (reader: ByteReader) => number,
  readItem: (reader: ByteReader) => void,
) {
  const units = new UnitReader();
  let left: number | undefined;
  const read = (reader: ByteReader): boolean => {
    if (left === undefined) left = readHead(reader);
    else {
      readItem(reader);
      left--;
    }
    return left > 0;
  };
  return {
    take: (bytes: Uint8Array): void => {
      if (left !== 0) units.take(bytes, read);
    },
    end: (): void => {
      if (left !== 0) throw new MalformedMessage('the snapshot is truncated');
    },
  };
}
