/** The rules of a log's time, stated again: what a replica must reckon, stamp and tell the log. */
import type { LogTime } from '../../../../actors/rsm/log-time.js';
import type { ClockReading } from '../../../../actors/rsm/time-keeper.js';
import { MILLI, SECOND } from './drill.js';

export const EPOCH = 1_000_000_000 * SECOND;
export const AWAY_MAX = 100 * SECOND;

export function isNear(one: number, other: number): boolean {
  return Math.abs(one - other) < SECOND;
}

/** A clock that shows a little more is believed. One that is far off was set. */
export function afterClock(log: LogTime, unix: number, awayMax: number): LogTime {
  let { timeMicros, offsetMicros } = log;
  const shown = unix - offsetMicros;
  if (timeMicros <= 1) [timeMicros, offsetMicros] = [unix, 0];
  else if (timeMicros <= shown && shown <= timeMicros + awayMax) timeMicros = shown;
  else if (!isNear(shown, timeMicros)) {
    offsetMicros += MILLI * Math.round((shown - timeMicros) / MILLI);
  }
  return { timeMicros, offsetMicros };
}

export class TimeRules {
  readonly #log: LogTime & { readonly lastApplied: number };
  /** The actor's clock. */
  turn = 0;
  reading: ClockReading = { epochMicros: EPOCH, sleptMicros: 0 };
  leads = false;
  /** The entry with the time that is under way, and when a clock was read for it. */
  told: { index: number; read?: { own: number; offset: number } } | undefined;
  /** What it reckons from. */
  #mark = { log: 0, own: 0, isSure: false };
  #heard = 0;

  constructor(log: LogTime & { readonly lastApplied: number }) {
    this.#log = log;
  }

  get unix(): number {
    return this.turn + this.reading.epochMicros;
  }

  get shown(): number {
    return this.unix - this.#log.offsetMicros;
  }

  get #own(): number {
    return this.turn + this.reading.sleptMicros;
  }

  /** By its steady clock alone. */
  get steady(): number {
    return this.#mark.log + this.#own - this.#mark.own;
  }

  /** A clock that is near pulls, by a thousandth of the time that passes. */
  get #pulled(): number {
    const { steady, shown } = this;
    const pull = isNear(shown, steady) ? (this.#own - this.#mark.own) / 1000 : 0;
    return Math.floor(Math.min(steady + pull, Math.max(steady - pull, shown)));
  }

  get now(): number {
    if (this.#mark.isSure) return Math.max(this.#pulled, this.#log.timeMicros);
    return afterClock(this.#log, this.unix, AWAY_MAX).timeMicros;
  }

  get stamp(): number {
    return this.#mark.isSure ? this.now : Math.max(1, this.#log.timeMicros);
  }

  get wasSet(): boolean {
    return !this.told?.read && !isNear(this.shown, this.now);
  }

  /** Somebody sets the machine's clock, or the machine has slept. */
  setClock(byMicros: number, sleptMicros: number): ClockReading {
    if (this.#mark.isSure) this.#mark = { log: this.now, own: this.#own, isSure: true };
    this.reading = {
      epochMicros: this.reading.epochMicros + byMicros + sleptMicros,
      sleptMicros: this.reading.sleptMicros + sleptMicros,
    };
    return this.reading;
  }

  tellTime(): void {
    this.told = { ...this.told, index: Number.POSITIVE_INFINITY };
  }

  /** What it must say of its clock before it proposes anything. */
  tellClock(): readonly [unix: number, awayMax: number] | undefined {
    if (this.#mark.isSure ? !this.wasSet : this.told?.read) return undefined;
    const read = { own: this.#own, offset: this.#log.offsetMicros };
    this.told = { index: Number.POSITIVE_INFINITY, read };
    return [this.unix, this.#mark.isSure ? 0 : AWAY_MAX];
  }

  /** Entries have been applied. Returns by how much its own clock turns out to have been set. */
  applied(): number {
    const { timeMicros: log, offsetMicros, lastApplied } = this.#log;
    if (log !== this.#heard) this.#hear(log);
    this.#heard = log;
    if (this.told === undefined || lastApplied < this.told.index) return 0;
    const { read } = this.told;
    this.told = undefined;
    if (read && !this.#mark.isSure) this.#mark = { log, own: read.own, isSure: true };
    return read ? offsetMicros - read.offset : 0;
  }

  /** It is sure once the log has kept pace for ten seconds; then it passes over what comes late. */
  #hear(log: number): void {
    const own = this.#own;
    if (this.#mark.isSure) {
      const isTimely = isNear(this.shown, log) || log > this.steady - SECOND;
      if (this.leads ? log > this.#pulled : isTimely) this.#mark = { log, own, isSure: true };
    } else if (!isNear(log, this.steady)) this.#mark = { log, own, isSure: false };
    else if (own >= this.#mark.own + 10 * SECOND) this.#mark = { log, own, isSure: true };
  }
}
