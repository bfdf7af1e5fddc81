/**
 * Fails a job whose app calls `emit` for an attempt that has already succeeded. The coordinator may
 * have accepted that attempt's incomplete result, so no retry can repair the job. The worker might
 * not run another attempt, so the app's thread reports the call directly to the job's client, in a
 * file of the job's directory.
 */
import { appendFileSync, existsSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import type { TaskKind } from '../../../../machines/mapreduce/job-spec.js';
import { ConclaveError } from '../../../runtime/support/errors.js';
import { withUserLine } from '../user-line.js';

const FILE = 'late-calls';

export function lateCallError(callee: 'emit' | 'count', caller: TaskKind): Error {
  return new Error(`${callee} was called after ${caller} had ended; await the code that calls it`);
}

export function reportLateCall(directory: string, { message, stack }: Error): void {
  appendFileSync(join(directory, FILE), `${withUserLine(message, stack)}\n`);
}

/** Throws `JOB_FAILED` with the first report, if there is one. */
export function throwIfCalledLate(directory: string): void {
  const path = join(directory, FILE);
  if (!existsSync(path)) return;
  // The file is empty until its first write, and stays empty if the disk is full.
  const [first] = readFileSync(path, 'utf8').split('\n', 1);
  const message = first || lateCallError('emit', 'map').message;
  throw new ConclaveError('JOB_FAILED', `${message}; no output was written`);
}
