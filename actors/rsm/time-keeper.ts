/**
 * Keeps a log's time for one replica: what leaders stamp on entries, and what queries and whatever
 * is due are judged by. A leader that cannot know how much time has passed, because nobody served
 * or because it has just come, first puts into the log what its machine's clock shows. So does one
 * whose machine's clock was set. What follows from that is decided where the entry is applied.
 */
import type { LoggerPort, Micros } from '../ports.js';
import { LogClock } from './log-clock.js';
import { AWAY_MICROS_MAX, afterReading, NO_TIME_YET, SET_MICROS } from './log-time.js';
import type { Replicated } from './replicated.js';
import { encodeClock } from './wire.js';

/** What the clocks of a machine show. */
export interface ClockReading {
  /** Unix time in microseconds when the actor's clock was 0, as far as the machine knows now. */
  readonly epochMicros: number;
  /** How long the machine has slept since: the actor's clock stood still. */
  readonly sleptMicros: Micros;
}

/** What the log's time may be taken from. */
export interface Reckoning {
  readonly reckonedMicros: number;
  /** What the log has come to. */
  readonly latestMicros: number;
  /** What the machine's clock shows. */
  readonly unixMicros: number;
}

export interface TimeKeeperOptions {
  readonly epochMicros: number;
  readonly awayMicrosMax?: number | undefined;
}

/** Not before the log's time. */
export function later({ reckonedMicros, latestMicros }: Reckoning): number {
  return Math.max(reckonedMicros, latestMicros);
}

export class TimeKeeper {
  readonly #replicated: Replicated;
  readonly #awayMicrosMax: number;
  readonly #timeOf: (reckoning: Reckoning) => number;
  readonly #clock = new LogClock();
  #reading: ClockReading;
  #turnMicros: Micros = 0;
  #heardMicros = 0;
  #leads = false;
  /** An entry that says the time is on its way into the log, or there and not applied. */
  #isUnderWay = false;
  /** Its index, once it is in the log. */
  #index = 0;
  /** When the machine's clock was read for it, by the own one; and the offset then. */
  #read: { readonly ownMicros: number; readonly offsetMicros: number } | undefined;

  /** `timeOf`: a seam for the simulator. */
  constructor(
    replicated: Replicated,
    { epochMicros, awayMicrosMax = AWAY_MICROS_MAX }: TimeKeeperOptions,
    timeOf: (reckoning: Reckoning) => number,
  ) {
    this.#replicated = replicated;
    this.#awayMicrosMax = awayMicrosMax;
    this.#timeOf = timeOf;
    this.#reading = { epochMicros, sleptMicros: 0 };
  }

  get isUnderWay(): boolean {
    return this.#isUnderWay;
  }

  /** How long the log has had no time. */
  get silentMicros(): number {
    return this.now() - this.#replicated.timeMicros;
  }

  beginTurn(now: Micros): void {
    this.#turnMicros = now;
  }

  readClock(reading: ClockReading): void {
    // From here on the other reading pulls.
    if (this.#clock.isSure) this.#clock.set(this.now(), this.#ownMicros);
    this.#reading = reading;
  }

  elected(): void {
    this.#leads = true;
  }

  resigned(): void {
    this.#leads = false;
    this.dropped();
  }

  /** The log's time now, by this replica's reckoning. */
  now(): number {
    if (this.#clock.isSure) return this.#at(this.#clock.at(this.#ownMicros, this.#shownMicros));
    const { timeMicros } = afterReading(this.#replicated, this.#unixMicros, this.#awayMicrosMax);
    return this.#at(timeMicros);
  }

  /** What is stamped on entries: never more than is sure. */
  stamp(): number {
    if (this.#clock.isSure) return this.now();
    return Math.max(NO_TIME_YET, this.#at(this.#replicated.timeMicros));
  }

  /** What must stand in the log before anything that is proposed now. */
  entry(): Uint8Array | undefined {
    if (this.#read !== undefined) return undefined;
    const { isSure } = this.#clock;
    if (isSure && !this.wasSet) return undefined;
    this.#read = { ownMicros: this.#ownMicros, offsetMicros: this.#replicated.offsetMicros };
    this.proposed();
    return encodeClock(this.#unixMicros, isSure ? 0 : this.#awayMicrosMax);
  }

  /** Whether somebody has set the machine's clock, and the log does not know. */
  get wasSet(): boolean {
    if (this.#read !== undefined) return false;
    // Also where it is not sure: by a clock that it cannot believe, no time would ever pass.
    return Math.abs(this.#shownMicros - this.now()) >= SET_MICROS;
  }

  /** An entry that says the time is about to be proposed. */
  proposed(): void {
    this.#isUnderWay = true;
    this.#index = Number.POSITIVE_INFINITY;
  }

  admitted(index: number): void {
    this.#index = index;
  }

  /** It did not come into the log, as far as this replica knows. */
  dropped(): void {
    this.#isUnderWay = false;
    this.#read = undefined;
  }

  /** Entries have been applied. */
  settle(logger: LoggerPort | undefined): void {
    const { timeMicros, lastApplied } = this.#replicated;
    if (timeMicros !== this.#heardMicros) this.#hear(timeMicros);
    if (!this.#isUnderWay || lastApplied < this.#index) return;
    const read = this.#read;
    this.dropped();
    if (read === undefined) return;
    if (!this.#clock.isSure) this.#clock.set(timeMicros, read.ownMicros);
    const setMicros = this.#replicated.offsetMicros - read.offsetMicros;
    if (setMicros !== 0) logger?.log('warn', textOfSet(setMicros));
  }

  /** A leader hears its own time, or that of an earlier one. */
  #hear(timeMicros: number): void {
    this.#heardMicros = timeMicros;
    const isOwn = this.#leads && this.#clock.isSure;
    // What the machine's clock confirms has not come late: its leader reckons so, if behind this
    // replica. To lead with the own reckoning later would end that leader's locks early.
    const isFresh = this.#clock.isSure && Math.abs(this.#shownMicros - timeMicros) < SET_MICROS;
    if (!isOwn && isFresh) this.#clock.set(timeMicros, this.#ownMicros);
    else if (!isOwn) this.#clock.hear(timeMicros, this.#ownMicros);
    else if (timeMicros > this.#clock.at(this.#ownMicros, this.#shownMicros)) {
      this.#clock.set(timeMicros, this.#ownMicros);
    }
  }

  get #ownMicros(): number {
    return this.#turnMicros + this.#reading.sleptMicros;
  }

  get #unixMicros(): number {
    return this.#turnMicros + this.#reading.epochMicros;
  }

  /** The log's time, if the machine's clock is right. */
  get #shownMicros(): number {
    return this.#unixMicros - this.#replicated.offsetMicros;
  }

  #at(reckonedMicros: number): number {
    const { timeMicros: latestMicros } = this.#replicated;
    return this.#timeOf({ reckonedMicros, latestMicros, unixMicros: this.#unixMicros });
  }
}

const UNITS = [
  ['days', 86_400_000_000],
  ['hours', 3_600_000_000],
  ['minutes', 60_000_000],
  ['seconds', 1_000_000],
] as const;

function textOfSet(byMicros: number): string {
  const much = Math.abs(byMicros);
  const [unit, micros] = UNITS.find(([, size]) => much >= 2 * size) ?? UNITS[3];
  const length = `${(much / micros).toFixed(1)} ${unit}`;
  const way = byMicros > 0 ? 'ahead' : 'back';
  return `the clock of this machine was set ${length} ${way}: times to live do not change by that`;
}
