/**
 * Skips the records on which `map` throws, without failing the attempt. A record's pairs and
 * counts are held back until `map` returns, so a skipped record adds nothing to the job's results.
 *
 * An app that has lost a connection throws on valid records too. Its attempt fails instead, so that
 * the task restarts in a new process.
 *
 * Skipped records are reported with the attempt's counters, so only those of the winning attempt
 * count.
 */
import {
  type JobSpec,
  RECORD_DEATHS_MAX,
  SKIPPED_EXAMPLES_MAX,
  type SkippedRecord,
  type SkippedRecords,
  type Split,
} from '../../../../machines/mapreduce/job-spec.js';
import { codeOf, messageOf } from '../../../runtime/support/errors.js';
import { ByteBlock } from '../sort/byte-block.js';
import type { MapOutput } from '../sort/map-output.js';

/**
 * The approximate memory for one record's pairs. Beyond it the pairs go to the output, and an
 * exception then fails the attempt as a crash does.
 */
const HELD_BYTES_MAX = 4 << 20;
const PAIR_OVERHEAD_BYTES = 128;
/** The coordinator stores every task's examples, so after this many tasks the lists get shorter. */
const FULLY_LISTED_TASKS = 100;
/** A longer error message is truncated, because it may quote the whole record. */
const MESSAGE_UNITS_MAX = 400;

export class RecordSkipper {
  /** The number of pairs that were emitted by probes, and by calls that then threw. */
  droppedPairs = 0;
  /** The caller sets this when `map` returns a promise. */
  isMapAsync = false;
  readonly #output: MapOutput;
  readonly #isBuiltin: boolean;
  readonly #examplesMax: number;
  readonly #examples: SkippedRecord[] = [];
  #count = 0;
  /** Each function adds one validated pair or count of the current record. */
  #held: (() => void)[] = [];
  /** The size of all pairs that the current call of `map` has emitted. Infinite if not held. */
  #emittedBytes = 0;
  /** The number of pairs that the current call and its probe have emitted, valid or not. */
  #emittedPairs = 0;
  /** Calls `map` on the last valid record again. Its pairs are dropped while `#isProbing`. */
  #probe: (() => Promise<void>) | undefined;
  #isProbing = false;

  constructor(output: MapOutput, job: JobSpec, taskIndex: number) {
    this.#isBuiltin = job.app.type === 'builtin';
    this.#output = output;
    const share = Math.min(1, FULLY_LISTED_TASKS / (taskIndex + 1));
    this.#examplesMax = Math.ceil(share * SKIPPED_EXAMPLES_MAX);
  }

  get skipped(): SkippedRecords | undefined {
    return this.#count === 0 ? undefined : { count: this.#count, examples: this.#examples };
  }

  /**
   * Maps or skips one record. A call that throws is repeated, so that a transient error does not
   * lose a valid record. `callMap` must remain usable after this method returns.
   */
  async map(split: Split, offset: number, callMap: () => Promise<void>): Promise<void> {
    for (let calls = 1; ; calls++) {
      this.#emittedBytes = 0;
      this.#emittedPairs = 0;
      try {
        await callMap();
        break;
      } catch (error) {
        if (this.#emittedBytes > HELD_BYTES_MAX) throw error;
        this.#held = [];
        // Probe before the last call. After it, an outage that had just ended would go unnoticed.
        if (calls === RECORD_DEATHS_MAX - 1 && !(await this.#isAppHealthy(error))) throw error;
        this.droppedPairs += this.#emittedPairs;
        if (calls < RECORD_DEATHS_MAX) continue;
        this.#skip(split, offset, error);
        return;
      }
    }
    this.#probe = callMap;
    this.#flush();
  }

  /**
   * Checks that `map` still accepts the last valid record. Before the first valid record, any error
   * that may come from I/O counts against the app.
   */
  async #isAppHealthy(error: unknown): Promise<boolean> {
    if (this.#isBuiltin) return true;
    if (this.#probe === undefined) return !this.isMapAsync && codeOf(error) === undefined;
    this.#isProbing = true;
    try {
      await this.#probe();
      return true;
    } catch {
      return false;
    } finally {
      this.#isProbing = false;
    }
  }

  emitText(key: unknown, value: unknown): void {
    this.#emittedPairs++;
    const keyText = this.#output.checkedKey(key);
    const checked = this.#output.checkedValue(keyText, value);
    const bytes = keyText.length + String(checked).length;
    this.hold(bytes, () => this.#output.addChecked(keyText, checked));
  }

  emitBytes(block: ByteBlock, start: number, end: number, count: number): void {
    if (this.#isBuiltin) {
      // Built-in apps reject invalid text before they emit, so holding their pairs gains nothing.
      this.#emittedBytes = Number.POSITIVE_INFINITY;
      this.#output.emitBytes(block, start, end, count);
      return;
    }
    this.#emittedPairs++;
    this.#output.checkKeyBytes(block, start, end);
    // Copy the key, because the app may change the bytes before it returns.
    const key = Buffer.from(block.bytes.subarray(start, end));
    this.hold(key.length, () => this.#output.emitBytes(new ByteBlock(key), 0, key.length, count));
  }

  /** Calls `add` if and when the pairs of the current call reach the output. */
  hold(bytes: number, add: () => void): void {
    if (this.#isProbing) return;
    this.#held.push(add);
    this.#emittedBytes += bytes + PAIR_OVERHEAD_BYTES;
    if (this.#emittedBytes > HELD_BYTES_MAX) this.#flush();
  }

  #flush(): void {
    for (const add of this.#held.splice(0)) add();
  }

  #skip({ input, file }: Split, offset: number, error: unknown): void {
    if (++this.#count > this.#examplesMax) return;
    const message = messageOf(error).slice(0, MESSAGE_UNITS_MAX).toWellFormed();
    this.#examples.push({ input, offset, file, message });
  }
}
