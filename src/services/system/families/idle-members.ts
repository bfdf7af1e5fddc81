/**
 * The members of a partition that are not loaded. Each one is only its row, so this file keeps just
 * their counts, and the wake-ups of those that are due soon.
 *
 * Each idle member's wake time is in one of three ranges. Up to `startMs`, the partition starts the
 * member. Up to `#sweptMs`, the member has a wake-up, or the running sweep will reach its row.
 * Any later time is at least `#laterMs`, shortly before which the next sweep begins.
 */
import type { Address, Micros } from '../../../../actors/ports.js';
import { assert } from '../../../../machines/assert.js';
import { limit } from '../../../../machines/limits.js';
import { DELAY_MICROS_MAX } from '../stepping/stepper.js';
import type { RowLog } from '../storage/row-log.js';
import type { Row, Summary } from '../storage/rows.js';
import { MemberTimers } from './member-timers.js';
import { CONGESTION_POLL_MICROS } from './pacing.js';
import { addToCount } from './stored-members.js';
import { isDoneLabel } from './summaries.js';

/** A sweep finds the members that are due within this time. */
const SWEEP_MS = limit('families.sweepMs', 60_000, [4, 500]);
/** A sweep begins this share of that time before the first member that it must find is due. */
const SWEEP_LEAD = 1 / 4;
/** One turn of a sweep finds at most this many members. */
const SWEEP_MEMBERS_MAX = limit('families.sweepMembers', 4096, [1, 2]);
const WAKE_UP = 'wake';

export interface IdleParts {
  readonly log: RowLog;
  /** The number of stored members with each label. This class takes it over. */
  readonly labels: Map<string, number>;
  /** The Unix time of the partition's start. */
  readonly startMs: number;
  isLoaded(name: Address): boolean;
  /** Whether members that cannot be evicted have nearly filled the heap. */
  isHeapFull(): boolean;
  unixMs(): number;
  now(): Micros;
}

export class IdleMembers {
  size: number;
  readonly labels: ReadonlyMap<string, number>;
  readonly #parts: IdleParts;
  /** Done members expire even while the backlog is full, so they have a heap of their own. */
  readonly #active = new MemberTimers<Address>();
  readonly #done = new MemberTimers<Address>();
  #sweptMs: number;
  #laterMs = Infinity;
  #sweep: Iterator<Address, number> | undefined;
  #sweepAt: Micros = Infinity;
  /** A full heap delays all wake-ups until this time, because each may start a further invoke. */
  #pausedUntil: Micros = -Infinity;

  constructor(parts: IdleParts) {
    this.#parts = parts;
    this.labels = parts.labels;
    this.size = parts.labels.values().reduce((sum, count) => sum + count, 0);
    this.#sweptMs = parts.startMs;
    if (this.size > 0 && parts.startMs < Infinity) this.#sweepAt = parts.now();
  }

  /** When `sweep` or `takeDue` has work. */
  get nextAt(): Micros {
    return Math.min(this.#sweepAt, this.nextWakeUp);
  }

  get nextWakeUp(): Micros {
    const dueAt = Math.min(this.#active.next() ?? Infinity, this.#done.next() ?? Infinity);
    return Math.max(dueAt, this.#pausedUntil);
  }

  /** Returns the row of a member that is not loaded, which the caller must then load. */
  take(name: Address): Row | undefined {
    const row = this.size === 0 ? undefined : this.#parts.log.member(name);
    if (row === undefined) return undefined;
    const label = row[2]?.label ?? '';
    const isCounted = this.labels.has(label) || this.#parts.log.isFenced;
    assert(isCounted, 'an idle member was counted under the label of its row');
    addToCount(this.#parts.labels, label, -1);
    this.size--;
    this.#active.cancel(name, WAKE_UP);
    this.#done.cancel(name, WAKE_UP);
    return row;
  }

  /** Takes a member that was evicted. Its row must have this summary. */
  add(name: Address, summary: Summary): void {
    assert(summary.wakeMs > this.#parts.startMs, 'a member that must start stays loaded');
    addToCount(this.#parts.labels, summary.label, 1);
    this.size++;
    if (summary.wakeMs <= this.#sweptMs) this.#setWakeUp(name, summary);
    else this.#sweepBefore(summary.wakeMs);
  }

  /** Takes a step of the sweep, if one is due. */
  sweep(now: Micros): void {
    if (now < this.#sweepAt) return;
    const { log, startMs, unixMs, isLoaded } = this.#parts;
    if (this.#sweep === undefined) {
      this.#sweptMs = unixMs() + SWEEP_MS();
      this.#laterMs = Infinity;
      this.#sweep = log.keys('member', { above: startMs, upTo: this.#sweptMs });
    }
    for (let left = SWEEP_MEMBERS_MAX(); left > 0; left--) {
      const step = this.#sweep.next();
      if (step.done) {
        this.#endSweep(step.value);
        return;
      }
      const summary = isLoaded(step.value) ? undefined : log.get(step.value)?.[2];
      // A member whose row has changed was evicted since, and `add` has seen its wake time.
      if (summary && summary.wakeMs <= this.#sweptMs) this.#setWakeUp(step.value, summary);
    }
  }

  /** Removes the earliest wake-up up to this time, and returns its member. */
  takeDue(upTo: Micros): Address | undefined {
    if (this.nextWakeUp > upTo) return undefined;
    if (this.#parts.isHeapFull()) {
      this.#pausedUntil = this.#parts.now() + CONGESTION_POLL_MICROS;
      return undefined;
    }
    const isDoneFirst = (this.#done.next() ?? Infinity) < (this.#active.next() ?? Infinity);
    return (isDoneFirst ? this.#done : this.#active).takeDue(upTo)?.member;
  }

  /** Like `takeDue`, among the done members. */
  takeExpired(upTo: Micros): Address | undefined {
    return this.#done.takeDue(upTo)?.member;
  }

  /** Converts a Unix time to the actor's clock. */
  #microsOf(unixMs: number): Micros {
    const delayMicros = Math.round(1000 * (unixMs - this.#parts.unixMs()));
    return this.#parts.now() + Math.min(delayMicros, DELAY_MICROS_MAX);
  }

  #setWakeUp(name: Address, { wakeMs, label }: Summary): void {
    (isDoneLabel(label) ? this.#done : this.#active).set(name, WAKE_UP, this.#microsOf(wakeMs));
  }

  #sweepBefore(wakeMs: number): void {
    if (wakeMs >= this.#laterMs) return;
    this.#laterMs = wakeMs;
    this.#sweepAt = Math.min(this.#sweepAt, this.#microsOf(wakeMs - SWEEP_LEAD * SWEEP_MS()));
  }

  #endSweep(foundMs: number): void {
    const laterMs = Math.min(this.#laterMs, foundMs);
    this.#sweep = undefined;
    this.#sweepAt = Infinity;
    this.#laterMs = Infinity;
    this.#sweepBefore(laterMs);
  }
}
