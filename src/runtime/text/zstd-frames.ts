/**
 * Finds the frame boundaries in zstd data (RFC 8878) from its frame and block headers, so that the
 * caller can decompress one whole frame at a time. zlib's option `rejectGarbageAfterEnd` is no
 * substitute. Node.js lacks it before 26.5, and Bun 1.5 ignores trailing bytes despite it. With it,
 * Deno 2.9 refuses a second frame, and still accepts a truncated one.
 */

const FRAME_MAGIC = 0xfd2fb528;
/** A skippable frame holds metadata, as `pzstd` writes it. The low four bits may have any value. */
const SKIPPABLE_MAGIC = 0x184d2a50;
const MAGIC_BYTES = 4;
const BLOCK_HEADER_BYTES = 3;
const CHECKSUM_BYTES = 4;
/** An RLE block stores one byte. The size in its header is the number of repetitions. */
const RLE_BLOCK = 1;

/** Consecutive bytes of one frame. */
export interface FramePiece {
  readonly bytes: Uint8Array;
  /** The frame ends with this piece. */
  readonly isLast: boolean;
}

/** The next part of the format: a field to parse, bytes to pass through, or the end of a frame. */
type Step = { readonly read: number } | { readonly skip: number } | 'frameEnd';

export function startsWithZstdFrame(head: Uint8Array): boolean {
  if (head.length < MAGIC_BYTES) return false;
  const magic = Buffer.from(head.subarray(0, MAGIC_BYTES)).readUInt32LE();
  return magic === FRAME_MAGIC || isSkippable(magic);
}

function isSkippable(magic: number): boolean {
  return magic >>> 4 === SKIPPABLE_MAGIC >>> 4;
}

/** Describes the layout of a file. A `read` step resumes with the little-endian value read. */
function* layout(): Generator<Step, never, number> {
  for (;;) {
    const magic = yield { read: MAGIC_BYTES };
    if (magic === FRAME_MAGIC) yield* frameLayout();
    else if (isSkippable(magic)) yield { skip: yield { read: 4 } };
    else throw new Error('unexpected data after a zstd frame: the file is corrupt');
    yield 'frameEnd';
  }
}

function* frameLayout(): Generator<Step, void, number> {
  const descriptor = yield { read: 1 };
  const isSingleSegment = (descriptor & 0x20) !== 0;
  const windowBytes = isSingleSegment ? 0 : 1;
  const dictionaryIdBytes = [0, 1, 2, 4][descriptor & 3] as number;
  const contentSizeBytes = [isSingleSegment ? 1 : 0, 2, 4, 8][descriptor >> 6] as number;
  yield { skip: windowBytes + dictionaryIdBytes + contentSizeBytes };
  for (let isLastBlock = false; !isLastBlock;) {
    const header = yield { read: BLOCK_HEADER_BYTES };
    isLastBlock = (header & 1) !== 0;
    yield { skip: ((header >> 1) & 3) === RLE_BLOCK ? 1 : header >> 3 };
  }
  if ((descriptor & 4) !== 0) yield { skip: CHECKSUM_BYTES };
}

/** Cuts chunks of any size at frame boundaries, without buffering them. */
export class ZstdFrameSplitter {
  readonly #layout = layout();
  #step: Step = this.#layout.next().value;
  /** How many bytes of the current step have been consumed, and the value of a field so far. */
  #consumed = 0;
  #value = 0;
  #isInFrame = false;

  /** Yields all bytes of the chunk, in order. Throws if they are not zstd frames. */
  *split(chunk: Uint8Array): Generator<FramePiece> {
    let start = 0;
    for (let at = 0; ;) {
      const step = this.#step;
      if (step === 'frameEnd') {
        yield { bytes: chunk.subarray(start, at), isLast: true };
        this.#isInFrame = false;
        start = at;
      } else {
        const size = 'read' in step ? step.read : step.skip;
        const count = Math.min(size - this.#consumed, chunk.length - at);
        for (let i = 0; 'read' in step && i < count; i++) {
          this.#value += (chunk[at + i] as number) * 256 ** (this.#consumed + i);
        }
        at += count;
        this.#consumed += count;
        if (this.#consumed < size) break;
      }
      this.#step = this.#layout.next(this.#value).value;
      this.#consumed = 0;
      this.#value = 0;
    }
    if (start === chunk.length) return;
    this.#isInFrame = true;
    yield { bytes: chunk.subarray(start), isLast: false };
  }

  /** Call at the end of the input. Throws if the last frame is incomplete. */
  end(): void {
    if (this.#isInFrame) throw new Error('unexpected end of file: the zstd data is truncated');
  }
}
