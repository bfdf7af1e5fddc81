/**
 * Decides the time that a leader stamps on its entries. The rule: between any two entries, log time
 * advances by no more than the real time that passed. A TTL can therefore end late, but not early.
 *
 * A new leader first applies every earlier entry. It then continues from the last one, by the
 * larger of two lower bounds on the time that has passed since that entry was stamped:
 *
 * - The monotonic clock, counted from the moment at which this replica applied the entry.
 * - The wall clock, if a majority of servers agree on it, minus the lag that the log has recorded.
 *   This bound covers downtime.
 *
 * From then on the leader follows its monotonic clock, and keeps the recorded lag up to date.
 */
import type { LoggerPort, Micros } from '../ports.js';
import { AWAY_MICROS_MAX, NO_TIME_YET, SET_MICROS, type WallRelation } from './log-time.js';
import type { Replicated } from './replicated.js';
import { encodeWallRelation } from './wire.js';

/** The wall clock as a replica sees it. */
export interface ClockReading {
  /** Unix time in microseconds when the actor's monotonic clock was 0. */
  readonly epochMicros: number;
  /**
   * The maximum error of `epochMicros`, or Infinity if no majority of the servers' clocks agree.
   */
  readonly errorMicros: number;
}

export interface TimeKeeperOptions {
  /** The wall clock until the first reading. */
  readonly epochMicros: number;
  readonly awayMicrosMax?: number | undefined;
}

/** Log time runs faster or slower by at most this fraction to converge on the wall clock. */
const SLEW = 1 / 2000;
/**
 * The leader adds this margin to the lag that it records, so that clock jitter does not cause new
 * log entries.
 */
const LAG_HEADROOM_MICROS = 5_000;
/**
 * If the recorded lag exceeds the measured lag by more than this, the leader lowers it with the
 * next write.
 */
const LAG_EXCESS_MICROS = 50_000;

/**
 * `elected`: earlier entries are still being applied. `ready`: the leader knows the log's time and
 * has stamped nothing yet. `stamping`: only the monotonic clock advances the time from here on.
 */
type Phase = 'following' | 'elected' | 'ready' | 'stamping';

export class TimeKeeper {
  readonly #replicated: Replicated;
  readonly #awayMicrosMax: number;
  #phase: Phase = 'following';
  #turnMicros: Micros = 0;
  #reading: ClockReading;
  /**
   * The lowest upper bound on `epochMicros` since the last call of `#forgetSteps`. Comparing
   * consecutive readings is not enough: their ranges overlap if the servers step one at a time.
   */
  #epochMicrosMax = Number.POSITIVE_INFINITY;
  /**
   * True if the wall clock jumped forward and the log may not have recorded the jump yet. The jump
   * must not count as downtime.
   */
  #wasStepped = false;
  /** `#turnMicros` when the latest entry was applied. */
  #appliedAtMicros = 0;
  /** On a leader, log time is `#turnMicros + #baseMicros + #slewMicros`. */
  #baseMicros = 0;
  #slewMicros = 0;
  /**
   * On a leader, the `WallRelation` that will be in effect once its proposed entries are applied.
   */
  #relation: WallRelation = { offsetMicros: 0, lagMicros: 0 };
  /** The log may lack `#relation`, so the next write must carry it. */
  #isUnrecorded = false;
  /**
   * The index of this leader's latest time entry, while that entry is not yet applied. Infinity if
   * the entry is proposed but has no index yet.
   */
  #pendingIndex: number | undefined;

  constructor(
    replicated: Replicated,
    { epochMicros, awayMicrosMax = AWAY_MICROS_MAX }: TimeKeeperOptions,
  ) {
    this.#replicated = replicated;
    this.#awayMicrosMax = awayMicrosMax;
    this.#reading = { epochMicros, errorMicros: 0 };
  }

  /** Whether this replica leads and has applied all entries of earlier leaders. */
  get canStamp(): boolean {
    return this.#phase === 'ready' || this.#phase === 'stamping';
  }

  /** Whether an entry that only carries the time has been proposed and not yet applied. */
  get isPending(): boolean {
    return this.#pendingIndex !== undefined;
  }

  /** How far the last applied entry is behind `now()`. */
  get silentMicros(): number {
    return this.now() - this.#replicated.timeMicros;
  }

  /** Whether the wall clock and the log's Unix time differ by too much to slew. */
  get wasSet(): boolean {
    return this.canStamp && this.#isAgreed() && Math.abs(this.#lagMicros()) >= SET_MICROS;
  }

  /**
   * Whether the recorded lag is too small or is infinite. A later leader would then overestimate
   * downtime, or be unable to count it.
   */
  get hasStaleLag(): boolean {
    if (!this.canStamp || !this.#isAgreed()) return false;
    const recorded = this.#relation.lagMicros;
    return !Number.isFinite(recorded) || this.#lagMicros() + this.#reading.errorMicros > recorded;
  }

  /**
   * The current log time. Unless this replica is a leader that `canStamp`, this is the time of the
   * last applied entry.
   */
  now(): number {
    const timeMicros = Math.max(NO_TIME_YET, this.#replicated.timeMicros);
    if (!this.canStamp) return timeMicros;
    return Math.max(timeMicros, this.#turnMicros + this.#baseMicros + Math.floor(this.#slewMicros));
  }

  /** Call before anything is applied or stamped in a turn. */
  beginTurn(now: Micros, reading: ClockReading = this.#reading): void {
    const slewMax = (now - this.#turnMicros) * SLEW;
    this.#turnMicros = now;
    if (reading !== this.#reading) this.#read(reading);
    if (this.#phase === 'ready') this.#countDowntime();
    if (!this.canStamp || !this.#isAgreed()) return;
    const lagMicros = this.#lagMicros();
    if (Math.abs(lagMicros) >= SET_MICROS) return;
    this.#slewMicros += Math.min(slewMax, Math.max(-slewMax, lagMicros));
  }

  /** An entry with a stamp has been applied, or a snapshot has been restored. */
  applied(): void {
    this.#appliedAtMicros = this.#turnMicros;
  }

  elected(): void {
    this.#phase = 'elected';
  }

  /** The first entry of this leader's term has been applied, and so have all earlier ones. */
  caughtUp(): void {
    if (this.#phase !== 'elected') return;
    const { timeMicros, offsetMicros, lagMicros } = this.#replicated;
    this.#phase = 'ready';
    this.#relation = { offsetMicros, lagMicros: lagMicros ?? 0 };
    this.#isUnrecorded = lagMicros === undefined;
    this.#baseMicros = timeMicros - this.#appliedAtMicros;
    this.#slewMicros = 0;
    this.#countDowntime();
  }

  resigned(): void {
    this.#phase = 'following';
    this.#pendingIndex = undefined;
  }

  /**
   * Call this before proposing entries, if `canStamp` is true. If the relation between log time and
   * the wall clock has changed, returns an entry that records the change. The caller must propose
   * that entry first.
   */
  prepare(logger: LoggerPort): Uint8Array | undefined {
    const lagMicros = this.#lagMicros();
    if (this.#phase === 'ready' && !this.#isAgreed() && lagMicros >= SET_MICROS) {
      logger.log('warn', textOfUncounted(lagMicros));
    }
    this.#phase = 'stamping';
    // The offset is in whole milliseconds, because Redis expiry times are in milliseconds.
    const shiftMicros = this.wasSet ? 1000 * Math.round(lagMicros / 1000) : 0;
    if (shiftMicros !== 0) logger.log('warn', textOfSet(shiftMicros));
    const needed = lagMicros - shiftMicros + this.#reading.errorMicros;
    const recorded = this.#relation.lagMicros;
    const isClose = needed <= recorded && recorded <= needed + LAG_EXCESS_MICROS;
    if (isClose && shiftMicros === 0 && !this.#isUnrecorded) {
      // A pending entry may still be lost, and this replica may then lead again.
      if (!this.isPending) this.#forgetSteps();
      return undefined;
    }
    this.#relation = {
      offsetMicros: this.#relation.offsetMicros + shiftMicros,
      lagMicros: needed + LAG_HEADROOM_MICROS,
    };
    this.#isUnrecorded = false;
    this.proposed();
    return encodeWallRelation(this.#relation);
  }

  /** A time entry is about to be proposed. */
  proposed(): void {
    this.#pendingIndex = Number.POSITIVE_INFINITY;
  }

  admitted(index: number): void {
    this.#pendingIndex = index;
  }

  /** Raft has refused a time entry. */
  dropped(): void {
    this.#pendingIndex = undefined;
    this.#isUnrecorded = true;
  }

  /** All committed entries have been applied. */
  settle(): void {
    if (this.#replicated.lastApplied >= (this.#pendingIndex ?? 0)) this.#pendingIndex = undefined;
  }

  /** The committed log accounts for the current reading of the wall clock. */
  #forgetSteps(): void {
    const { epochMicros, errorMicros } = this.#reading;
    this.#wasStepped = false;
    if (this.#isAgreed()) this.#epochMicrosMax = epochMicros + errorMicros;
  }

  #read(reading: ClockReading): void {
    this.#reading = reading;
    const { epochMicros, errorMicros } = reading;
    if (epochMicros - errorMicros > this.#epochMicrosMax) this.#wasStepped = true;
    this.#epochMicrosMax = Math.min(this.#epochMicrosMax, epochMicros + errorMicros);
  }

  /**
   * Advances log time by the minimum downtime that the wall clock implies. A new log starts at the
   * current Unix time.
   */
  #countDowntime(): void {
    if (this.#replicated.timeMicros <= NO_TIME_YET) {
      this.#baseMicros = this.#reading.epochMicros;
      return;
    }
    if (this.#wasStepped) return;
    const downtime = this.#lagMicros() - this.#relation.lagMicros - this.#reading.errorMicros;
    if (downtime > 0 && downtime <= this.#awayMicrosMax) this.#baseMicros += Math.floor(downtime);
  }

  #isAgreed(): boolean {
    return Number.isFinite(this.#reading.errorMicros);
  }

  /** How far the log's Unix time is behind the wall clock. */
  #lagMicros(): number {
    return this.#turnMicros + this.#reading.epochMicros - this.#relation.offsetMicros - this.now();
  }
}

const UNITS = [
  ['days', 86_400_000_000],
  ['hours', 3_600_000_000],
  ['minutes', 60_000_000],
  ['seconds', 1_000_000],
] as const;

function textOfDuration(micros: number): string {
  const [unit, size] = UNITS.find(([, it]) => micros >= 2 * it) ?? UNITS[3];
  return `${(micros / size).toFixed(1)} ${unit}`;
}

function textOfSet(byMicros: number): string {
  const way = byMicros > 0 ? 'ahead, or the store could not measure that much time' : 'back';
  const what = `the clock of this machine was set ${textOfDuration(Math.abs(byMicros))} ${way}`;
  return `${what}: keys and locks keep their remaining time`;
}

function textOfUncounted(micros: number): string {
  return (
    `no majority of the servers' clocks agree, so up to ${textOfDuration(micros)} of downtime ` +
    'is not counted and keys and locks may expire late: start all servers and check their clocks'
  );
}
