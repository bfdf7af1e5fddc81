/** The creation time, the update time and the recent steps of a stored instance. */
import { ByteReader } from '../codec/bytes.js';
import { amount, type Schema, struct, u32, view } from '../codec/schema.js';
import { HISTORY_BYTES_MAX, HISTORY_STEPS_MAX } from '../history-limits.js';
import {
  type HistoryChange,
  type RequestOf,
  STEP,
  type StoredStep,
  TIME_FIELDS,
  type Times,
  type TRACKED_LIST,
} from './protocol.js';

export interface History extends Times {
  /** The number of the last step. A commit that updates without recording also takes a number. */
  readonly lastNumber: number;
  readonly log: StepLog;
}

/**
 * A window on a buffer of encoded `STEP`s. Successive versions of a row share the buffer, and write
 * only after the window. A snapshot in progress therefore still sees its own steps.
 */
interface StepLog {
  readonly buffer: Uint8Array;
  /** A view of `buffer`. Creating a reader and a writer for each step would be slower. */
  readonly fields: DataView;
  readonly start: number;
  readonly end: number;
  readonly count: number;
}

/** The approximate heap size of a history, and of a log without its buffer's contents. */
const HISTORY_BYTES = 96;
const LOG_BYTES = 320;
/** The positions of the fields that follow the number in an encoded `STEP`. */
const TIME_AT = 8;
const LENGTH_AT = 16;
const BODY_AT = 20;
/** When a buffer is full, its window is copied to a new one of this many times the needed size. */
const GROWTH = 1.25;
const NO_STEPS: StepLog = logOf(new Uint8Array(0), 0, 0);

/** The history of a new instance, or of one whose last commit preceded cluster version 3. */
export function emptyHistory(atMs: number, isCreationKnown: boolean): History {
  return { createdMs: atMs, isCreationKnown, updatedMs: atMs, lastNumber: 0, log: NO_STEPS };
}

/** `before` must be the newest history of its instance. */
export function historyAfter(before: History, change: HistoryChange, nowMs: number): History {
  const { isUpdate, steps } = change;
  if (!isUpdate && steps.length === 0) return before;
  return {
    createdMs: before.createdMs,
    isCreationKnown: before.isCreationKnown,
    updatedMs: isUpdate ? nowMs : before.updatedMs,
    lastNumber: before.lastNumber + (steps.length || 1),
    log: steps.length === 0 ? before.log : logAfter(before, change, nowMs),
  };
}

function logAfter({ log, lastNumber }: History, change: HistoryChange, nowMs: number): StepLog {
  const stepsMax = Math.min(change.stepsMax, HISTORY_STEPS_MAX);
  const bytesMax = Math.min(change.bytesMax, HISTORY_BYTES_MAX);
  let { buffer, fields, start, end, count } = log;
  let number = lastNumber;
  for (const body of change.steps) {
    const bytes = BODY_AT + body.length;
    number++;
    // A step that can never fit must not evict the others.
    if (bytes > bytesMax || stepsMax === 0) continue;
    for (; count >= stepsMax || end - start + bytes > bytesMax; count--) {
      start += BODY_AT + fields.getUint32(start + LENGTH_AT, true);
    }
    if (end + bytes > buffer.length) {
      const capacity = Math.ceil(GROWTH * (end - start + bytes));
      ({ buffer, fields, start, end } = logOf(buffer.subarray(start, end), count, capacity));
    }
    fields.setFloat64(end, number, true);
    fields.setFloat64(end + TIME_AT, nowMs, true);
    fields.setUint32(end + LENGTH_AT, body.length, true);
    buffer.set(body, end + BODY_AT);
    end += bytes;
    count++;
  }
  return { buffer, fields, start, end, count };
}

/** Copies encoded steps to a new buffer. */
function logOf(steps: Uint8Array, count: number, capacity: number): StepLog {
  const buffer = new Uint8Array(capacity);
  buffer.set(steps);
  return { buffer, fields: new DataView(buffer.buffer), start: 0, end: steps.length, count };
}

/** The newest steps, oldest first. */
export function stepsOf({ log }: History, limit: number): readonly StoredStep[] {
  if (limit < 1) return [];
  const reader = new ByteReader(log.buffer.subarray(log.start));
  return Array.from({ length: log.count }, () => STEP.read(reader)).slice(-limit);
}

export function heapBytesOf(history: History | undefined): number {
  if (history === undefined) return 0;
  return history.log.count === 0 ? HISTORY_BYTES : HISTORY_BYTES + LOG_BYTES;
}

export function bufferBytesOf(history: History | undefined): number {
  return history?.log.buffer.length ?? 0;
}

/** An unknown creation time matches only if every time that is possible for it would match. */
export function matchesTimes(times: Times, filter: RequestOf<typeof TRACKED_LIST>): boolean {
  const { createdMs, isCreationKnown, updatedMs } = times;
  return (
    (isCreationKnown ? createdMs : 0) >= filter.createdSinceMs &&
    createdMs < filter.createdBeforeMs &&
    updatedMs >= filter.updatedSinceMs &&
    updatedMs < filter.updatedBeforeMs
  );
}

const STORED = struct({ ...TIME_FIELDS, lastNumber: amount, count: u32, steps: view });

/** The history of a row in a snapshot. */
export const STORED_HISTORY: Schema<History | undefined> = {
  write: (writer, history) => {
    writer.u8(history === undefined ? 0 : 1);
    if (history === undefined) return;
    const { createdMs, isCreationKnown, updatedMs, lastNumber, log } = history;
    const { buffer, start, end, count } = log;
    const steps = buffer.subarray(start, end);
    STORED.write(writer, { createdMs, isCreationKnown, updatedMs, lastNumber, count, steps });
  },
  read: (reader) => {
    if (reader.u8() === 0) return undefined;
    const { createdMs, isCreationKnown, updatedMs, lastNumber, count, steps } = STORED.read(reader);
    const log = count === 0 ? NO_STEPS : logOf(steps, count, steps.length);
    return { createdMs, isCreationKnown, updatedMs, lastNumber, log };
  },
};
