/**
 * Lets a process without the machines make calls. It stores a command as a record of its own, which
 * is due at once. A worker claims that record, marks it as taken, makes the call, and stores the
 * outcome. The version check lets only one worker take a command, and none after its withdrawal.
 */
import { randomUUID } from 'node:crypto';
import type { AnyEventObject } from 'xstate';
import {
  COMMIT,
  idOf,
  keyOf,
  lacksState,
  machineOf,
  PLAIN_COMMIT,
  READ,
  shardOf,
  type View,
} from '../../../../actors/durable/protocol.js';
import { ConclaveError, messageOf } from '../../../runtime/support/errors.js';
import { performance, sleep } from '../../../runtime/support/timers.js';
import { COMMANDS } from '../definition.js';
import { type Backend, readerOf } from '../host/calls.js';
import type { Commit } from '../instance/commit.js';
import { instanceError, notFound } from '../instance-errors.js';
import { checkedKey } from '../options.js';
import type { ShardReader } from '../ports.js';
import { ERROR_CHARS_MAX, hasValidLock } from '../record/header.js';
import { decode, encode } from '../record/values.js';
import { DurableRef, type SendOptions, type SkipOptions } from './durable-ref.js';
import { isShown } from './stored-instances.js';

/** A connection to the shards, with the name under which it commits. */
export interface ShardWriter extends ShardReader {
  readonly host: string;
}

export type DelegatedCall =
  | { readonly type: 'send'; readonly event: AnyEventObject; readonly options: SendOptions }
  | { readonly type: 'retry' }
  | { readonly type: 'skip'; readonly options?: SkipOptions };

interface Command {
  readonly id: string;
  readonly call: DelegatedCall;
  /** No worker takes the command after this time, because its sender has given up. */
  readonly timeoutMs: number;
}

interface Outcome {
  readonly error?: Pick<ConclaveError, 'code' | 'message'>;
}

export interface Deadline {
  readonly timeoutMs: number;
  readonly signal: AbortSignal;
}

const TAKEN = 'taken';
const POLL_MS = 20;
/** The shard deletes a command this long after its timeout. */
const KEPT_MS = 60_000;

function read(store: ShardReader, key: string): Promise<View> {
  return store.ask(shardOf(key, store.shards), READ, { host: '', key });
}

/** Returns the new version, or 0 after a conflict. */
async function write(
  store: ShardWriter,
  fields: Pick<Commit, 'key' | 'expected' | 'record'> & Partial<Commit>,
): Promise<number> {
  const commit = { ...PLAIN_COMMIT, host: store.host, ...fields };
  return (await store.ask(shardOf(fields.key, store.shards), COMMIT, commit)).version;
}

/** Rejects with `NOT_FOUND`. */
export async function readInstance(store: ShardReader, key: string): Promise<View> {
  const view = await read(store, key);
  if (!isShown(store, view)) throw notFound(key, "check the machine's name and the id");
  return view;
}

/**
 * Needs no worker, so it also deletes the instances of a machine that no process has any more.
 * Only `force` drops the messages that wait for a missing instance.
 */
export async function deleteInstance(
  store: ShardWriter,
  key: string,
  deadline: Deadline,
  { force = false }: { readonly force?: boolean | undefined } = {},
): Promise<void> {
  let conflicts = 0;
  const isDeleted = await poll(deadline, async () => {
    const view = await readInstance(store, key);
    if (hasValidLock(view)) return false;
    if (!force && lacksState(view.record) && view.inbox.length > 0) {
      throw notFound(key, 'messages wait for it; create it, or add --force to drop them');
    }
    const commit = { key, expected: view.version, record: '', conflicts: conflicts++ };
    return (await write(store, commit)) > 0;
  });
  if (!isDeleted) throw givenUp(key, deadline, `${key} is busy, and was not deleted; try again`);
}

/**
 * Has a worker make the call, at most once. Resolves with the instance after the call, or with
 * undefined if it no longer exists. Rejects with the call's error.
 */
export async function delegate(
  store: ShardWriter,
  target: string,
  call: DelegatedCall,
  deadline: Deadline,
): Promise<View | undefined> {
  await readInstance(store, target);
  const key = keyOf(COMMANDS + machineOf(target), randomUUID());
  const record = encode({
    id: idOf(target),
    call,
    timeoutMs: deadline.timeoutMs,
  } satisfies Command);
  // The shard notifies the workers of work that is due within the lease.
  const expected = await write(store, {
    key,
    expected: 0,
    record,
    timerInMicros: 0,
    leaseMicros: 1,
  });
  const isDone = await poll(deadline, async () => {
    const view = await read(store, key).catch(() => undefined);
    if (view === undefined || [record, TAKEN, ''].includes(view.record)) return false;
    const { error } = decode(view.record) as Outcome;
    if (error === undefined) return true;
    throw instanceError(target, error.code, error.message);
  });
  if (isDone) return readAfter(store, target, call);
  const problem = (await write(store, { key, expected, record: '' }).catch(() => 0))
    ? `had no effect; check that a worker process runs the machine '${machineOf(target)}'`
    : 'has no known outcome; it may have taken effect, or may still';
  throw givenUp(target, deadline, `the ${call.type} for ${target} ${problem}`);
}

/** The error of this read must not suggest that the call has failed. */
async function readAfter(
  store: ShardReader,
  key: string,
  call: DelegatedCall,
): Promise<View | undefined> {
  const view = await read(store, key).catch((cause: ConclaveError) => {
    const problem = `the ${call.type} for ${key} succeeded, but its new state could not be read`;
    throw instanceError(key, cause.code, `${problem}: ${cause.message}`, { cause });
  });
  return isShown(store, view) ? view : undefined;
}

/** Executes a command that this host has claimed. */
export async function executeCommand(backend: Backend, view: View): Promise<void> {
  const store = { ...readerOf(backend, undefined), host: backend.host.name };
  const { id, call, timeoutMs } = commandOf(view.record);
  const finished = { key: view.key, isFinished: true, timerInMicros: 1000 * (timeoutMs + KEPT_MS) };
  const expected = await write(store, { ...finished, expected: view.version, record: TAKEN });
  if (expected === 0 || view.nowMicros >= view.committedMicros + 1000 * timeoutMs) return;
  let outcome: Outcome = {};
  try {
    const ref = new DurableRef(backend, checkedKey(machineOf(view.key).slice(COMMANDS.length), id));
    if (call.type === 'send') await ref.send(call.event, call.options);
    else await (call.type === 'skip' ? ref.skip(call.options) : ref.retry());
  } catch (error) {
    const code = error instanceof ConclaveError ? error.code : 'INTERNAL';
    outcome = { error: { code, message: messageOf(error).slice(0, ERROR_CHARS_MAX) } };
  }
  await write(store, { ...finished, expected, record: encode(outcome) });
}

/** Any client can store a record. A malformed one counts as a command that has timed out. */
function commandOf(record: string): Command {
  const malformed = { id: '', call: { type: 'retry' }, timeoutMs: 0 } as const;
  try {
    const command = decode(record) as Command;
    const isKnown = ['send', 'retry', 'skip'].includes(command.call.type);
    return isKnown && command.timeoutMs === command.timeoutMs >>> 0 ? command : malformed;
  } catch {
    return malformed;
  }
}

/** Returns false if the deadline passes before `attempt` succeeds. */
async function poll(
  { timeoutMs, signal }: Deadline,
  attempt: () => Promise<boolean>,
): Promise<boolean> {
  const endMs = performance.now() + timeoutMs;
  while (!(await attempt())) {
    if (signal.aborted || performance.now() >= endMs) return false;
    // Many polls can share the signal, and Node.js warns of more than ten listeners.
    await sleep(POLL_MS);
  }
  return true;
}

function givenUp(key: string, { signal }: Deadline, message: string): ConclaveError {
  return instanceError(key, signal.aborted ? 'INTERRUPTED' : 'TIMEOUT', message);
}
