/** The errors that concern one instance. Each has the fields `machine` and `id`. */

import type { AnyMachineSnapshot } from 'xstate';
import { idOf, machineOf } from '../../../actors/durable/protocol.js';
import { SCARCE_RESOURCES } from '../../../actors/rsm/shortage.js';
import { ConclaveError, messageOf } from '../../runtime/support/errors.js';
import { shortageError } from '../../store/replicas/shortage.js';

const UNREAD_REASONS: Partial<Record<ConclaveError['code'], string>> = {
  TIMEOUT: 'the call timed out',
  INTERRUPTED: 'the call was aborted',
  CLOSED: 'the store was closed',
};

export function instanceError(
  key: string,
  ...error: ConstructorParameters<typeof ConclaveError>
): ConclaveError {
  return about(key, new ConclaveError(...error));
}

/** Adds the fields to an error that no other instance shares. */
export function about(key: string, error: ConclaveError): ConclaveError {
  return Object.assign(error, { machine: machineOf(key), id: idOf(key) });
}

export function closedError(): ConclaveError {
  return new ConclaveError('CLOSED', 'the store was closed; the call had no effect');
}

export function notFound(key: string, advice = 'create it first'): ConclaveError {
  return instanceError(key, 'NOT_FOUND', `the instance ${key} does not exist; ${advice}`);
}

export function loadFailure(key: string, cause: unknown): ConclaveError {
  if (cause instanceof ConclaveError) return about(key, cause);
  return instanceError(key, 'INCOMPATIBLE', `cannot load ${key}: ${messageOf(cause)}`, { cause });
}

export function unhandledFailure(key: string, snapshot: AnyMachineSnapshot): ConclaveError {
  const cause = snapshot.error;
  const where = inState(snapshot);
  const problem = `${key} has failed ${where}, because an actor threw: ${messageOf(cause)}`;
  const advice =
    "add an 'onError' transition to the actor's 'invoke' if such errors are final, " +
    'or call retry() to run it again with the same idempotency key';
  return instanceError(key, 'INSTANCE_FAILED', `${problem}; ${advice}`, { cause });
}

export function sendRefused(
  key: string,
  what: string,
  { error }: AnyMachineSnapshot,
): ConclaveError {
  const problem = `${key} cannot handle ${what}, because it has failed: ${messageOf(error)}`;
  const message = `${problem}; call retry(), and then send the event again`;
  return instanceError(key, 'INSTANCE_FAILED', message, { cause: error });
}

export function keyReused(key: string, idempotencyKey: string, type: string): ConclaveError {
  const problem =
    `${key} has refused the event '${type}', because the idempotency key ` +
    `${JSON.stringify(idempotencyKey)} was used for an event with another type or other data`;
  const advice = 'give each event its own key, and repeat an event without any change';
  return instanceError(key, 'USAGE', `${problem}; ${advice}`);
}

/** An instance cannot continue without its creation or its migration, so neither is skippable. */
export function suspended(key: string, reason: string, isSkippable = true): ConclaveError {
  const other = isSkippable ? 'skip()' : 'delete()';
  const message = `${key} is suspended until you call retry() or ${other}: ${reason}`;
  return instanceError(key, 'SUSPENDED', message);
}

export function skipRefused(key: string): ConclaveError {
  const message =
    `${key} holds the result of a promise that succeeded, and skip() would turn it ` +
    'into an error; fix the step and call retry(), or pass { force: true } (--force)';
  return instanceError(key, 'REFUSED', message);
}

export function backingOff(key: string, reason: string): ConclaveError {
  const message = `${key} accepts no events until an earlier step succeeds: ${reason}`;
  return instanceError(key, 'STEP_FAILED', message);
}

/** The answer to calls while the message that should create the instance is failing. */
export function creatorFailed(
  key: string,
  reason: string,
  status: 'retrying' | 'suspended',
): ConclaveError {
  const create = 'create it with a valid input';
  if (status === 'suspended') {
    const message = `${key} is suspended until you call retry() or skip(), or ${create}`;
    return instanceError(key, 'SUSPENDED', `${message}: ${reason}`);
  }
  const advice = `${create}, or call skip() to drop that message`;
  const message = `a message has failed to create ${key}, and is being retried; ${advice}`;
  return instanceError(key, 'STEP_FAILED', `${message}: ${reason}`);
}

/** Without this prefix, the error of a failed `retry()` would read like a refusal to retry. */
export function retryFailure(
  key: string,
  { code, message, cause }: Pick<ConclaveError, 'code' | 'message' | 'cause'>,
): ConclaveError {
  const options = cause === undefined ? {} : { cause };
  return instanceError(key, code, `the retry ran and failed; ${message}`, options);
}

/** Corrects the error of the read that follows a committed command. */
export function failedReadBack(key: string, command: string, error: ConclaveError): ConclaveError {
  const { code, cause } = error;
  const reason = UNREAD_REASONS[code];
  if (reason === undefined) return error;
  const problem = `${command}() of ${key} has taken effect, but then ${reason}`;
  const options = cause === undefined ? {} : { cause };
  return instanceError(key, code, `${problem}; read the instance to see its state`, options);
}

export function eventDropped(key: string, event: string, blocker: ConclaveError): ConclaveError {
  const problem = `${event} was dropped, because it is not storable or too many events are waiting`;
  return instanceError(key, blocker.code, `${problem}; ${blocker.message}`);
}

/** The error for a commit's reply with the status `full`. */
export function commitRefused(key: string, reply: { readonly version: number }): ConclaveError {
  const resource = SCARCE_RESOURCES[reply.version - 1];
  return resource === undefined ? outboxFull(key) : shortageError(resource, 'delete instances');
}

function outboxFull(key: string): ConclaveError {
  const problem = `too many messages or events for actors are undelivered, so ${key} is unchanged`;
  const advice = 'retry later, and check that their recipients have a worker process';
  return instanceError(key, 'LIMIT', `${problem}; ${advice}`);
}

export function lockLost(key: string, cause?: ConclaveError): ConclaveError {
  const problem = `this process lost contact with the store while it ran the actions of ${key}`;
  const message =
    `${problem}, or they took longer than leaseMs; ` +
    'the event may have taken effect, or may still';
  return instanceError(
    key,
    cause?.code === 'CLOSED' ? 'CLOSED' : 'TIMEOUT',
    message,
    cause && { cause },
  );
}

/** Only a shard at cluster version 6 drops a message. */
export function messageDropped(key: string): ConclaveError {
  const problem = `a message to ${key} was dropped, because the instance does not exist`;
  const message = `${problem}; upgrade all servers, so that such a message waits`;
  return instanceError(key, 'NOT_FOUND', message);
}

const HANDLER_CHANGES = {
  removed: 'whose handler was removed or rolled back',
  guard: 'whose guards have changed since it was sent, and now reject it',
  overridden: 'whose handler is now overridden by an empty transition',
  /** A record does not store why an event was set aside. */
  unknown: 'whose handler or guard has changed since it was sent',
};
export type HandlerChange = keyof typeof HANDLER_CHANGES;

const SET_ASIDE_ADVICE =
  'deploy a machine that handles it and call retry() to deliver it, or call skip() to drop it';

export function eventWithoutHandler(
  key: string,
  type: string,
  change: HandlerChange,
): ConclaveError {
  const problem = `${key} has the event '${type}', ${HANDLER_CHANGES[change]}`;
  const advice = 'deploy a machine that handles it, or call skip() to drop it';
  return instanceError(key, 'INCOMPATIBLE', `${problem}; ${advice}`);
}

export function messageWouldBlock(
  key: string,
  sender: string,
  type: string,
  change: HandlerChange,
  futureState?: string,
): ConclaveError {
  const verdict = futureState ? `may be blocked in the state '${futureState}'` : 'would be blocked';
  const problem = `${key} ${verdict} by the delayed message '${type}' from ${sender}`;
  const advice =
    'keep its handler, add a last transition with an action and no guard, ' +
    'or call skip() when it arrives';
  return instanceError(key, 'INCOMPATIBLE', `${problem}, ${HANDLER_CHANGES[change]}; ${advice}`);
}

/** Whether a stored error is an `eventWithoutHandler`, in the words of any release. */
export function lacksHandler(message: string): boolean {
  const causes = [...Object.values(HANDLER_CHANGES), 'only handler was rolled back'];
  return causes.some((it) => message.includes(it));
}

export function eventSetAside(
  key: string,
  type: string,
  change: HandlerChange = 'unknown',
): ConclaveError {
  const problem = `${key} has set aside the delayed event '${type}', ${HANDLER_CHANGES[change]}`;
  return instanceError(key, 'INCOMPATIBLE', `${problem}; ${SET_ASIDE_ADVICE}`);
}

export function deliveryRefused(key: string, type: string): ConclaveError {
  const problem = `${key} keeps the event '${type}' aside, because its state does not handle it`;
  return instanceError(key, 'REFUSED', `${problem}; ${SET_ASIDE_ADVICE}`);
}

export function eventLost(key: string, advice: string): ConclaveError {
  const problem = `${key} cannot restore a waiting event that is too large or not storable`;
  return instanceError(key, 'NOT_FOUND', `${problem}; ${advice}`);
}

/** An expired lock does not show whether its holder is still alive. */
export function interruption(what: string): string {
  const reason = 'its process crashed, stalled or lost contact with the store for leaseMs';
  return `the step of ${what} was interrupted, and its plain actions may have run (${reason})`;
}

export function callUndone(key: string, what = 'the call with this key'): ConclaveError {
  const cause = new ConclaveError('INTERRUPTED', interruption(what));
  const advice = 'to run them again, repeat the call with a new idempotency key';
  const message = `a call to ${key} was undone: ${cause.message}; ${advice}, or set repeatActions`;
  return instanceError(key, 'STEP_FAILED', message, { cause });
}

export function eventIgnored(
  key: string,
  what: string,
  snapshot: AnyMachineSnapshot,
): ConclaveError {
  const ending = snapshot.status === 'error' ? 'failed; call retry() first' : 'finished';
  const where = snapshot.status === 'active' ? inState(snapshot) : `because it has ${ending}`;
  return instanceError(key, 'EVENT_IGNORED', `${key} takes no transition for ${what} ${where}`);
}

function inState({ value }: AnyMachineSnapshot): string {
  return `in state ${typeof value === 'string' ? `'${value}'` : JSON.stringify(value)}`;
}
