/**
 * The state machine of the Raft scenarios. Its state is a hash of all applied entries. It takes
 * periodic snapshots and reports everything to the checker.
 */

import { concatenate } from '../../../../actors/codec/bytes.js';
import { decode, encode } from '../../../../actors/codec/positional.js';
import { Backlog } from '../../../../actors/raft/backlog.js';
import type { SnapshotTaken } from '../../../../actors/raft/inbox.js';
import type { RaftService } from '../../../../actors/raft/raft-actor.js';
import type { AppliedState } from '../../../../actors/raft/save-state.js';
import { SnapshotStore, type StoredSnapshot } from '../../../../actors/raft/snapshot-store.js';
import type { SimPortContext, SimPorts } from '../../sim/sim-ports.js';
import { smallLog } from '../small-log.js';
import { CheckedFiles } from './checked-files.js';
import type { RaftChecker } from './checker.js';
import { foldEntry, hashBytes } from './state-hash.js';

/** These limits are small, so that cheap snapshots already become files of several blocks. */
const RECORD_BYTES_MAX = 5000;
const BLOCK_BYTES = 6 * 1024;
const SLICE_BYTES = 4000;
const PIECE_BYTES = 25_000;
const SLICE_MICROS = 2000;
/** How many bytes of a snapshot's filler are checked. */
const MARKS_READ = 100;
const UNEVEN_MAX = 8;

export interface ServicePlan {
  /** A snapshot is taken when that many entries have been applied since the last; 0: never. */
  readonly snapshotEvery: number;
  /** The size of a snapshot's filler. */
  readonly snapshotBytes: number;
  /** The size of the chunks that followers receive. By default most snapshots fit into one. */
  readonly pieceBytes?: number;
  /** Gives each node a slightly different snapshot interval. */
  readonly isUneven?: boolean;
  /** The host's limit on the log that a leader retains for followers; default: none. */
  readonly retainedBytesMax?: number | undefined;
  /** Restores snapshots and catches up in slices, as on worker threads. */
  readonly isPaced?: boolean;
  /** Does not give its state to a repair, like the service of a `RaftCluster`. */
  readonly hidesState?: boolean;
}

/** Returns the number of entries between two snapshots of the node. */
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
 * Like `stateIn`, but returns NaN if the snapshot mixes chunks from different nodes. Each node
 * fills its snapshots with its own byte.
 */
export function wholeStateIn(bytes: Uint8Array): number {
  try {
    const [state, mark, filler] = decode(bytes) as [number, number, Uint8Array];
    const step = Math.ceil(filler.length / MARKS_READ);
    for (let at = 0; at < filler.length; at += step) {
      if (filler[at] !== mark) return Number.NaN;
    }
    return state;
  } catch {
    return Number.NaN;
  }
}

/** The work of one slice of a paced service, and the time between slices. */
const SLICE = { chunkBytes: 2000, entries: 21, pauseMicros: 2000 } as const;

export function hashService(checker: RaftChecker, plan: ServicePlan): SimPorts {
  const { pieceBytes = PIECE_BYTES } = plan;
  return (context) => {
    const { name } = context;
    const report = (detail: string) => checker.fail('S26', name, detail);
    const files = new CheckedFiles(context.openSnapshots(BLOCK_BYTES), report);
    const log = smallLog(context.archive);
    log.retainedBytesMax = plan.retainedBytesMax;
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
    const service: RaftService = {
      apply: (index, term, command) => {
        if (backlog.isEmpty) own.apply(index, term, command);
        else backlog.add(index, term);
      },
      restore: (index, term, bytes) => {
        if (plan.isPaced === true) restoreInSlices(index, term);
        else own.restore(index, term, bytes);
      },
      appliedState: () => (plan.hidesState === true ? undefined : own.appliedState()),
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

  appliedState(): AppliedState & { readonly bytes: Uint8Array } {
    const { plan, context } = this.#parts;
    const mark = foldEntry(this.#state, context.incarnation, nameBytes(context.name)) & 0xff;
    const bytes = encode([this.#state, mark, new Uint8Array(plan.snapshotBytes).fill(mark)]);
    return { index: this.appliedAt, bytes };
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
    checker.fail(
      'S19',
      `${context.name} reached the state ${state} at entry ${index} of term ${term},`,
      `but the committed state is ${known?.state} in term ${known?.term}`,
    );
  }

  /** A large state goes to disk over a while, as it does on threads. */
  #take(): void {
    const index = this.appliedAt;
    if (this.#every === 0 || index - this.#snapshotAt < this.#every || this.#isTaking) return;
    const { context, snapshots } = this.#parts;
    this.#snapshotAt = index;
    const { bytes } = this.appliedState();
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
