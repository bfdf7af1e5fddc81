/**
 * S53, applying: `PacedService` passes committed entries to the service in order and with their
 * terms. It does so immediately if the service is not lagging and the turn has capacity, and
 * otherwise in full slices.
 */
import type { LogCache } from '../../../../../actors/log-cache.js';
import {
  CountedSlices,
  type NodeService,
  PacedService,
} from '../../../../../actors/raft/paced-service.js';
import type { RaftService } from '../../../../../actors/raft/raft-actor.js';
import { concatenate, type SnapshotSource } from '../../../../../actors/raft/snapshot-store.js';
import type { SimPortContext } from '../../../sim-ports.js';

const SLICE_BYTES = 1500;
const ENTRY_BYTES = 64;
const SIZES = { wholeBytesMax: 50, pieceBytes: 1000, groupEntries: 3 };
const PAUSE_MICROS = 2000;

interface Parts {
  readonly service: Required<Omit<RaftService, 'restoreFrom'>>;
  readonly log: LogCache;
  readonly context: SimPortContext;
  readonly report: (detail: string) => void;
}

export class CheckedPace extends PacedService {
  readonly #judge: PaceChecker;
  readonly #parts: Parts;
  #turnAt = -1;

  constructor(parts: Parts) {
    const judge = new PaceChecker(parts);
    super(judge, {
      ...SIZES,
      log: parts.log,
      slices: new CountedSlices(SLICE_BYTES),
      later: (work) => judge.later(work),
      afterSlice: () => judge.afterSlice(),
    });
    this.#judge = judge;
    this.#parts = parts;
  }

  override apply(index: number, term: number, command: Uint8Array | null): void {
    const judge = this.#judge;
    const { kernel, incarnation } = this.#parts.context;
    // Some hosts limit their turns, and some do not.
    const isLimited = incarnation % 2 === 1;
    if (isLimited && this.#turnAt !== kernel.steps) {
      this.#turnAt = kernel.steps;
      judge.spentBytes = 0;
      this.beginTurn();
    }
    const isLater = judge.isBehind || (isLimited && judge.spentBytes >= SLICE_BYTES);
    judge.committed = index;
    super.apply(index, term, command);
    this.#expect(isLater, `entry ${index}`);
  }

  override restoreFrom(index: number, term: number, source: SnapshotSource): void {
    this.#judge.committed = index;
    super.restoreFrom(index, term, source);
    this.#expect(source.sizeBytes > SIZES.wholeBytesMax, `the snapshot at ${index}`);
  }

  #expect(isLater: boolean, what: string): void {
    const { isBehind, isScheduled } = this.#judge;
    if (isBehind === isLater && this.isBehind === isLater && (isScheduled || !isLater)) return;
    this.#parts.report(`${what} is to be handed over ${isLater ? 'in a slice' : 'at once'}`);
  }
}

/** Stands where the service does, and counts. */
class PaceChecker implements NodeService {
  readonly #parts: Parts;
  committed = 0;
  spentBytes = 0;
  isScheduled = false;
  #handed = 0;
  /** How many entries this slice has had; undefined: it is a turn. */
  #entries: number | undefined;

  constructor(parts: Parts) {
    this.#parts = parts;
  }

  get isBehind(): boolean {
    return this.#handed < this.committed;
  }

  later(work: () => void): void {
    const { context, report } = this.#parts;
    if (this.isScheduled || !this.isBehind) report('a slice that nobody needs');
    this.isScheduled = true;
    context.after(PAUSE_MICROS, () => {
      this.isScheduled = false;
      this.spentBytes = 0;
      if (this.isBehind) this.#entries = 0;
      work();
      if (this.#entries !== undefined) report('nobody is told of a slice');
      if (this.isBehind && !this.isScheduled) report('the service stays behind');
    });
  }

  afterSlice(): void {
    const isShort = this.isBehind && this.spentBytes < SLICE_BYTES;
    if (isShort || this.#entries === undefined) this.#parts.report('a slice does too little');
    this.#entries = undefined;
  }

  apply(index: number, term: number, command: Uint8Array | null): void {
    if (index !== ++this.#handed) this.#parts.report(`the service gets ${index} out of turn`);
    if (this.#entries === undefined) this.spentBytes += ENTRY_BYTES + (command?.length ?? 0);
    else {
      if (this.#entries++ % SIZES.groupEntries === 0) this.#checkRoom();
      this.#parts.log.forEach(index, index, (_, { length }) => {
        this.spentBytes += ENTRY_BYTES + length;
      });
    }
    this.#parts.service.apply(index, term, command);
  }

  restore(index: number, term: number, bytes: Uint8Array): void {
    this.#handed = index;
    this.#parts.service.restore(index, term, bytes);
  }

  beginRestore(index: number, term: number) {
    const pieces: Uint8Array[] = [];
    return {
      take: (bytes: Uint8Array) => {
        this.#checkRoom();
        this.spentBytes += ENTRY_BYTES + SIZES.pieceBytes;
        pieces.push(bytes);
      },
      end: () => this.restore(index, term, concatenate(pieces)),
    };
  }

  elected(term: number): void {
    this.#parts.service.elected(term);
  }

  resigned(): void {
    this.#parts.service.resigned();
  }

  #checkRoom(): void {
    if (this.spentBytes >= SLICE_BYTES) this.#parts.report('a slice that is full goes on');
  }
}
