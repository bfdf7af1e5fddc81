/**
 * The replicated state of a system on several servers: the rows of its drivers, and the epoch that
 * may write them. It never decodes a row, so it needs no user code.
 */
import { ByteWriter, concatenate } from '../../../../../actors/codec/bytes.js';
import type { Address } from '../../../../../actors/ports.js';
import type { RestoreSink } from '../../../../../actors/raft/backlog.js';
import { type ClosingIterator, closing } from '../../../../../actors/rsm/closing.js';
import type {
  ApplyContext,
  MemoryUse,
  ReadContext,
  StateMachine,
} from '../../../../../actors/rsm/state-machine.js';
import { unixMicrosAt } from '../../../../../actors/shards/shard-time.js';
import { limit } from '../../../../../machines/limits.js';
import type { DriverRows } from '../../storage/driver-rows.js';
import { ROW_KINDS, recordsIn } from '../../storage/rows.js';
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
  PairReader,
  SLOTS,
  sectionsIn,
  snapshotHead,
  type TableState,
} from './protocol.js';
import { TableMemory } from './table-memory.js';

/** A section of a page or a snapshot ends at this size. */
const SECTION_BYTES = limit('system.sectionBytes', 1024 * 1024, [1, 512]);
/** A reader that asks for no page for this long loses its view. */
const READER_MICROS = 30_000_000;

/** Lets the threads of a server read the rows of its replica. */
export interface TableSharing {
  createMemory(): TableMemory;
  /** Called with each new memory, and again whenever a server may be about to need it. */
  announce(memory: TableMemory): void;
}

const UNSHARED: TableSharing = { createMemory: () => TableMemory.create(), announce: () => {} };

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
  readonly #sharing: TableSharing;
  #memory!: TableMemory;
  /** The drivers that have rows, in an order that a restored snapshot reproduces. */
  readonly #drivers = new Map<Address, DriverRows>();
  readonly #views = new Map<number, View>();

  constructor(sharing = UNSHARED) {
    this.#sharing = sharing;
    this.#replaceMemory();
  }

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
    this.#memory.position = this.#state;
    this.#sharing.announce(this.#memory);
    return encodeJson({ ...this.#state, unixMs });
  }

  read(bytes: Uint8Array, { nowMicros }: Pick<ReadContext, 'nowMicros'>): Uint8Array {
    const { reader, page, driver } = decodeJson<PageQuery>(bytes);
    if (page === 0 && !this.#views.has(reader)) {
      // A replica of 0.10.0 has another order of the rows, so its pages must not be mixed in.
      const moment = `${this.#state.epoch} ${this.#state.sequence} by kind`;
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
    const sink = this.beginRestore();
    sink.take(bytes);
    sink.end();
  }

  /** Drivers may still read the earlier memory, so the snapshot goes into a new one. */
  beginRestore(): RestoreSink {
    let hasHead = false;
    this.#replaceMemory();
    const pairs = new PairReader((text, bytes) => {
      if (hasHead) this.#writeSection(text, bytes);
      else {
        this.#state = JSON.parse(text) as TableState;
        this.#unfinished = [new Uint8Array(bytes)];
      }
      hasHead = true;
    });
    return {
      take: (bytes) => pairs.take(bytes),
      end: () => {
        pairs.end();
        this.#memory.position = this.#state;
      },
    };
  }

  /** A restored table belongs to a new cluster, in which no server is active yet. */
  raiseVersions(): void {
    const { epoch, version } = this.#state;
    this.#state = { ...EMPTY_STATE, epoch, version };
    this.#memory.position = this.#state;
    this.#unfinished = [];
  }

  memoryUse(): MemoryUse {
    const keys = this.#drivers.values().reduce((sum, { size }) => sum + size, 0);
    return { keys, heapBytes: 0, bufferBytes: this.#memory.arena.usedBytes };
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
    this.#memory.position = this.#state;
    return ACCEPTED;
  }

  #replaceMemory(): void {
    this.#memory = this.#sharing.createMemory();
    this.#drivers.clear();
    this.#sharing.announce(this.#memory);
  }

  #write(sections: Uint8Array): void {
    for (const [driver, rows] of sectionsIn(sections)) this.#writeSection(driver, rows);
  }

  #writeSection(driver: Address, section: Uint8Array): void {
    const rows = this.#memory.write(driver, recordsIn([section]));
    if (rows.size === 0) this.#drivers.delete(driver);
    else this.#drivers.set(driver, rows);
  }

  /** Returns the sections of this moment, for one driver or for all. */
  #freeze(only: Address | null): ClosingIterator<Uint8Array> {
    const selected = [...this.#drivers].filter(([driver]) => only === null || driver === only);
    const frozen = selected.flatMap(([driver, { tables }]) => {
      return ROW_KINDS.map((kind) => [driver, tables[kind].freeze()] as const);
    });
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

/** Returns the sections of one driver, without their name and size. */
export function* sectionsOf(records: Iterable<Uint8Array>): Generator<Uint8Array> {
  let writer = new ByteWriter();
  const bytesMax = SECTION_BYTES();
  for (const record of records) {
    if (writer.bytes(record).sizeBytes < bytesMax) continue;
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
