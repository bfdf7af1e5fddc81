/**
 * An actor's part of a backup (`backup.ts`). The actor captures its records, and holds back the
 * effects of its steps until all other actors have captured theirs. Its steps go on meanwhile.
 */
import { PendingBatch } from '../../../runtime/storage/log/pending-batches.js';
import type { ActorQueries, LogRecord } from '../host.js';

/** A batch ends at this size, so that neither its copy nor its sync holds up a thread for long. */
const BATCH_BYTES = 1024 * 1024;

/** `ping` only proves that the actor answers. `end` releases the actor, and drops its capture. */
export type BackupStep = 'ping' | 'capture' | 'release' | 'next' | 'end';

/** The records of one batch of a log, before `sealBatch`. */
export type RecordBatch = Pick<PendingBatch, 'bytes' | 'recordsBytes' | 'recordCount'>;

/** Returns a batch without records at the end. */
export function nextBatch(records: Iterator<LogRecord>): RecordBatch {
  const batch = new PendingBatch();
  while (batch.recordsBytes < BATCH_BYTES) {
    const { done, value: parts } = records.next();
    if (done) break;
    batch.append(
      parts,
      parts.reduce((sum, part) => sum + part.length, 0),
      0,
    );
  }
  const { bytes, recordsBytes, recordCount } = batch;
  return { bytes, recordsBytes, recordCount };
}

export class BackupCapture {
  #records: Iterator<LogRecord> | undefined;

  /** Answers `next` with a batch, unless an earlier incarnation has made the capture. */
  take(step: BackupStep, actor: ActorQueries): RecordBatch | undefined {
    if (step === 'capture' || step === 'end') this.#records?.return?.();
    if (step === 'capture') this.#records = actor.capture();
    else if (step === 'next') return this.#records && nextBatch(this.#records);
    else if (step !== 'ping') actor.release();
    if (step === 'end') this.#records = undefined;
    return undefined;
  }
}
