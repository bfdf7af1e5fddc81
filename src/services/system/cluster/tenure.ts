/**
 * One epoch of the active server: its commits and its lease. One commit is in flight at a time, and
 * has the writes of all drivers that have arrived since the last one.
 *
 * The lease lasts for `LEASE_MS` from the moment at which the last accepted commit was sent. A
 * successor's claim follows that commit, so a successor that waits for as long outlasts the lease.
 *
 * The results of the claim and of each commit carry the time of the table's log, which follows the
 * majority of the servers' clocks. The drivers use that time instead of a wrong system clock.
 */
import { ByteWriter } from '../../../../actors/codec/bytes.js';
import type { Address } from '../../../../actors/ports.js';
import { assert } from '../../../../machines/assert.js';
import { limit } from '../../../../machines/limits.js';
import type { EventLoop, Timer } from '../../../runtime/support/event-loop.js';
import type { MajorityClock } from './majority-clock.js';
import type { Cancel, TableClient } from './table/client.js';
import {
  ACCEPTED,
  type ControlResult,
  encodeCommit,
  type Note,
  SLOTS,
  type TableProgress,
  type TableRows,
  type TableState,
  unixMsInCommitResult,
  writeSection,
} from './table/protocol.js';

export const LEASE_MS = 3_000;
/** The earlier server's timers may be this late. */
const LEASE_MARGIN_MS = 250;
/** An idle server renews its lease this often. */
const HEARTBEAT_MS = 500;
/** The system clock counts as correct while it differs from the table's time by less than this. */
const CLOCK_TOLERANCE_MS = 1_000;
/** A larger write takes several commits. */
const COMMIT_BYTES_MAX = limit('system.commitBytes', 1024 * 1024, [16, 512]);

/** The positions in `Tenure.cells`. Times are those of `EventLoop.elapsedMs`. */
export const TENURE_CELLS = {
  leaseEndMs: 0,
  /** No callback starts before this time. */
  callbacksFromMs: 1,
  /** 1 during a planned handover, in which no promise starts. */
  isHandingOver: 2,
  /** See `probation.ts`. */
  isOnProbation: 3,
  /** The cluster's Unix time minus `EventLoop.elapsedMs`. */
  unixOffsetMs: 4,
  /** The epoch, and the sequence of its last accepted commit. */
  epoch: 5,
  sequence: 6,
  /** From here on, one cell for each slot; see `ReplyReceipts.confirmedMs`. */
  confirmedMs: 7,
  length: 7 + SLOTS,
} as const;

/** The cluster's time, on any thread. It does not jump when the system clock is set. */
export function clusterUnixMs(loop: EventLoop, cells: Float64Array): number {
  return Math.floor(loop.elapsedMs() + (cells[TENURE_CELLS.unixOffsetMs] as number));
}

/** `replaced`: another server has claimed the table. `expired`: the lease has ended. */
export type TenureEnd = 'replaced' | 'expired';

export interface TenureParts {
  readonly loop: EventLoop;
  readonly table: TableClient;
  /** The result of the claim, and the time at which the claim was sent. */
  readonly claimed: ControlResult;
  readonly claimSentMs: number;
  readonly majorityClock?: MajorityClock;
  sharedNumbers(length: number): Float64Array;
  onEnd(reason: TenureEnd): void;
}

export class Tenure {
  /** The drivers' threads read these, so they keep the lease even if this thread is blocked. */
  readonly cells: Float64Array;
  readonly claimed: TableState;
  /** The table as of the last accepted commit. */
  progress: TableProgress;
  readonly #parts: TenureParts;
  readonly #timer: Timer;
  /** The content of the next write, and the functions that wait for it. */
  #sections = new ByteWriter();
  #note: Note | undefined;
  #waiting: (() => void)[] = [];
  /** A write is scheduled or in flight. */
  #isBusy = false;
  #hasEnded = false;
  #cancelCommit: Cancel | undefined;
  /** The reads and timers that the end cancels. */
  readonly #pending = new Set<Cancel>();

  constructor(parts: TenureParts) {
    const { loop, claimed, claimSentMs } = parts;
    const { epoch, sequence, holder, version, isQuiet } = claimed;
    assert(holder !== null, 'a tenure begins with a claim that the table has accepted');
    this.#parts = parts;
    this.cells = parts.sharedNumbers(TENURE_CELLS.length);
    this.claimed = claimed;
    this.progress = { epoch, sequence, holder, version };
    this.cells[TENURE_CELLS.leaseEndMs] = claimSentMs + LEASE_MS;
    this.cells[TENURE_CELLS.epoch] = epoch;
    const waitMs = isQuiet ? 0 : LEASE_MS + LEASE_MARGIN_MS;
    this.cells[TENURE_CELLS.callbacksFromMs] = loop.elapsedMs() + waitMs;
    this.cells[TENURE_CELLS.unixOffsetMs] = loop.unixMs() - loop.elapsedMs();
    this.#followTime(claimed.unixMs, claimSentMs);
    this.#timer = loop.every(HEARTBEAT_MS, () => {
      if (this.checkLease() && !this.#isBusy) this.afterCommit(() => {});
    });
  }

  /** Whether the callbacks of all earlier epochs have ended. */
  get isQuiet(): boolean {
    return this.#parts.loop.elapsedMs() >= (this.cells[TENURE_CELLS.callbacksFromMs] as number);
  }

  /** `rows` are one turn's changes of the driver. After the end, `done` is never called. */
  write(driver: Address, rows: Uint8Array, done: () => void): void {
    writeSection(this.#sections, driver, rows);
    this.afterCommit(done);
  }

  note(note: Note, done: () => void = () => {}): void {
    this.#note = { ...this.#note, ...note };
    this.afterCommit(done);
  }

  /**
   * Calls `done` once all earlier writes are committed, by a commit that was sent after this call.
   * That proves that this server was still the active one at the time of the call.
   */
  afterCommit(done: () => void): void {
    if (this.#hasEnded) return;
    this.#waiting.push(done);
    this.#schedule();
  }

  /** Reads the rows of one driver, or of all. A caller must first wait for its own writes. */
  readRows(driver: Address | null, done: (rows: TableRows) => void): void {
    if (this.#hasEnded) return;
    const cancel = this.#parts.table.readRows(driver, (rows) => {
      this.#pending.delete(cancel);
      done(rows);
    });
    this.#pending.add(cancel);
  }

  /** Like `EventLoop.after`, but the end cancels the timer. */
  after(delayMs: number, run: () => void): void {
    if (this.#hasEnded) return;
    const { loop } = this.#parts;
    const cancel = (): void => loop.cancel(timer);
    const timer = loop.after(delayMs, () => {
      this.#pending.delete(cancel);
      run();
    });
    this.#pending.add(cancel);
  }

  /** Returns false if the tenure has ended, which it does now if the lease is over. */
  checkLease(): boolean {
    const isOver = this.#parts.loop.elapsedMs() >= (this.cells[TENURE_CELLS.leaseEndMs] as number);
    if (isOver) this.fail('expired');
    return !this.#hasEnded;
  }

  fail(reason: TenureEnd): void {
    if (this.#hasEnded) return;
    this.end();
    this.#parts.onEnd(reason);
  }

  end(): void {
    this.#hasEnded = true;
    this.cells[TENURE_CELLS.leaseEndMs] = 0;
    this.#parts.loop.cancel(this.#timer);
    this.#cancelCommit?.();
    for (const cancel of this.#pending) cancel();
  }

  /** The table stamped a command with `unixMs` at some moment between `sentMs` and now. */
  #followTime(unixMs: number | undefined, sentMs: number): void {
    if (unixMs === undefined) return;
    const { loop } = this.#parts;
    const nowMs = loop.elapsedMs();
    const majority = this.#parts.majorityClock?.offsetMs ?? -Infinity;
    const lowest = Math.max(unixMs - nowMs, majority);
    const highest = Math.max(unixMs - sentMs, majority);
    const own = loop.unixMs() - nowMs;
    let offset = this.cells[TENURE_CELLS.unixOffsetMs] as number;
    if (Math.abs(own - lowest) < CLOCK_TOLERANCE_MS) offset = own;
    // A slow commit gives a low estimate, which must not set the time back.
    else if (offset < lowest || offset > highest + CLOCK_TOLERANCE_MS) offset = lowest;
    this.cells[TENURE_CELLS.unixOffsetMs] = offset;
  }

  #schedule(): void {
    if (this.#isBusy || this.#waiting.length === 0) return;
    this.#isBusy = true;
    this.#parts.loop.soon(() => {
      if (this.#hasEnded) return;
      const bytes = this.#sections.finishInPlace();
      const note = this.#note;
      const waiting = this.#waiting;
      this.#sections = new ByteWriter(Math.min(bytes.length, COMMIT_BYTES_MAX()));
      this.#note = undefined;
      this.#waiting = [];
      this.#commit(bytes, note, () => {
        this.#isBusy = false;
        for (const done of waiting) if (!this.#hasEnded) done();
        this.#schedule();
      });
    });
  }

  #commit(rest: Uint8Array, note: Note | undefined, done: () => void): void {
    const { loop, table } = this.#parts;
    assert(this.#isBusy && !this.#hasEnded, 'only the current write of a live tenure commits');
    const { epoch, holder } = this.progress;
    const sequence = this.progress.sequence + 1;
    const bytes = rest.subarray(0, COMMIT_BYTES_MAX());
    const isLast = bytes.length === rest.length;
    const sentMs = loop.elapsedMs();
    const command = encodeCommit({ epoch, sequence, isLast, note, bytes });
    this.#cancelCommit = table.request('plain', command, (result) => {
      if (result[0] !== ACCEPTED) this.fail('replaced');
      // The drivers may already have stopped, so a lease that has ended is not renewed.
      if (!this.checkLease()) return;
      this.cells[TENURE_CELLS.leaseEndMs] = sentMs + LEASE_MS;
      this.#followTime(unixMsInCommitResult(result), sentMs);
      this.progress = { epoch, sequence, holder, version: note?.version ?? this.progress.version };
      this.cells[TENURE_CELLS.sequence] = sequence;
      if (isLast) done();
      else this.#commit(rest.subarray(bytes.length), undefined, done);
    });
  }
}
