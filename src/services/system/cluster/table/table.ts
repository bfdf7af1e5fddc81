/**
 * The replicated state of a system on several servers: the rows of its drivers, and the epoch that
 * may write them. It never decodes a row, so it needs no user code.
 */
import { shortStringOf, stringOf } from '../../../../../actors/codec/byte-strings.js';
import { ByteReader, ByteWriter, concatenate } from '../../../../../actors/codec/bytes.js';
import { getOrAdd } from '../../../../../actors/get-or-add.js';
import type { Address } from '../../../../../actors/ports.js';
import { type ClosingIterator, closing } from '../../../../../actors/rsm/closing.js';
import { FrozenTable } from '../../../../../actors/rsm/frozen-table.js';
import type {
  ApplyContext,
  MemoryUse,
  ReadContext,
  StateMachine,
} from '../../../../../actors/rsm/state-machine.js';
import { unixMicrosAt } from '../../../../../actors/shards/shard-time.js';
import { limit } from '../../../../../machines/limits.js';
import { keyBytesOf } from '../../storage/rows.js';
import {
  ACCEPTED,
  COMMIT,
  type Commit,
  type Control,
  decodeCommit,
  decodeJson,
  EMPTY_STATE,
  encodeCommitResult,
  encodeJson,
  encodeSection,
  FENCED,
  PAGE,
  type PageQuery,
  SLOTS,
  sectionsIn,
  snapshotHead,
  type TableState,
} from './protocol.js';

/** A section of a page or a snapshot ends at this size. */
const SECTION_BYTES = limit('system.sectionBytes', 1024 * 1024, [1, 512]);
/** A record up to this size is kept as a string, which takes less memory than a buffer. */
const SHORT_RECORD_BYTES = 128;
/** A reader that asks for no page for this long loses its view. */
const READER_MICROS = 30_000_000;

type StoredRecord = string | Uint8Array;

/** The view of one reader. It is not replicated state. */
interface View {
  /** Names the moment of the view. Another replica may have another view for the same reader. */
  readonly moment: string;
  readonly sections: ClosingIterator<Uint8Array>;
  /** The number and the bytes of the last page, which a retry asks for again. */
  page: number;
  bytes: Uint8Array;
  usedMicros: number;
}

export class SystemTable implements StateMachine {
  #state = EMPTY_STATE;
  /** The first parts of a write that needs several commits. */
  #unfinished: Uint8Array[] = [];
  readonly #drivers = new Map<Address, FrozenTable<StoredRecord>>();
  #recordBytes = 0;
  readonly #views = new Map<number, View>();

  apply(command: Uint8Array, time: Pick<ApplyContext, 'timeMicros' | 'offsetMicros'>): Uint8Array {
    const unixMs = unixMicrosAt(time) / 1000;
    for (const [reader, { sections, usedMicros }] of this.#views) {
      if (time.timeMicros - usedMicros < READER_MICROS) continue;
      sections.return();
      this.#views.delete(reader);
    }
    if (command[0] === COMMIT)
      return encodeCommitResult(this.commit(decodeCommit(command)), unixMs);
    const { epoch, holder } = this.#state;
    this.#state = afterControl(this.#state, decodeJson<Control>(command));
    if (this.#state.epoch !== epoch || this.#state.holder !== holder) this.#unfinished = [];
    return encodeJson({ ...this.#state, unixMs });
  }

  read(bytes: Uint8Array, { nowMicros }: Pick<ReadContext, 'nowMicros'>): Uint8Array {
    const { reader, page, driver } = decodeJson<PageQuery>(bytes);
    if (page === 0 && !this.#views.has(reader)) {
      const moment = `${this.#state.epoch} ${this.#state.sequence}`;
      const sections = this.#freeze(driver);
      this.#views.set(reader, { moment, sections, page: -1, bytes, usedMicros: 0 });
    }
    const view = this.#views.get(reader);
    if (view === undefined) return pageHead(PAGE.lost, '');
    view.usedMicros = nowMicros;
    if (page === view.page + 1) {
      view.page = page;
      view.bytes = nextPage(view);
    }
    return page === view.page ? view.bytes : pageHead(PAGE.lost, '');
  }

  snapshot(): Iterable<Uint8Array> {
    const head = snapshotHead(this.#state, concatenate(this.#unfinished));
    const sections = this.#freeze(null);
    function* chunks(): Generator<Uint8Array> {
      yield head;
      yield* sections;
    }
    return closing(chunks(), () => sections.return());
  }

  restore(bytes: Uint8Array): void {
    const reader = new ByteReader(bytes);
    this.#state = JSON.parse(reader.text()) as TableState;
    this.#unfinished = [new Uint8Array(reader.bytes())];
    this.#drivers.clear();
    this.#recordBytes = 0;
    this.#write(reader.rest());
  }

  /** A restored table belongs to a new cluster, in which no server is active yet. */
  raiseVersions(): void {
    const { epoch, version } = this.#state;
    this.#state = { ...EMPTY_STATE, epoch, version };
    this.#unfinished = [];
  }

  memoryUse(): MemoryUse {
    const tables = [...this.#drivers.values()];
    return {
      keys: tables.reduce((sum, { size }) => sum + size, 0),
      heapBytes: tables.reduce((sum, { heapBytes }) => sum + heapBytes, 0),
      bufferBytes: this.#recordBytes,
    };
  }

  /** A sender repeats a commit until it has an answer, and only then sends the next one. */
  protected commit({
    epoch,
    sequence,
    isLast,
    note,
    bytes,
  }: Commit): typeof ACCEPTED | typeof FENCED {
    const state = this.#state;
    if (epoch !== state.epoch || state.holder === null) return FENCED;
    if (sequence <= state.sequence) return ACCEPTED;
    this.#state = { ...state, ...note, sequence };
    if (!isLast) this.#unfinished.push(new Uint8Array(bytes));
    else if (this.#unfinished.length === 0) this.#write(bytes);
    else this.#write(concatenate([...this.#unfinished.splice(0), bytes]));
    return ACCEPTED;
  }

  #write(sections: Uint8Array): void {
    for (const [driver, rows] of sectionsIn(sections)) {
      const table = getOrAdd(this.#drivers, driver, () => new FrozenTable());
      for (const reader = new ByteReader(rows); !reader.isAtEnd;) this.#set(table, reader.bytes());
      if (table.size === 0) this.#drivers.delete(driver);
    }
  }

  #set(table: FrozenTable<StoredRecord>, record: Uint8Array): void {
    const { length } = record;
    const keyBytes = keyBytesOf(record);
    const isShort = length <= SHORT_RECORD_BYTES;
    const key = isShort
      ? shortStringOf(record, 0, keyBytes)
      : stringOf(record.subarray(0, keyBytes));
    this.#recordBytes -= table.get(key)?.length ?? 0;
    if (length === keyBytes) table.delete(key);
    else {
      table.set(key, isShort ? shortStringOf(record, 0, length) : new Uint8Array(record));
      this.#recordBytes += length;
    }
  }

  /** Returns the sections of this moment, for one driver or for all. */
  #freeze(only: Address | null): ClosingIterator<Uint8Array> {
    const selected = [...this.#drivers].filter(([driver]) => only === null || driver === only);
    const frozen = selected.map(([driver, table]) => [driver, table.freeze()] as const);
    function* sections(): Generator<Uint8Array> {
      for (const [driver, rows] of frozen) {
        for (const section of sectionsOf(rows)) yield encodeSection(driver, section);
      }
    }
    return closing(sections(), () => {
      for (const [, rows] of frozen) rows.return();
    });
  }
}

/** Returns the sections of one driver, without their name and size. The keys are ignored. */
export function* sectionsOf(
  rows: Iterable<readonly [key: unknown, record: StoredRecord]>,
): Generator<Uint8Array> {
  let writer = new ByteWriter();
  const bytesMax = SECTION_BYTES();
  for (const [, record] of rows) {
    if (typeof record === 'string') writer.byteString(record);
    else writer.bytes(record);
    if (writer.sizeBytes < bytesMax) continue;
    yield writer.finishInPlace();
    writer = new ByteWriter(writer.sizeBytes);
  }
  if (writer.sizeBytes > 0) yield writer.finishInPlace();
}

function pageHead(kind: number, moment: string): Uint8Array {
  return new ByteWriter().u8(kind).text(moment).finish();
}

function nextPage({ sections, moment }: View): Uint8Array {
  const parts = [pageHead(PAGE.more, moment)];
  for (let size = 0; size < SECTION_BYTES();) {
    const { done, value } = sections.next();
    if (done) return concatenate(parts.with(0, pageHead(PAGE.last, moment)));
    parts.push(value);
    size += value.length;
  }
  return concatenate(parts);
}

function afterControl(state: TableState, control: Control): TableState {
  if (control.type === 'register') return withSlot(state, control);
  if (control.type === 'release') {
    if (control.epoch !== state.epoch || state.holder === null) return state;
    return { ...state, holder: null, isQuiet: control.isQuiet };
  }
  const { epoch, version, sequence = state.sequence } = control.expected;
  if (epoch !== state.epoch || version !== state.version || sequence !== state.sequence) {
    return state;
  }
  const isReleased = state.holder === null;
  return {
    ...state,
    epoch: epoch + 1,
    sequence: 0,
    holder: control.server,
    claim: control.claim,
    isQuiet: isReleased && state.isQuiet,
    isStable: false,
    isOnProbation: !isReleased && !state.isStable,
    step: null,
    suspectStep: isReleased || state.isStable ? null : (state.step ?? state.suspectStep),
    fatalStep: !isReleased && state.step === state.suspectStep ? state.step : null,
  };
}

function withSlot(state: TableState, control: Control & { type: 'register' }): TableState {
  const { slots } = state;
  const { server, servers } = control;
  if (slots.includes(server)) return state;
  if (slots.length < SLOTS) return { ...state, slots: [...slots, server] };
  const unused = slots.findIndex((name, slot) => slot > 0 && !servers.includes(name));
  return unused < 0 ? state : { ...state, slots: slots.with(unused, server) };
}
