/**
 * The log records of a persistent actor. A record is a version byte and the whole state after a
 * step, so a restart needs only the last record.
 */

import type { AnyEventObject, AnyMachineSnapshot, AnyStateMachine } from 'xstate';
import type { ClusterVersionSource } from '../../../../actors/cluster-version.js';
import { encodeInPool } from '../../../../actors/codec/positional.js';
import type { Address, Micros } from '../../../../actors/ports.js';
import { RECORD_BYTES_MAX } from '../../../runtime/storage/log/actor-log.js';
import {
  decodeStructured,
  encodeStructured,
  forCluster,
} from '../../../runtime/structured/structured.js';
import { ConclaveError, messageOf, usage } from '../../../runtime/support/errors.js';
import { hasOverlap } from '../../../runtime/xstate/exclusive-states.js';
import { nodesOf } from '../../../runtime/xstate/internals.js';
import {
  activeStatesOf,
  historyOf,
  isSameState,
  leavesOf,
  orderOf,
  type SnapshotData,
  snapshotOf,
} from '../../../runtime/xstate/snapshots.js';
import { childTableOf } from '../child-table.js';
import type { LogicName } from '../logics.js';
import { assertNoEarlyInput } from '../messaging/creation.js';
import { LOSSLESS } from '../messaging/messages.js';
import { declaredWork } from './declared-work.js';
import {
  attachChildren,
  type ChildMachineRecord,
  type ChildRecord,
  childRecordsOf,
  type StoredTree,
  storedTreeOf,
} from './tree-records.js';

const RECORD_VERSION = 1;
/** The same format with `CodeVersion.isBinding` in its first byte. See also `rows.ts`. */
const BINDING_RECORD_VERSION = 3;
/** These two have a `tree`, which release 0.10.0 would ignore. From cluster version 8. */
const TREE_RECORD_VERSION = 5;
const BINDING_TREE_RECORD_VERSION = 6;
/**
 * The errors that were read from records. They are written back whole, because a record from before
 * cluster version 7 may have errors with nested data, on which the machine relies.
 */
const wholeErrors = new WeakSet<Error>();
const STORING = { ...LOSSLESS, wholeErrors };
/** If a record would be too large, each error in it keeps only about this much. */
const SHORT_ERRORS = { ...STORING, errorBytesMax: 64 * 1024 };
const READ_ONLY = {
  ...STORING,
  isStrict: false,
  refusesClasses: false,
  flattens: 'all',
  depthMax: Infinity,
} as const;

/** A pending `after`, or a delayed `raise` or `sendTo`. */
export interface Timer {
  readonly event: AnyEventObject;
  readonly delayMicros: Micros;
  /** The id by which `cancel` finds the timer. */
  readonly id: string | undefined;
  /** The receiver of a `sendTo`, which may be the actor itself. */
  readonly to: Address | undefined;
  /** False if the message must not create its member; see `Peer.$mayCreate`. */
  readonly mayCreate?: false;
  /** The input of the member that the message may create; see `Peer.$input`. */
  readonly input?: unknown;
  /** As in XState, only the latest timer with an id can be cancelled. */
  isCancellable: boolean;
  /** The id of the invoke that receives the event, instead of `to`. */
  readonly invoke?: string;
  /** The Unix time at which the timer fires. Without it, the timer starts with its actor. */
  dueMs?: number;
  /** For `retries`: the timer starts the next attempt of `invoke`, or ends its present one. */
  readonly attempt?: 'next' | 'timeout';
  /** The number of the child that has set the timer. Only that child can cancel it by its `id`. */
  readonly owner?: number;
  /** The number of the child that receives the event, or with `attempt`, `Invoke.child`. */
  readonly child?: number;
  /** Only for a message to another actor; see `trace-context.ts`. */
  traceparent?: string;
}

/** How an invoke has ended. */
export type Outcome = { readonly output: unknown } | { readonly error: unknown };

/** See `stored-outcomes.ts`. `unstorable` is the reason why the outcome itself is missing. */
export type StoredOutcome = Outcome | { readonly unstorable: string };

/** An invoked promise, callback or observable whose end the machine has not handled. */
export interface Invoke extends LogicName {
  readonly id: string;
  input: unknown;
  /** Set if the promise has settled, and must not run again. From cluster version 7. */
  outcome?: StoredOutcome;
  /** See `idempotencyKeyOf`. A record from before cluster version 7 gets it at its next start. */
  key?: string;
  /** The number of the present or the next attempt. Undefined for the first. */
  readonly attempt?: number;
  /** The error of the previous attempt; see `encodeError`. From cluster version 8. */
  lastError?: Uint8Array;
  /** See `trace-context.ts`. */
  traceparent?: string;
  /** Only under a `concurrency` limit: the Unix time at which the machine entered its state. */
  sinceMs?: number;
  /** Its number in the table of children. Without one, a state of the root declares the invoke. */
  readonly child?: number;
  /** With `child`: whether the parent gets its snapshots. */
  readonly isSynced?: boolean;
}

/** The code that has created a state, or has last migrated it. */
export interface CodeVersion {
  /** The `version` of its machine. */
  readonly name: string | undefined;
  /** Code with `migrate` has written the state, so another version must not load it unmigrated. */
  readonly isBinding: boolean;
}

export interface ActorState {
  /** `childTableOf(snapshot)` has the children. */
  readonly snapshot: AnyMachineSnapshot;
  readonly timers: readonly Timer[];
  readonly invokes: readonly Invoke[];
  /** For `expireAfterMs`, the Unix time of reaching a final state. */
  finishedMs?: number | undefined;
  /** Undefined for code that has neither a `version` nor `migrate`. */
  readonly version?: CodeVersion | undefined;
  /** See `initial-fields.ts`. Undefined in a record from before cluster version 7. */
  readonly fields?: string | undefined;
  /** See `member-input.ts`. From cluster version 8. */
  input?: Uint8Array | undefined;
}

export interface ActorRecord
  extends Omit<SnapshotData, 'children'>,
    Omit<ActorState, 'snapshot' | 'version' | 'fields'> {
  readonly machine: string;
  readonly status: string;
  readonly output: unknown;
  /** See `declared-work.ts`. */
  readonly declared: string;
  /** `CodeVersion.name`. */
  version?: string;
  /** `CodeVersion.isBinding`. It is stored in the first byte. */
  isBinding?: true;
  fields?: string;
  /** Set if the code that wrote the record has itself entered exclusive states together. */
  overlaps?: true;
  /** The children. Their timers and invokes are in the lists of the actor. */
  tree?: StoredTree | undefined;
}

/** The stored state of one machine: a root or a child. */
type MachineRecord = ActorRecord | ChildMachineRecord;

export function isInvokeOf(timer: Pick<Timer, 'invoke' | 'child'>, invoke: Invoke): boolean {
  return timer.invoke === invoke.id && timer.child === invoke.child;
}

/** Whether a timer keeps its due time across restarts. */
export function keepsDeadlines(spec: { persist?: boolean; keepDeadlines?: boolean }): boolean {
  return spec.persist === true && spec.keepDeadlines !== false;
}

/** The version for the records of a state. Without `migrate`, a stored state keeps its own. */
export function versionOf(
  { machine, migrate }: { readonly machine: AnyStateMachine; readonly migrate?: unknown },
  stored?: ActorState,
): CodeVersion | undefined {
  if (migrate !== undefined) return { name: machine.version, isBinding: true };
  if (stored !== undefined) return stored.version;
  return machine.version === undefined ? undefined : { name: machine.version, isBinding: false };
}

/**
 * Throws `USAGE` if the state is too large, or has a value that a restart would lose. The log
 * stores the record after a header of `headerBytes`. `onCopiedError` is called if the state has an
 * error that does not come from a record.
 */
export function encodeRecord(
  state: ActorState,
  headerBytes = 0,
  cluster?: ClusterVersionSource,
  onCopiedError?: () => void,
): Uint8Array {
  const format = formatOf(state.snapshot, state.version);
  const problem = 'cannot store the state of a persistent actor';
  const data = recordOf(state);
  assertNoEarlyInput(data, cluster);
  for (const options of [STORING, SHORT_ERRORS]) {
    let record: Uint8Array;
    try {
      const body = encodeStructured(
        data,
        forCluster(options, cluster),
        encodeInPool,
        onCopiedError,
      );
      record = withVersion(format, body);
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
export function encodeSnapshot(
  snapshot: AnyMachineSnapshot,
  work?: ActorState,
  cluster?: ClusterVersionSource,
): Uint8Array {
  const record = recordOf({ timers: [], invokes: [], ...work, snapshot });
  return withVersion(formatOf(snapshot, undefined), encodeForReading(record, cluster));
}

/** Omits functions instead of refusing them. The result is a view of a pool, so copy it. */
export function encodeForReading(value: unknown, cluster?: ClusterVersionSource): Uint8Array {
  return encodeStructured(value, forCluster(READ_ONLY, cluster), encodeInPool);
}

/**
 * Decodes a record of the running code; `StateLoader` reads those of earlier code. Throws
 * `DATA_VERSION` or `INCOMPATIBLE` if the machine cannot continue from the record.
 */
export function decodeRecord(bytes: Uint8Array, machine: AnyStateMachine): ActorState {
  const record = readRecord(bytes);
  const found = snapshotOf(machine, { ...record, children: {} });
  const problem = stateMismatchOf(record, machine, found) ?? treeMismatchOf(record, machine);
  if (problem !== undefined) throw unloadable('INCOMPATIBLE', problem);
  const snapshot = found as AnyMachineSnapshot;
  if (hasSameWork(record, snapshot)) return stateOf(record, snapshot);
  throw unloadable('INCOMPATIBLE', workMismatchOf(record, snapshot));
}

/** Throws `DATA_VERSION`. */
export function readRecord(bytes: Uint8Array): ActorRecord {
  const format = bytes[0];
  const isBinding = format === BINDING_RECORD_VERSION || format === BINDING_TREE_RECORD_VERSION;
  if (!isBinding && format !== RECORD_VERSION && format !== TREE_RECORD_VERSION) {
    throw unloadable('DATA_VERSION', 'a later release or another kind of actor has written it');
  }
  const record = decodeStructured(bytes.subarray(1), wholeErrors) as ActorRecord;
  if (isBinding) record.isBinding = true;
  return record;
}

/** `snapshot` has the record's states, and gets its children. `machine` has their logic. */
export function stateOf(
  record: ActorRecord,
  snapshot: AnyMachineSnapshot,
  machine = snapshot.machine,
): ActorState {
  if (record.tree !== undefined) attachChildren(snapshot, record.tree, machine);
  const { timers, invokes, output, finishedMs, fields, version: name, isBinding = false } = record;
  const version = name !== undefined || isBinding ? { name, isBinding } : undefined;
  Object.assign(snapshot, { output });
  return { snapshot, timers, invokes, finishedMs, version, fields, input: record.input };
}

/** Whether a log with this record belongs to a persistent actor, and not to a `defineActor`. */
export function isActorRecord(bytes: Uint8Array): boolean {
  try {
    return 'declared' in readRecord(bytes);
  } catch {
    return false;
  }
}

function recordOf(state: ActorState): ActorRecord {
  const { snapshot, timers, invokes, finishedMs, version, fields } = state;
  const record: ActorRecord = {
    machine: snapshot.machine.id,
    status: snapshot.status,
    value: snapshot.value,
    context: snapshot.context,
    output: snapshot.output,
    history: historyOf(snapshot),
    order: orderOf(activeStatesOf(snapshot)),
    declared: declaredWork(snapshot),
    timers,
    invokes,
  };
  if (finishedMs !== undefined) record.finishedMs = finishedMs;
  if (version?.name !== undefined) record.version = version.name;
  if (fields !== undefined) record.fields = fields;
  if (state.input !== undefined) record.input = state.input;
  if (record.order.length + record.history.length > 0 && hasOverlap(snapshot))
    record.overlaps = true;
  const table = childTableOf(snapshot);
  if (table !== undefined) record.tree = storedTreeOf(snapshot, table);
  return record;
}

function formatOf(snapshot: AnyMachineSnapshot, version: CodeVersion | undefined): number {
  const isFlat = childTableOf(snapshot) === undefined;
  if (version?.isBinding) return isFlat ? BINDING_RECORD_VERSION : BINDING_TREE_RECORD_VERSION;
  return isFlat ? RECORD_VERSION : TREE_RECORD_VERSION;
}

function withVersion(version: number, body: Uint8Array): Uint8Array {
  const bytes = new Uint8Array(1 + body.length);
  bytes[0] = version;
  bytes.set(body, 1);
  return bytes;
}

/** Returns undefined if the machine has the record's states and histories. */
export function stateMismatchOf(
  record: MachineRecord,
  machine: AnyStateMachine,
  snapshot: AnyMachineSnapshot | undefined,
): string | undefined {
  if (record.machine !== machine.id) {
    return `it belongs to the machine '${record.machine}', not to '${machine.id}'`;
  }
  if (snapshot?.status !== record.status || !isSameState(snapshot.value, record.value)) {
    return `${stateText(record)} was removed or restructured`;
  }
  for (const [id] of record.history) {
    if (nodesOf(machine).get(id)?.type !== 'history') return `the history '${id}' was removed`;
    if (!(id in snapshot.historyValue)) return `the history '${id}' has a state that was removed`;
  }
  return undefined;
}

/** Returns undefined if each running child can continue with the machine's logic as it is. */
function treeMismatchOf({ tree }: ActorRecord, machine: AnyStateMachine): string | undefined {
  if (tree === undefined) return undefined;
  for (const child of childRecordsOf(tree, machine)) {
    // Only the snapshots of an actor without `persist` have logic without a name.
    if (child.src === undefined) return undefined;
    const problem = child.phase === 'running' ? childMismatchOf(child) : undefined;
    if (problem !== undefined) return `in its child '${child.path.join('/')}', ${problem}`;
  }
  return undefined;
}

function childMismatchOf({ kind, src, logic, state }: ChildRecord): string | undefined {
  if (logic === undefined) return `the logic '${src}' was removed, or is of another kind now`;
  if (kind !== 'machine') return undefined;
  const record = state as ChildMachineRecord;
  const snapshot = snapshotOf(logic as AnyStateMachine, { ...record, children: {} });
  const problem = stateMismatchOf(record, logic as AnyStateMachine, snapshot);
  if (problem !== undefined || snapshot === undefined) return problem;
  return hasSameWork(record, snapshot) ? undefined : workMismatchOf(record, snapshot);
}

export function hasSameWork(record: MachineRecord, snapshot: AnyMachineSnapshot): boolean {
  return record.status === 'done' || declaredWork(snapshot) === record.declared;
}

export function workMismatchOf(record: MachineRecord, snapshot: AnyMachineSnapshot): string {
  const change = `changed from [${record.declared}] to [${declaredWork(snapshot)}]`;
  return `the timers, invokes or final states of ${stateText(record)} ${change}`;
}

function stateText({ value }: MachineRecord): string {
  return `the state '${leavesOf(value).join(', ')}'`;
}

function unloadable(code: 'DATA_VERSION' | 'INCOMPATIBLE', reason: string): ConclaveError {
  const remedy = 'Run the code that wrote it, or use another data directory';
  return new ConclaveError(
    code,
    `cannot load the stored state: ${reason}. The stored state is unchanged. ${remedy}`,
  );
}

export function isSameBytes(a: Uint8Array, b: Uint8Array | undefined): boolean {
  if (a.length !== b?.length) return false;
  for (let at = 0; at < a.length; at++) if (a[at] !== b[at]) return false;
  return true;
}
