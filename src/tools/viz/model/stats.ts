/**
 * Statistics of a run up to a position, as totals and as time series: messages, elections and
 * commits. Counting is incremental while the position moves forward.
 */
import type { Micros } from '../../../../actors/ports.js';
import type { TraceEvent } from '../../../runtime/trace/record.js';
import type { Mark } from './marks.js';
import { textOf } from './message-text.js';
import type { Recording } from './recording.js';

/** The counts for one interval of `SLOT_MICROS`. */
interface Slot {
  messages: number;
  commits: number;
}

export const SLOT_MICROS = 250_000;
/** The bucket width of the latency histogram, which covers one second. */
const BIN_MICROS = 100;
const BINS = 10_000;

export class Stats {
  events = 0;
  sent = 0;
  delivered = 0;
  dropped = 0;
  sentBytes = 0;
  elections = 0;
  commits = 0;
  violations = 0;
  /** The number of events that threads dropped under load. */
  missing = 0;
  /** The number of messages sent per kind. */
  readonly kinds = new Map<string, number>();
  /** The time series, which starts at `startAt`. */
  readonly slots: Slot[] = [];
  readonly latencyBins = new Uint32Array(BINS + 1);
  readonly #recording: Recording;
  /** The earliest time that can be shown. */
  readonly startAt: Micros;
  readonly #sendTimes = new Map<number, Micros>();
  #marksCounted = 0;
  /** The last event counted. An action in the past removes it from the recording. */
  #last: TraceEvent | undefined;

  constructor(recording: Recording, startAt: Micros = 0) {
    this.#recording = recording;
    this.startAt = startAt;
  }

  /** Median latency of the delivered messages. */
  get flightMedianMicros(): Micros {
    let left = this.delivered / 2;
    for (const [bin, count] of this.latencyBins.entries()) {
      left -= count;
      if (left < 0) return bin * BIN_MICROS;
    }
    return 0;
  }

  /** Counts up to the position. Returns a new object if the counting has to start over. */
  at(recording: Recording, position: number, startAt: Micros = 0): Stats {
    const isSameRun =
      recording === this.#recording && recording.events[this.events - 1] === this.#last;
    if (!isSameRun || startAt !== this.startAt || position < this.events) {
      return new Stats(recording, startAt).at(recording, position, startAt);
    }
    while (this.events < position) this.#countEvent(recording.events[this.events++] as TraceEvent);
    this.#last = recording.events[position - 1];
    const { all } = recording.marks;
    while ((all[this.#marksCounted]?.position ?? Infinity) <= position) {
      this.#countMark(all[this.#marksCounted++] as Mark);
    }
    return this;
  }

  #countEvent(event: TraceEvent): void {
    if (event.type === 'send') {
      this.sent++;
      this.sentBytes += event.sizeBytes;
      const flight = this.#recording?.flights.find(event.message, this.events);
      const kind = flight?.isOwn || flight?.eventType ? textOf(flight).title : event.kind;
      this.kinds.set(kind, (this.kinds.get(kind) ?? 0) + 1);
      this.#sendTimes.set(event.message, event.at);
      this.#slotAt(event.at).messages++;
    } else if (event.type === 'deliver') {
      this.delivered++;
      const took = event.at - (this.#sendTimes.get(event.message) ?? event.at);
      const bin = Math.min(BINS, Math.floor(took / BIN_MICROS));
      this.latencyBins[bin] = (this.latencyBins[bin] ?? 0) + 1;
    } else if (event.type === 'drop') this.dropped++;
    else if (event.type === 'gap') this.missing += event.events;
  }

  #countMark({ kind, at, entries = 1 }: Mark): void {
    if (kind === 'election') this.elections++;
    if (kind === 'violation') this.violations++;
    if (kind !== 'commit') return;
    this.commits += entries;
    this.#slotAt(at).commits += entries;
  }

  #slotAt(at: Micros): Slot {
    const index = Math.max(0, Math.floor((at - this.startAt) / SLOT_MICROS));
    while (this.slots.length <= index) this.slots.push({ messages: 0, commits: 0 });
    return this.slots[index] as Slot;
  }
}
