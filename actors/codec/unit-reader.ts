/** Units of binary fields, read from pieces that are cut anywhere. */
import { ByteReader } from './bytes.js';
import { FieldCutOff } from './fields.js';

/** So much of a piece is copied at first to complete a unit that the one before has begun. */
const SEAM_BYTES = 1024;

export class UnitReader {
  #begun: Uint8Array = new Uint8Array(0);
  /** Pieces behind it, while they are too few for the unit: a long one is joined once. */
  #pieces: Uint8Array[] = [];
  /** So many at least, before there is a whole unit. */
  #missingBytes = 0;

  /** What was not read: the beginning of a unit, or what stands behind the last. */
  get rest(): Uint8Array {
    if (this.#pieces.length > 0) this.#begun = joined([this.#begun, ...this.#pieces]);
    this.#pieces = [];
    return this.#begun;
  }

  /**
   * Calls `read` for each unit that is whole, until it returns false. Of a unit that is cut off it
   * has read a part: it is called for it again when the rest has come.
   */
  take(piece: Uint8Array, read: (reader: ByteReader) => boolean): void {
    if (piece.length < this.#missingBytes) {
      this.#pieces.push(piece);
      this.#missingBytes -= piece.length;
      return;
    }
    const begun = this.rest;
    let [at, isMore] = [0, true];
    const seamBytes = Math.max(SEAM_BYTES, this.#missingBytes);
    for (let seam = seamBytes; isMore && at < begun.length; seam *= 4) {
      const bytes = joined([begun, piece.subarray(0, seam)]);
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
    } else this.#begun = joined([begun, piece]).subarray(at);
  }

  /** Reads the units that begin before `limit`. Returns where the next begins, if it is wanted. */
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

function joined(pieces: readonly Uint8Array[]): Uint8Array {
  const bytes = new Uint8Array(pieces.reduce((sum, { length }) => sum + length, 0));
  let at = 0;
  for (const piece of pieces) {
    bytes.set(piece, at);
    at += piece.length;
  }
  return bytes;
}
