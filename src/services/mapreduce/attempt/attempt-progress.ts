/**
 * The progress of an attempt, in memory that its thread shares with the worker actor. The attempt
 * updates it with cheap plain stores, and the actor polls it. The memory outlives the thread, so
 * after a crash it identifies the record that caused the crash.
 */
import { closeSync, openSync } from 'node:fs';
import type { JobSpec, Progress, RecordId } from '../../../../machines/mapreduce/job-spec.js';
import { writeFully } from '../../../runtime/storage/files/full-transfers.js';
import type { FrequentKey } from '../sort/frequent-key.js';

/** Progress is polled ten times per task timeout, but the interval stays within these bounds. */
const REPORT_MILLIS_MAX = 100;
const REPORT_MILLIS_MIN = 5;

const BYTES = 0;
const RECORDS = 1;
const PAIRS = 2;
/** The number of the current input plus one, or 0 for none. */
const INPUT = 3;
const NO_INPUT = -1;
const OFFSET = 4;
/** 1 while a record is being processed. */
const HAS_RECORD = 5;
/** 1 once the attempt's thread is running. */
const HAS_BEGUN = 6;
/** The steps of sorting, merging and combining a map's output. */
const STEPS = 7;
/**
 * The cells that describe the current frequent key: the number of its values read so far (0 if
 * there is no such key), its length, and its UTF-16 code units.
 */
const KEY_VALUES = 8;
const KEY_LENGTH = 9;
const KEY = 10;
const KEY_UNITS_MAX = 48;
const LENGTH = KEY + KEY_UNITS_MAX;

/** Returns the interval at which progress is polled. */
export function reportMillis(job: JobSpec): number {
  const tenthMillis = job.taskTimeoutMicros / 10_000;
  return Math.max(REPORT_MILLIS_MIN, Math.min(REPORT_MILLIS_MAX, tenthMillis));
}

export function makeProgressBuffer(): SharedArrayBuffer {
  return new SharedArrayBuffer(LENGTH * Float64Array.BYTES_PER_ELEMENT);
}

/** The writing side, in the thread of the attempt. */
export class ProgressWriter {
  readonly #cells: Float64Array;
  /** A local copy of the cell, which saves a read from shared memory for every pair. */
  #pairs = 0;
  #file: number | undefined;

  constructor(buffer: SharedArrayBuffer) {
    this.#cells = new Float64Array(buffer);
    this.#cells[HAS_BEGUN] = 1;
  }

  /**
   * Also writes the current input, record or key to a file until `close()`, because shared memory
   * is lost when the process dies. The file needs no fsync, since it only has to survive a process
   * crash.
   */
  keepPositionIn(path: string): void {
    this.#file = openSync(path, 'w');
  }

  close(): void {
    if (this.#file !== undefined) closeSync(this.#file);
    this.#file = undefined;
  }

  addBytes(bytes: number): void {
    this.#cells[BYTES] = this.bytes + bytes;
  }

  addRecords(records: number): void {
    this.#cells[RECORDS] = this.records + records;
  }

  addPair(): void {
    this.#cells[PAIRS] = ++this.#pairs;
  }

  /** Reports work that neither reads input nor emits pairs. It restarts the task timeout. */
  addStep(): void {
    this.#cells[STEPS] = (this.#cells[STEPS] as number) + 1;
  }

  get pairs(): number {
    return this.#pairs;
  }

  get records(): number {
    return this.#cells[RECORDS] as number;
  }

  get bytes(): number {
    return this.#cells[BYTES] as number;
  }

  beginInput(input: number): void {
    this.#cells[INPUT] = input + 1;
    this.#cells[HAS_RECORD] = 0;
    this.#keepPosition();
  }

  beginRecord(offset: number): void {
    this.#cells[OFFSET] = offset;
    this.#cells[HAS_RECORD] = 1;
    this.#keepPosition();
  }

  /** Runs work that belongs to no single record. If it fails or stalls, no record is skipped. */
  withoutRecord(work: () => void): void {
    const hasRecord = this.#cells[HAS_RECORD] === 1;
    if (hasRecord) {
      this.#cells[HAS_RECORD] = 0;
      // The coordinator forgets the current record only when a counter advances.
      this.addStep();
      this.#keepPosition();
    }
    work();
    if (hasRecord) this.beginRecord(this.#cells[OFFSET] as number);
  }

  endInput(): void {
    this.beginInput(NO_INPUT);
  }

  beginFrequentKey({ key, values }: FrequentKey): void {
    const short = key.length > KEY_UNITS_MAX ? `${key.slice(0, KEY_UNITS_MAX - 1)}…` : key;
    for (let i = 0; i < short.length; i++) this.#cells[KEY + i] = short.charCodeAt(i);
    this.#cells[KEY_LENGTH] = short.length;
    this.#cells[KEY_VALUES] = values;
    this.#keepPosition();
  }

  endKey(): void {
    if (this.#cells[KEY_VALUES] === 0) return;
    this.#cells[KEY_VALUES] = 0;
    this.#keepPosition();
  }

  #keepPosition(): void {
    if (this.#file !== undefined) writeFully(this.#file, new Uint8Array(this.#cells.buffer), 0);
  }
}

/** The reading side, in the thread of the actor. */
export class ProgressReader {
  readonly #cells: Float64Array;

  constructor(buffer: SharedArrayBuffer) {
    this.#cells = new Float64Array(buffer);
  }

  /** The current input, if any, and its current record if the app is called once per record. */
  get position(): { readonly input: number | undefined; readonly record: RecordId | undefined } {
    const input = (this.#cells[INPUT] as number) - 1;
    if (input === NO_INPUT) return { input: undefined, record: undefined };
    if (this.#cells[HAS_RECORD] === 0) return { input, record: undefined };
    return { input, record: { input, offset: this.#cells[OFFSET] as number } };
  }

  get frequentKey(): FrequentKey | undefined {
    const values = this.#cells[KEY_VALUES] as number;
    if (values === 0) return undefined;
    const units = this.#cells.subarray(KEY, KEY + (this.#cells[KEY_LENGTH] as number));
    return { key: String.fromCharCode(...units), values };
  }

  get emittedPairs(): number {
    return this.#cells[PAIRS] as number;
  }

  read(): Progress {
    const { record } = this.position;
    return {
      bytes: this.#cells[BYTES] as number,
      records: this.#cells[RECORDS] as number,
      pairs: this.emittedPairs + (this.#cells[STEPS] as number),
      ...(record === undefined ? {} : { record }),
      ...(this.#cells[HAS_BEGUN] === 0 && { isStarting: true }),
    };
  }
}
