/**
 * Statistics of a run up to a position, as totals and as time series: messages, elections and
 * commits. Counting is incremental while the position moves forward.
 */
import type { MessageKind } from '../../../../actors/message-kinds.js';
import type { Micros } from '../../../../actors/ports.js';
import type { TraceEvent } from '../../../runtime/trace/record.js';
import type { Recording } from './recording.js';

/** The counts for one interval of `SLOT_MICROS`. */
interface Slot {
  readonly messages: number;
  readonly commits: number;
}

export interface Stats {
  readonly events: number;
  readonly sent: number;
  readonly delivered: number;
  readonly dropped: number;
  readonly sentBytes: number;
  /** Messages sent per kind, most frequent first. */
  readonly kinds: readonly (readonly [MessageKind, number])[];
  readonly elections: number;
  readonly commits: number;
  readonly violations: number;
  /** The number of events that threads dropped under load. */
  readonly missing: number;
  /** Median latency of the delivered messages. */
  readonly flightMedianMicros: Micros;
  /** The time series, starting at the earliest time that can be shown. */
  readonly slots: readonly Slot[];
}

export const SLOT_MICROS = 250_000;
/** The bucket width of the latency histogram, which covers one second. */
const BIN_MICROS = 100;
const BINS = 10_000;

interface Counts {
  readonly startAt: Micros;
  position: number;
  missing: number;
  marks: number;
  sent: number;
  delivered: number;
  dropped: number;
  sentBytes: number;
  readonly of: Record<'election' | 'commit' | 'violation', number>;
  readonly kinds: Map<MessageKind, number>;
  readonly times: Uint32Array;
  readonly sendTimes: Map<number, Micros>;
  readonly slots: { messages: number; commits: number }[];
}

export class StatsCounter {
  #recording: Recording | undefined;
  #counts = nothing(0);

  at(recording: Recording, position: number, startAt: Micros = 0): Stats {
    const isOther = recording !== this.#recording || startAt !== this.#counts.startAt;
    if (isOther || position < this.#counts.position) this.#counts = nothing(startAt);
    this.#recording = recording;
    const counts = this.#counts;
    for (; counts.position < position; counts.position++) {
      count(counts, recording.events[counts.position] as TraceEvent);
    }
    const { all } = recording.marks;
    for (let mark = all[counts.marks]; mark !== undefined && mark.position <= position; ) {
      const { entries = 1 } = mark;
      if (mark.kind in counts.of) counts.of[mark.kind as keyof Counts['of']] += entries;
      if (mark.kind === 'commit') slotAt(counts, mark.at).commits += entries;
      mark = all[++counts.marks];
    }
    const { of, kinds, times, sent, delivered, dropped, sentBytes, slots, missing } = counts;
    return {
      events: position,
      sent,
      delivered,
      dropped,
      sentBytes,
      kinds: [...kinds].sort(([, a], [, b]) => b - a),
      elections: of.election,
      commits: of.commit,
      violations: of.violation,
      missing,
      flightMedianMicros: medianOf(times, delivered),
      slots,
    };
  }
}

function nothing(startAt: Micros): Counts {
  return {
    startAt,
    missing: 0,
    position: 0,
    marks: 0,
    sent: 0,
    delivered: 0,
    dropped: 0,
    sentBytes: 0,
    of: { election: 0, commit: 0, violation: 0 },
    kinds: new Map(),
    times: new Uint32Array(BINS + 1),
    sendTimes: new Map(),
    slots: [],
  };
}

function count(counts: Counts, event: TraceEvent): void {
  if (event.type === 'send') {
    counts.sent++;
    counts.sentBytes += event.sizeBytes;
    counts.kinds.set(event.kind, (counts.kinds.get(event.kind) ?? 0) + 1);
    counts.sendTimes.set(event.message, event.at);
    slotAt(counts, event.at).messages++;
  } else if (event.type === 'deliver') {
    counts.delivered++;
    const took = event.at - (counts.sendTimes.get(event.message) ?? event.at);
    const bin = Math.min(BINS, Math.floor(took / BIN_MICROS));
    counts.times[bin] = (counts.times[bin] ?? 0) + 1;
  } else if (event.type === 'drop') counts.dropped++;
  else if (event.type === 'gap') counts.missing += event.events;
}

function slotAt({ slots, startAt }: Counts, at: Micros): { messages: number; commits: number } {
  const index = Math.max(0, Math.floor((at - startAt) / SLOT_MICROS));
  while (slots.length <= index) slots.push({ messages: 0, commits: 0 });
  return slots[index] as { messages: number; commits: number };
}

function medianOf(times: Uint32Array, total: number): Micros {
  let left = total / 2;
  const bin = times.findIndex((many) => {
    left -= many;
    return left < 0;
  });
  return bin < 0 ? 0 : bin * BIN_MICROS;
}
