/** The creation time, the update time and the recent steps of a stored instance. */
import { amount, list, type Schema, struct } from '../codec/schema.js';
import {
  HISTORY_BYTES_MAX,
  HISTORY_STEPS_MAX,
  PLAIN_COMMIT,
  type RequestOf,
  STEP,
  type StoredStep,
  TIME_FIELDS,
  type Times,
  type TRACKED_COMMIT,
  type TRACKED_LIST,
} from './protocol.js';

export interface History extends Times {
  /** The number of the last step. A commit that updates without recording also takes a number. */
  readonly lastNumber: number;
  readonly log: StepLog;
}

/**
 * A window on arrays that only grow. Successive versions of a row share the arrays, so a commit
 * appends without copying, and a snapshot in progress still sees its own window.
 */
interface StepLog {
  readonly bodies: string[];
  /** The number and the time of each step. */
  readonly stamps: number[];
  readonly start: number;
  readonly end: number;
  /** The size of the bodies in the window, and of those before it. */
  readonly bytes: number;
  readonly droppedBytes: number;
}

export type HistoryChange = RequestOf<typeof TRACKED_COMMIT>['history'];

export const NO_UPDATE: HistoryChange = PLAIN_COMMIT.history;
export const UNRECORDED_UPDATE: HistoryChange = { ...NO_UPDATE, isUpdate: true };

/** The approximate heap size of a history without its steps, and of a step without its body. */
const HISTORY_BYTES = 96;
const STEP_BYTES = 56;
/** The arrays are copied once the dropped steps exceed this share of the window. */
const DROPPED_SHARE_MAX = 0.25;
const NO_STEPS: StepLog = { bodies: [], stamps: [], start: 0, end: 0, bytes: 0, droppedBytes: 0 };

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
  let { bodies, stamps, start, bytes, droppedBytes } = log;
  if (log === NO_STEPS) [bodies, stamps] = [[], []];
  let number = lastNumber;
  for (const body of change.steps) {
    number++;
    // A step that can never fit must not evict the others.
    if (body.length > bytesMax) continue;
    bodies.push(body);
    stamps.push(number, nowMs);
    bytes += body.length;
  }
  while (bodies.length - start > stepsMax || bytes > bytesMax) {
    const { length } = bodies[start++] as string;
    bytes -= length;
    droppedBytes += length;
  }
  if (start > DROPPED_SHARE_MAX * stepsMax || droppedBytes > DROPPED_SHARE_MAX * bytes) {
    [bodies, stamps] = [bodies.slice(start), stamps.slice(2 * start)];
    [start, droppedBytes] = [0, 0];
  }
  return { bodies, stamps, start, end: bodies.length, bytes, droppedBytes };
}

/** The newest steps, oldest first. */
export function stepsOf({ log }: History, limit = Infinity): readonly StoredStep[] {
  const { bodies, stamps, start, end } = log;
  const steps: StoredStep[] = [];
  for (let at = Math.max(start, end - Math.floor(limit)); at < end; at++) {
    const body = bodies[at] as string;
    steps.push({ number: stamps[2 * at] as number, atMs: stamps[2 * at + 1] as number, body });
  }
  return steps;
}

export function bytesOfHistory(history: History | undefined): number {
  if (history === undefined) return 0;
  const { end, bytes, droppedBytes } = history.log;
  return HISTORY_BYTES + STEP_BYTES * end + bytes + droppedBytes;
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

const STORED = struct({ ...TIME_FIELDS, lastNumber: amount, steps: list(STEP) });

/** The history of a row in a snapshot. */
export const STORED_HISTORY: Schema<History | undefined> = {
  write: (writer, history) => {
    writer.u8(history === undefined ? 0 : 1);
    if (history !== undefined) STORED.write(writer, { ...history, steps: stepsOf(history) });
  },
  read: (reader) => {
    if (reader.u8() === 0) return undefined;
    const { createdMs, isCreationKnown, updatedMs, lastNumber, steps } = STORED.read(reader);
    return { createdMs, isCreationKnown, updatedMs, lastNumber, log: logOf(steps) };
  },
};

function logOf(steps: readonly StoredStep[]): StepLog {
  if (steps.length === 0) return NO_STEPS;
  const bodies = steps.map(({ body }) => body);
  const stamps = steps.flatMap(({ number, atMs }) => [number, atMs]);
  const bytes = bodies.reduce((sum, { length }) => sum + length, 0);
  return { bodies, stamps, start: 0, end: steps.length, bytes, droppedBytes: 0 };
}
