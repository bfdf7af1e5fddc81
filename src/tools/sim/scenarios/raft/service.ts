/**
 * The state machine of the Raft scenarios. Its state is a hash of all applied entries. It takes
 * periodic snapshots and reports everything to the checker.
 */

import { concatenate } from '../../../../../actors/codec/bytes.js';
import { decode, encode } from '../../../../../actors/codec/positional.js';
import { Backlog } from '../../../../../actors/raft/backlog.js';
import type { SnapshotTaken } from '../../../../../actors/raft/inbox.js';
import type { RaftService } from '../../../../../actors/raft/raft-actor.js';
import { SnapshotStore, type StoredSnapshot } from '../../../../../actors/raft/snapshot-store.js';
import type { SimPortContext, SimPorts } from '../../sim-ports.js';
import { smallLog } from '../small-log.js';
import type { RaftChecker } from './checker.js';
import { CheckedFiles } from './shell/checked-files.js';
import { foldEntry, hashBytes } from './state-hash.js';

/** Small, so that the large ones of a run are files of several blocks, and cost little. */
export const RECORD_BYTES_MAX = 5000;
const BLOCK_BYTES = 6 * 1024;
const SLICE_BYTES = 4000;
const PIECE_BYTES = 25_000;
const SLICE_MICROS = 2000;
/** So many of the marks in a snapshot are looked at. */
const MARKS_READ = 100;
const UNEVEN_MAX = 8;

export interface ServicePlan {
  /** A snapshot is taken when that many entries have been applied since the last; 0: never. */
  readonly snapshotEvery: number;
  /** How large it is made. */
  readonly snapshotBytes: number;
  /** Followers are sent it in pieces of this size; by default few are larger than one. */
  readonly pieceBytes?: number;
  /** Each node waits for some entries more, its own number of them. */
  readonly isUneven?: boolean;
  /** It gets what is committed in slices, as on threads. */
  readonly isPaced?: boolean;
}

/** When that node takes a snapshot. */
export function snapshotEvery(plan: ServicePlan, name: string): number {
  const { snapshotEvery: every, isUneven = false } = plan;
  return every === 0 || !isUneven ? every : every + (hashBytes(nameBytes(name)) % UNEVEN_MAX);
}

function nameBytes(name: string): Uint8Array {
  return Uint8Array.from(name, (char) => char.charCodeAt(0));
}

/** The state that a snapshot holds. */
export function stateIn(bytes: Uint8Array): number {
  return (decode(bytes) as [number])[0];
}

/**
 * The same, of a snapshot that this service has made: no state at all if parts of it are another
 * node's. Two nodes need not have the same bytes for one state.
 */
export function wholeStateIn(bytes: Uint8Array): number {
  const [state, mark, filler] = decode(bytes) as [number, number, Uint8Array];
  const step = Math.ceil(filler.length / MARKS_READ);
  for (let at = 0; at < filler.length; at += step) {
    if (filler[at] !== mark) return Number.NaN;
  }
  return state;
}

/** The work of one slice of a paced service, and the time between slices. */
const SLICE = { chunkBytes: 2000, entries: 21, pauseMicros: 2000 } as const;

export function hashService(checker: RaftChecker, plan: ServicePlan): SimPorts {
  const { pieceBytes = PIECE_BYTES } = plan;
  return (context) => {
    const { name, incarnation } = context;
    const report = (detail: string) => checker.fail('S53', `${detail} (${name})`);
    const files = new CheckedFiles(context.openSnapshots(BLOCK_BYTES), report);
    const log = smallLog(context.archive);
    const snapshots = new SnapshotStore({ files, recordBytesMax: RECORD_BYTES_MAX, pieceBytes });
    const own = new HashService({ checker, plan, context, snapshots }, files);
    checker.of(name).service = own;
    const backlog = new Backlog(log, (...entry) => own.apply(...entry));
    const runSlice = (): void => {
      if (!backlog.isEmpty) backlog.step(SLICE.chunkBytes, SLICE.entries);
      if (!backlog.isEmpty) context.after(SLICE.pauseMicros, runSlice);
    };
    const restoreInSlices = (index: number, term: number): void => {
      const chunks: Uint8Array[] = [];
      if (backlog.isEmpty) context.after(SLICE.pauseMicros, runSlice);
      backlog.restore((snapshots.latest as StoredSnapshot).source, {
        take: (bytes) => chunks.push(bytes),
        end: () => own.restore(index, term, concatenate(chunks)),
      });
    };
    // The oracle hears of everything as the node hands it over.
    const service: RaftService = {
      apply: (index, term, command) => {
        checker.applied(name, incarnation, { index, term, command });
        if (backlog.isEmpty) own.apply(index, term, command);
        else backlog.add(index, term);
      },
      restore: (index, term, bytes) => {
        checker.restored(name, incarnation, index, wholeStateIn(bytes));
        if (plan.isPaced === true) restoreInSlices(index, term);
        else own.restore(index, term, bytes);
      },
      elected: (term) => own.elected(term),
      resigned: () => own.resigned(),
    };
    return { log, snapshots, service };
  };
}

interface Parts {
  readonly checker: RaftChecker;
  readonly plan: ServicePlan;
  readonly context: SimPortContext;
  readonly snapshots: SnapshotStore;
}

class HashService implements RaftService {
  readonly files: CheckedFiles;
  ledTerm = 0;
  readonly #parts: Parts;
  readonly #every: number;
  #state = 0;
  appliedAt = 0;
  #snapshotAt = 0;
  #isTaking = false;

  constructor(parts: Parts, files: CheckedFiles) {
    this.files = files;
    this.#parts = parts;
    this.#every = snapshotEvery(parts.plan, parts.context.name);
  }

  apply(index: number, term: number, command: Uint8Array | null): void {
    this.#reach(index, term, foldEntry(this.#state, index, command));
    this.#take();
  }

  restore(index: number, term: number, bytes: Uint8Array): void {
    this.#reach(index, term, wholeStateIn(bytes));
    this.#snapshotAt = index;
  }

  elected(term: number): void {
    this.ledTerm = term;
  }

  resigned(): void {
    this.ledTerm = 0;
  }

  #reach(index: number, term: number, state: number): void {
    const { checker, context } = this.#parts;
    this.#state = state;
    this.appliedAt = index;
    const known = checker.ledgerAt(index);
    if (known?.term === term && known.state === state) return;
    checker.fail('S53', `the service of ${context.name} gets something else at ${index}`);
  }

  /** A large state goes to disk over a while, as it does on threads. */
  #take(): void {
    const index = this.appliedAt;
    if (this.#every === 0 || index - this.#snapshotAt < this.#every || this.#isTaking) return;
    const { plan, context, snapshots } = this.#parts;
    this.#snapshotAt = index;
    const mark = foldEntry(this.#state, context.incarnation, nameBytes(context.name)) & 0xff;
    const bytes = encode([this.#state, mark, new Uint8Array(plan.snapshotBytes).fill(mark)]);
    const writer = bytes.byteLength > RECORD_BYTES_MAX ? snapshots.begin() : undefined;
    if (writer === undefined) {
      this.#finish(index, bytes);
      return;
    }
    this.#isTaking = true;
    const slice = (at: number): void => {
      const end = at + SLICE_BYTES;
      writer.append(bytes.subarray(at, end));
      if (end < bytes.byteLength) context.after(SLICE_MICROS, () => slice(end));
      else {
        this.#finish(index, writer.finish());
        this.#take();
      }
    };
    context.after(SLICE_MICROS, () => slice(0));
  }

  #finish(index: number, bytes: SnapshotTaken['bytes']): void {
    this.#isTaking = false;
    this.#parts.context.complete('service', { type: 'snapshotTaken', index, bytes });
  }
}
