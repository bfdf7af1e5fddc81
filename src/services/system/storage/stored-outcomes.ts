/**
 * Stores the outcome of a promise whose step has failed. Each later start repeats that step, so the
 * promise, which may be a payment, does not run again. An invoke's last error is copied here too.
 */

import type { ClusterVersionSource } from '../../../../actors/cluster-version.js';
import { copyData } from '../../../../actors/copy-data.js';
import { encodeStructured } from '../../../runtime/structured/structured.js';
import { ConclaveError, messageOf } from '../../../runtime/support/errors.js';
import { primitiveFieldsOf } from '../../../runtime/support/primitive-fields.js';
import { LOSSLESS } from '../messaging/messages.js';
import {
  type ActorState,
  encodeRecord,
  type Invoke,
  type Outcome,
  readRecord,
  type StoredOutcome,
} from './records.js';

/** A record keeps this much of the reason why it lacks an outcome. */
const REASON_LENGTH_MAX = 500;

/** Each step writes the record again, so an invoke's last error keeps at most this much. */
const LAST_ERROR_BYTES_MAX = 16 * 1024;
const LAST_ERROR = { ...LOSSLESS, errorBytesMax: LAST_ERROR_BYTES_MAX / 4 };

/** Encodes `Invoke.lastError`. A value that is too large, or not data, keeps only its message. */
export function encodeError(error: unknown): Uint8Array {
  try {
    const bytes = encodeStructured(copyOfRejection(error), LAST_ERROR);
    if (bytes.length <= LAST_ERROR_BYTES_MAX) return bytes;
  } catch {
    // A report must not fail the step.
  }
  return encodeStructured(messageOf(error).slice(0, REASON_LENGTH_MAX), LAST_ERROR);
}

/** Call this before the step, which may change the outcome in place and then throw. */
export function copyOfOutcome(outcome: Outcome): StoredOutcome {
  try {
    return 'error' in outcome ? { error: copyOfRejection(outcome.error) } : copyData(outcome);
  } catch (error) {
    return unstorable(error);
  }
}

/**
 * Returns the record of the state with these outcomes, or undefined if even their absence does not
 * fit. The keys are positions in `state.invokes`, in the order in which the promises have settled.
 * A start repeats the steps in the order of the record's invokes.
 */
export function recordWithOutcomes(
  state: ActorState,
  outcomes: ReadonlyMap<number, StoredOutcome>,
  headerBytes: number,
  cluster: ClusterVersionSource | undefined,
): Uint8Array | undefined {
  const others = state.invokes.filter((_, at) => !outcomes.has(at));
  const settled: Invoke[] = [];
  const encodeWith = (invoke: Invoke): Uint8Array => {
    const later = [...outcomes.keys()].slice(settled.length + 1);
    const invokes = [...others, ...settled, invoke, ...later.map((at) => state.invokes[at])];
    const record = encodeRecord({ ...state, invokes: invokes as Invoke[] }, headerBytes, cluster);
    settled.push(invoke);
    return record;
  };
  let record: Uint8Array | undefined;
  try {
    for (const [at, outcome] of outcomes) {
      const invoke = state.invokes[at] as Invoke;
      try {
        record = encodeWith({ ...invoke, outcome });
      } catch (error) {
        record = encodeWith({ ...invoke, outcome: unstorable(error) });
      }
    }
  } catch {
    // The record is within a few bytes of its limit. The promise counts as interrupted by a crash.
  }
  return record;
}

/** The failure of each start that finds such an outcome, until the application retries. */
export function unstorableError(id: string, reason: string): ConclaveError {
  const problem = `the invoke '${id}' has run, but its outcome is lost`;
  return new ConclaveError('STEP_FAILED', `${problem}: ${reason}. A retry runs that invoke again`);
}

/** How to repair a member that has failed with this record. */
export function repairAdvice(record: Uint8Array | undefined, { isUnhandled = false }): string {
  const { id, outcome } = (record && readRecord(record).invokes.find((it) => it.outcome)) ?? {};
  if (outcome === undefined) return 'Fix the cause and call retry() on the member, or remove it';
  const invoke = `the invoke '${id}'`;
  const retry = 'call retry() on the member to run that invoke again';
  if ('unstorable' in outcome) {
    return `The outcome of ${invoke} is lost. Fix the cause, and ${retry}`;
  }
  if (isUnhandled) return `No onError handles the rejection of ${invoke}. Deploy one, or ${retry}`;
  const fix = `Deploy a fix for its ${'error' in outcome ? 'onError' : 'onDone'}`;
  return `The outcome of ${invoke} is stored, so that promise will not run again. ${fix}`;
}

/** An object that stands for an error may hold a request too, so it keeps as little as an error. */
export function copyOfRejection(error: unknown): unknown {
  if (Array.isArray(error)) return error.map(copyOfRejection);
  if (typeof error !== 'object' || error === null || error instanceof Error) return error;
  return Object.fromEntries(primitiveFieldsOf(error));
}

export function unstorable(error: unknown): StoredOutcome {
  return { unstorable: messageOf(error).slice(0, REASON_LENGTH_MAX) };
}
