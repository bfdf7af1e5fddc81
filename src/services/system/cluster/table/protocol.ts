/**
 * The commands and queries of the replicated table (`table.ts`). The table has the rows of all
 * drivers, and names the one server that may change them.
 *
 *     command    CONTROL | a `Control` as JSON
 *                COMMIT | epoch | sequence | 1 if it ends a write | a `Note` as JSON | bytes
 *     result     of a `Control`: CONTROL | a `ControlResult` as JSON
 *                of a commit: `ACCEPTED` or `FENCED` | the table's Unix time in milliseconds
 *     write      sections, which one or more commits carry
 *     section    name of a driver | size | per row: length | record of `storage/rows.ts`
 *     page       `PAGE` | the epoch and the sequence of its view, as a text | sections
 *     snapshot   `TableState` as JSON | the bytes of an unfinished write | sections
 *
 * Numbers are doubles. Texts and bytes follow their length, which has four bytes.
 */
import { ByteReader, ByteWriter, concatenate } from '../../../../../actors/codec/bytes.js';
import { MalformedMessage } from '../../../../../actors/codec/fields.js';
import type { Address } from '../../../../../actors/ports.js';

const CONTROL = 0;
export const COMMIT = 1;
/** The results of a commit. */
export const ACCEPTED = 1;
export const FENCED = 0;
/** The first byte of a page. `lost` means that this replica has not sent the earlier pages. */
export const PAGE = { lost: 0, more: 1, last: 2 } as const;
/** Each server has a slot, which tells its calls from those of the others. Slot 0 is unused. */
export const SLOTS = 256;

/** What the servers tell each other about the table. */
export interface TableProgress {
  /** Counts the claims. Only commits with the current epoch are accepted. */
  readonly epoch: number;
  /** The number of commits in this epoch. */
  readonly sequence: number;
  /** The server that has claimed this epoch, or null once it has released the table. */
  readonly holder: string | null;
  /** The version of the module that may have written rows, or null if none is recorded. */
  readonly version: string | null;
}

/** A step that began on probation in this epoch, and has not returned. */
export interface UnfinishedStep {
  readonly name: string;
  readonly epoch: number;
}

export interface TableState extends TableProgress {
  /** Identifies the claim of this epoch, so that its sender recognizes it. */
  readonly claim: number;
  /** Whether the callbacks of all earlier epochs had ended at the last claim or release. */
  readonly isQuiet: boolean;
  /** See `probation.ts` for these four. */
  readonly isStable: boolean;
  readonly isOnProbation: boolean;
  readonly isOverBudget?: boolean;
  readonly unfinishedSteps?: readonly UnfinishedStep[];
  /** A server of 0.10.0 finds the fatal step with these three. It ignores `unfinishedSteps`. */
  readonly step: string | null;
  readonly suspectStep: string | null;
  readonly fatalStep: string | null;
  /** The name of the server in each slot. */
  readonly slots: readonly string[];
  /** The ids of the remote callers; see `caller-registry.ts`. From cluster version 8. */
  readonly callers?: readonly number[];
}

export interface ControlResult extends TableState {
  /** The Unix time of the command in the table's log. A leader of 0.10.0 sends no time. */
  readonly unixMs?: number;
}

export const EMPTY_STATE: TableState = {
  epoch: 0,
  sequence: 0,
  holder: null,
  version: null,
  claim: 0,
  isQuiet: true,
  isStable: false,
  isOnProbation: false,
  step: null,
  suspectStep: null,
  fatalStep: null,
  slots: [''],
};

/** Each is idempotent, and has a `ControlResult`. */
export type Control =
  /** If all slots are taken, the server gets that of one which is not among `servers`. */
  | { readonly type: 'register'; readonly server: string; readonly servers: readonly string[] }
  /** Starts the next epoch, unless the table differs from `expected`. */
  | {
      readonly type: 'claim';
      readonly server: string;
      readonly claim: number;
      readonly expected: Pick<TableProgress, 'epoch' | 'version'> & { readonly sequence?: number };
    }
  | { readonly type: 'release'; readonly epoch: number; readonly isQuiet: boolean };

/** The part of the state that a commit may change. */
export type Note = Partial<
  Pick<
    TableState,
    'version' | 'isStable' | 'isOverBudget' | 'unfinishedSteps' | 'step' | 'suspectStep' | 'callers'
  >
>;

export interface Commit {
  readonly epoch: number;
  readonly sequence: number;
  readonly isLast: boolean;
  readonly note: Note | undefined;
  readonly bytes: Uint8Array;
}

/** Asks for one page of the rows, as they were when the reader asked for its first page. */
export interface PageQuery {
  /** Random, and the same for all pages. */
  readonly reader: number;
  readonly page: number;
  /** Null selects all drivers. */
  readonly driver: Address | null;
}

/** The rows of each driver, in the form of a section without its name and size. */
export type TableRows = Map<Address, Uint8Array[]>;

export function encodeJson(value: Control | ControlResult | PageQuery): Uint8Array {
  return new ByteWriter().u8(CONTROL).text(JSON.stringify(value)).finish();
}

export function decodeJson<T extends Control | TableState | PageQuery>(bytes: Uint8Array): T {
  return JSON.parse(new ByteReader(bytes.subarray(1)).text()) as T;
}

export function encodeCommit({ epoch, sequence, isLast, note, bytes }: Commit): Uint8Array {
  const writer = new ByteWriter(bytes.length + 22).u8(COMMIT).number(epoch).number(sequence);
  return writer
    .u8(Number(isLast))
    .text(note === undefined ? '' : JSON.stringify(note))
    .raw(bytes)
    .finish();
}

export function decodeCommit(command: Uint8Array): Commit {
  const reader = new ByteReader(command.subarray(1));
  const epoch = reader.number();
  const sequence = reader.number();
  const isLast = reader.u8() === 1;
  const text = reader.text();
  const note = text === '' ? undefined : (JSON.parse(text) as Note);
  return { epoch, sequence, isLast, note, bytes: reader.rest() };
}

export function encodeCommitResult(verdict: number, unixMs: number): Uint8Array {
  return new ByteWriter(9).u8(verdict).number(unixMs).finishInPlace();
}

/** See `ControlResult.unixMs`. */
export function unixMsInCommitResult(result: Uint8Array): number | undefined {
  return result.length > 1 ? new ByteReader(result.subarray(1)).number() : undefined;
}

export function writeSection(writer: ByteWriter, driver: Address, rows: Uint8Array): ByteWriter {
  return writer.text(driver).bytes(rows);
}

export function encodeSection(driver: Address, rows: Uint8Array): Uint8Array {
  return writeSection(new ByteWriter(), driver, rows).finishInPlace();
}

/** The rows are views. */
export function* sectionsIn(bytes: Uint8Array): Generator<[driver: Address, rows: Uint8Array]> {
  for (const reader = new ByteReader(bytes); !reader.isAtEnd;) {
    yield [reader.text(), reader.bytes()];
  }
}

/** Reads a snapshot in pieces. Its head and each of its sections are a text and then bytes. */
export class PairReader {
  readonly #onPair: (text: string, bytes: Uint8Array) => void;
  /** The start of the next pair, and a lower bound for the size of that pair. */
  #pieces: Uint8Array[] = [];
  #sizeBytes = 0;
  #neededBytes = 0;

  /** The bytes that `onPair` gets are a view. */
  constructor(onPair: (text: string, bytes: Uint8Array) => void) {
    this.#onPair = onPair;
  }

  take(piece: Uint8Array): void {
    this.#pieces.push(piece);
    this.#sizeBytes += piece.length;
    if (this.#sizeBytes < this.#neededBytes) return;
    let rest = this.#pieces.length === 1 ? piece : concatenate(this.#pieces);
    for (let size = pairBytesOf(rest); size <= rest.length; size = pairBytesOf(rest)) {
      const reader = new ByteReader(rest);
      this.#onPair(reader.text(), reader.bytes());
      rest = rest.subarray(size);
    }
    this.#pieces = rest.length > 0 ? [rest] : [];
    this.#sizeBytes = rest.length;
    this.#neededBytes = pairBytesOf(rest);
  }

  /** Throws `MalformedMessage` if the snapshot ends inside a pair. */
  end(): void {
    if (this.#sizeBytes > 0) throw new MalformedMessage('the snapshot of the table is truncated');
  }
}

/** The size of the first pair. If the bytes lack one of its lengths, it is only a lower bound. */
function pairBytesOf(bytes: Uint8Array): number {
  const endOf = (start: number): number => {
    const isKnown = start + 4 <= bytes.length;
    return start + 4 + (isKnown ? new ByteReader(bytes.subarray(start)).u32() : 0);
  };
  return endOf(endOf(0));
}

/** The start of a snapshot, which its sections follow. */
export function snapshotHead(
  state: TableState,
  unfinished: Uint8Array = new Uint8Array(),
): Uint8Array {
  return new ByteWriter().text(JSON.stringify(state)).bytes(unfinished).finish();
}
