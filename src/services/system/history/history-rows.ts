/**
 * Stores the history of an actor or a member in rows of its driver's log. From cluster version 8.
 *
 * The row with the number 0 is the _tail_: a `Head`, and the newest steps. A step rewrites only
 * that small row. The steps of a full tail become a _chunk_, which is a row with the next number
 * and never changes. The oldest chunk is deleted once the later ones reach a limit without it.
 *
 *     a step:   Unix time | length of the body | body, as `runtime/history/` encodes it
 */
import { ByteReader, ByteWriter } from '../../../../actors/codec/bytes.js';
import type { Address } from '../../../../actors/ports.js';
import { limit } from '../../../../machines/limits.js';
import { ROW, rowKey } from '../storage/link-rows.js';
import { NO_VALUE, type RowKey } from '../storage/rows.js';

/** A tail is full once its steps have this size. */
const CHUNK_BYTES = limit('history.chunkBytes', 512, [1, 128]);
const TAIL = 0;
const HEAD_BYTES = 40;
const STEP_HEADER_BYTES = 12;

export interface HistoryRows {
  get(key: RowKey): Uint8Array | undefined;
  /** Undefined deletes the row. */
  set(key: RowKey, value: Uint8Array | undefined): void;
}

export interface StoredStep {
  readonly number: number;
  readonly atMs: number;
  readonly body: Uint8Array;
}

interface Limits {
  readonly maxSteps: number;
  readonly maxBytes: number;
}

/** It has the limits of the last step, so that a reader needs no definition of the system. */
interface Head extends Limits {
  /** The number of the last step. The steps are numbered without gaps. */
  lastNumber: number;
  /** The chunks have the numbers from `firstChunk` up to, and without, `nextChunk`. */
  firstChunk: number;
  nextChunk: number;
  /** The totals of the chunks. */
  chunkSteps: number;
  chunkBytes: number;
}

const NO_STEPS = { lastNumber: 0, firstChunk: 1, nextChunk: 1, chunkSteps: 0, chunkBytes: 0 };

export function tailOf(rows: Pick<HistoryRows, 'get'>, name: Address): Uint8Array | undefined {
  return rows.get(keyOf(name, TAIL));
}

/** `tail` is the result of `tailOf`, or of the last call for this name. Returns the new tail. */
export function appendStep(
  rows: HistoryRows,
  name: Address,
  tail: Uint8Array | undefined,
  { atMs, body, maxSteps, maxBytes }: Omit<StoredStep, 'number'> & Limits,
): Uint8Array {
  const head = { ...(tail === undefined ? NO_STEPS : headIn(tail)), maxSteps, maxBytes };
  let steps = tail?.subarray(HEAD_BYTES) ?? NO_VALUE;
  if (steps.length >= CHUNK_BYTES()) {
    addChunk(rows, name, head, steps);
    steps = NO_VALUE;
  }
  const writer = new ByteWriter(HEAD_BYTES + steps.length + STEP_HEADER_BYTES + body.length);
  writer.number(head.lastNumber + 1).number(head.firstChunk);
  writer.number(head.nextChunk).u32(head.chunkSteps).u32(head.chunkBytes);
  const next = writer.u32(maxSteps).u32(maxBytes).raw(steps).number(atMs).bytes(body);
  const value = next.finishInPlace();
  rows.set(keyOf(name, TAIL), value);
  return value;
}

/** Returns at most `count` of the newest steps within the history's limits, oldest first. */
export function readSteps(
  rows: Pick<HistoryRows, 'get'>,
  name: Address,
  count: number,
): StoredStep[] {
  const tail = tailOf(rows, name);
  if (tail === undefined) return [];
  const { lastNumber, firstChunk, nextChunk, maxSteps, maxBytes } = headIn(tail);
  const found: StoredStep[] = [];
  let bytes = 0;
  for (let chunk = nextChunk; chunk >= firstChunk; chunk--) {
    const steps = chunk === nextChunk ? tail.subarray(HEAD_BYTES) : rows.get(keyOf(name, chunk));
    for (const step of stepsIn(steps).reverse()) {
      bytes += STEP_HEADER_BYTES + step.body.length;
      if (found.length >= Math.min(count, maxSteps) || bytes > maxBytes) return found.reverse();
      found.push({ ...step, number: lastNumber - found.length });
    }
  }
  return found.reverse();
}

export function deleteHistory(rows: HistoryRows, name: Address): void {
  const tail = tailOf(rows, name);
  if (tail === undefined) return;
  const { firstChunk, nextChunk } = headIn(tail);
  for (let chunk = firstChunk; chunk < nextChunk; chunk++) rows.set(keyOf(name, chunk), undefined);
  rows.set(keyOf(name, TAIL), undefined);
}

function addChunk(rows: HistoryRows, name: Address, head: Head, steps: Uint8Array): void {
  rows.set(keyOf(name, head.nextChunk++), steps);
  head.chunkSteps += stepsIn(steps).length;
  head.chunkBytes += steps.length;
  while (head.chunkSteps > head.maxSteps || head.chunkBytes > head.maxBytes) {
    const key = keyOf(name, head.firstChunk);
    const oldest = rows.get(key);
    // Only a server that was replaced can miss a chunk, and its write will not commit.
    if (oldest === undefined) return;
    const chunkSteps = head.chunkSteps - stepsIn(oldest).length;
    const chunkBytes = head.chunkBytes - oldest.length;
    if (chunkSteps < head.maxSteps && chunkBytes < head.maxBytes) return;
    rows.set(key, undefined);
    Object.assign(head, { firstChunk: head.firstChunk + 1, chunkSteps, chunkBytes });
  }
}

function headIn(tail: Uint8Array): Head {
  const reader = new ByteReader(tail);
  return {
    lastNumber: reader.number(),
    firstChunk: reader.number(),
    nextChunk: reader.number(),
    chunkSteps: reader.u32(),
    chunkBytes: reader.u32(),
    maxSteps: reader.u32(),
    maxBytes: reader.u32(),
  };
}

function stepsIn(bytes: Uint8Array = NO_VALUE): Omit<StoredStep, 'number'>[] {
  const steps: Omit<StoredStep, 'number'>[] = [];
  for (const reader = new ByteReader(bytes); !reader.isAtEnd;) {
    steps.push({ atMs: reader.number(), body: reader.bytes() });
  }
  return steps;
}

function keyOf(name: Address, number: number): RowKey {
  return rowKey(ROW.history, name, number);
}
