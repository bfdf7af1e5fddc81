/**
 * The log records of a persistent actor. A record is a version byte and the whole state after a
 * step, so a restart needs only the last record.
 */
import type { AnyEventObject, AnyMachineSnapshot, AnyStateMachine } from 'xstate';
import { encodeInPool } from '../../../actors/codec/positional.js';
import type { Address, Micros } from '../../../actors/ports.js';
import { RECORD_BYTES_MAX } from '../../runtime/storage/log/actor-log.js';
import { decodeStructured, encodeStructured } from '../../runtime/structured/structured.js';
import { ConclaveError, messageOf, usage } from '../../runtime/support/errors.js';
import { nodesOf } from '../../runtime/xstate/internals.js';
import {
  historyOf,
  isSameState,
  leavesOf,
  orderOf,
  type SnapshotData,
  snapshotOf,
} from '../../runtime/xstate/snapshots.js';
import { LOSSLESS } from './messages.js';

const RECORD_VERSION = 1;
/** If a record would be too large, each error in it keeps only about this much. */
const SHORT_ERRORS = { ...LOSSLESS, errorBytesMax: 64 * 1024 };
const READ_ONLY = { isStrict: false, errorBytesMax: LOSSLESS.errorBytesMax };

/** A pending `after`, or a delayed `raise` or `sendTo`. */
export interface Timer {
  readonly event: AnyEventObject;
  readonly delayMicros: Micros;
  /** The id by which `cancel` finds the timer. */
  readonly id: string | undefined;
  /** The receiver of a `sendTo`, which may be the actor itself. */
  readonly to: Address | undefined;
  /** As in XState, only the latest timer with an id can be cancelled. */
  isCancellable: boolean;
  /** The id of the invoke that receives the event, instead of `to`. */
  readonly invoke?: string;
  /** With `keepDeadlines`, the Unix time at which the timer fires. Release 0.7.0 ignores it. */
  dueMs?: number;
}

/** An invoked promise, callback or observable that has not ended. */
export interface Invoke {
  readonly id: string;
  /** The name of the logic. XState generates one for inline logic. */
  readonly src: string;
  input: unknown;
}

export interface ActorState {
  readonly snapshot: AnyMachineSnapshot;
  readonly timers: readonly Timer[];
  readonly invokes: readonly Invoke[];
  /** For `expireAfterMs`, the Unix time of reaching a final state. Release 0.8.0 ignores it. */
  finishedMs?: number | undefined;
}

interface ActorRecord extends Omit<SnapshotData, 'children'>, Omit<ActorState, 'snapshot'> {
  readonly machine: string;
  readonly status: string;
  readonly output: unknown;
  /** See `declaredWork`. */
  readonly declared: string;
}

/**
 * Throws `USAGE` if the state is too large, or has a value that a restart would lose. The log
 * stores the record after a header of `headerBytes`.
 */
export function encodeRecord(state: ActorState, headerBytes = 0): Uint8Array {
  const problem = 'cannot store the state of a persistent actor';
  for (const options of [LOSSLESS, SHORT_ERRORS]) {
    let record: Uint8Array;
    try {
      record = withVersion(encodeStructured(recordOf(state), options, encodeInPool));
    } catch (error) {
      const rule = 'its context, output, delayed events and invoke inputs must be plain data';
      throw usage(`${problem}: ${messageOf(error)}; ${rule}`);
    }
    if (headerBytes + record.length <= RECORD_BYTES_MAX) return record;
  }
  const limit = `${RECORD_BYTES_MAX / 2 ** 20} MiB`;
  throw usage(`${problem}: it exceeds ${limit}; keep large data in files or in a store`);
}

/** Encodes a snapshot only for reading. The copy omits functions instead of refusing them. */
export function encodeSnapshot(snapshot: AnyMachineSnapshot, work?: ActorState): Uint8Array {
  const record = recordOf({ timers: [], invokes: [], ...work, snapshot });
  return withVersion(encodeStructured(record, READ_ONLY, encodeInPool));
}

/** Throws `DATA_VERSION` or `INCOMPATIBLE` if the machine cannot continue from the record. */
export function decodeRecord(bytes: Uint8Array, machine: AnyStateMachine): ActorState {
  if (bytes[0] !== RECORD_VERSION) {
    throw unloadable('DATA_VERSION', 'a later release or another kind of actor has written it');
  }
  const record = decodeStructured(bytes.subarray(1)) as ActorRecord;
  const snapshot = snapshotOf(machine, { ...record, children: {} });
  const problem = mismatchOf(record, machine, snapshot);
  if (problem !== undefined) throw unloadable('INCOMPATIBLE', problem);
  const { timers, invokes, output, finishedMs } = record;
  return {
    snapshot: Object.assign(snapshot as AnyMachineSnapshot, { output }),
    timers,
    invokes,
    finishedMs,
  };
}

/** Whether a log with this record belongs to a persistent actor, and not to a `defineActor`. */
export function isActorRecord(bytes: Uint8Array): boolean {
  try {
    return bytes[0] === RECORD_VERSION && 'declared' in Object(decodeStructured(bytes.subarray(1)));
  } catch {
    return false;
  }
}

function recordOf({ snapshot, timers, invokes, finishedMs }: ActorState): ActorRecord {
  const record: ActorRecord = {
    machine: snapshot.machine.id,
    status: snapshot.status,
    value: snapshot.value,
    context: snapshot.context,
    output: snapshot.output,
    history: historyOf(snapshot),
    order: orderOf(snapshot._nodes),
    declared: declaredWork(snapshot),
    timers,
    invokes,
  };
  if (finishedMs !== undefined) record.finishedMs = finishedMs;
  return record;
}

function withVersion(body: Uint8Array): Uint8Array {
  const bytes = new Uint8Array(1 + body.length);
  bytes[0] = RECORD_VERSION;
  bytes.set(body, 1);
  return bytes;
}

/**
 * Lists the delays and invokes of the active states, and the states that are final. These take
 * effect only when a state is entered, so after an edit, a restored actor could wait forever.
 */
function declaredWork({ _nodes: states }: AnyMachineSnapshot): string {
  const work = new Set<string>();
  for (const state of states) {
    for (const { delay } of state.after) work.add(`after ${delay} in ${state.id}`);
    for (const { id, src } of state.invoke) work.add(`invoke ${src} as ${id}`);
    if (state.type === 'final') work.add(`final ${state.id}`);
  }
  return [...work].sort().join(', ');
}

function mismatchOf(
  record: ActorRecord,
  machine: AnyStateMachine,
  snapshot: AnyMachineSnapshot | undefined,
): string | undefined {
  if (record.machine !== machine.id) {
    return `it belongs to the machine '${record.machine}', not to '${machine.id}'`;
  }
  const state = `the state '${leavesOf(record.value).join(', ')}'`;
  if (snapshot?.status !== record.status || !isSameState(snapshot.value, record.value)) {
    return `${state} was removed or restructured`;
  }
  for (const [id] of record.history) {
    if (nodesOf(machine).get(id)?.type !== 'history') return `the history '${id}' was removed`;
    if (!(id in snapshot.historyValue)) return `the history '${id}' has a state that was removed`;
  }
  const declared = declaredWork(snapshot);
  if (declared === record.declared || record.status === 'done') return undefined;
  const change = `changed from [${record.declared}] to [${declared}]`;
  return `the timers, invokes or final states of ${state} ${change}`;
}

function unloadable(code: 'DATA_VERSION' | 'INCOMPATIBLE', reason: string): ConclaveError {
  const remedy = 'Run the code that wrote it, or use another data directory';
  return new ConclaveError(code, `cannot load the stored state: ${reason}. It is kept. ${remedy}`);
}

export function isSameBytes(a: Uint8Array, b: Uint8Array | undefined): boolean {
  if (a.length !== b?.length) return false;
  for (let at = 0; at < a.length; at++) if (a[at] !== b[at]) return false;
  return true;
}
