/**
 * The children in the record of an actor. The codec preserves shared objects, so the references in
 * all contexts, events and inputs are the same objects as those of the table after a restart.
 */
import type { AnyActorLogic, AnyMachineSnapshot, AnyStateMachine, StateValue } from 'xstate';
import { hasOverlap } from '../../../runtime/xstate/exclusive-states.js';
import { isMachine, kindOf, type Snapshot } from '../../../runtime/xstate/internals.js';
import {
  activeStatesOf,
  anySnapshotOf,
  historyOf,
  orderOf,
  type SnapshotData,
} from '../../../runtime/xstate/snapshots.js';
import {
  type Child,
  type ChildRef,
  type ChildTable,
  checkedSnapshotOf,
  childRefsIn,
  childTableOf,
  defineHidden,
  jobSnapshot,
  ROOT,
  setChildTable,
  unknownFieldsOf,
} from '../child-table.js';
import { logicIn, MACHINE_STUB } from '../logics.js';
import { declaredWork } from './declared-work.js';

/** The entries of a snapshot's `children`. */
type StoredRefs = readonly (readonly [key: string, ref: ChildRef])[];

/** Each step encodes the whole tree, so a child is a tuple, which has no keys to encode. */
export type StoredTree = readonly [firstFree: number, own: StoredRefs, children: StoredChild[]];

type StoredChild = readonly [
  ref: ChildRef,
  parent: number,
  src: string | undefined,
  systemId: string | undefined,
  isSynced: boolean,
  isRunning: boolean | 'new',
  input: Uint8Array | undefined,
  ...state: StoredState,
];

type StoredState =
  | readonly [kind: 'reducer', snapshot: Snapshot]
  | readonly [kind: 'job', known: Snapshot, unknownFields: readonly string[], isStub?: true]
  | readonly [
      kind: 'machine',
      machine: string,
      status: string,
      value: StateValue,
      context: unknown,
      output: unknown,
      error: unknown,
      history: SnapshotData['history'],
      order: SnapshotData['order'],
      declared: string,
      own: StoredRefs,
      version: string | undefined,
      fields: string | undefined,
      overlaps: boolean,
    ];

/** The stored state of a child machine. The fields mean the same as in an `ActorRecord`. */
export interface ChildMachineRecord extends Omit<SnapshotData, 'children'>, Snapshot {
  readonly machine: string;
  readonly declared: string;
  readonly own: StoredRefs;
  readonly version: string | undefined;
  readonly fields: string | undefined;
  readonly overlaps: boolean;
}

/** A stored child, with the logic that the running code has for it. */
export interface ChildRecord extends Omit<Child, 'snapshot' | 'version' | 'fields'> {
  readonly state: ChildMachineRecord | Snapshot;
}

export function storedTreeOf(root: AnyMachineSnapshot, table: ChildTable): StoredTree {
  const children = Array.from(table.byNumber.values(), (child): StoredChild => {
    const { ref, parent, src, systemId, isSynced, phase, input } = child;
    const isRunning = phase === 'new' ? phase : phase === 'running';
    return [ref, parent, src, systemId, isSynced, isRunning, input, ...storedStateOf(child)];
  });
  return [table.firstFree, childRefsIn(root), children];
}

function storedStateOf({ kind, logic, snapshot: given, version, fields }: Child): StoredState {
  if (logic === MACHINE_STUB) return ['job', given, unknownFieldsOf(given), true];
  if (kind === 'job') return [kind, given, unknownFieldsOf(given)];
  const snapshot = given as AnyMachineSnapshot;
  // A wrapper of a machine may have thrown before it had a snapshot.
  if (kind === 'reducer' || snapshot.machine === undefined) return ['reducer', given];
  const { machine, status, value, context, output, error } = snapshot;
  const states = [historyOf(snapshot), orderOf(activeStatesOf(snapshot))] as const;
  const rest = [declaredWork(snapshot), childRefsIn(snapshot), version, fields] as const;
  const overlaps = states[0].length + states[1].length > 0 && hasOverlap(snapshot);
  return [kind, machine.id, status, value, context, output, error, ...states, ...rest, overlaps];
}

/** Reads the stored children, parents first. */
export function childRecordsOf([, , stored]: StoredTree, root: AnyStateMachine): ChildRecord[] {
  const records = new Map<number, ChildRecord>();
  for (const [ref, parent, src, systemId, isSynced, isRunning, input, ...state] of stored) {
    const above = records.get(parent);
    const owner: AnyActorLogic | undefined = parent === ROOT ? root : above?.logic;
    const [kind] = state;
    const named = src === undefined ? undefined : logicIn(owner, src);
    const found = state[0] === 'job' && state[3] && isMachine(named) ? MACHINE_STUB : named;
    records.set(ref.$child, {
      ref,
      parent,
      path: [...(above?.path ?? []), ref.id],
      src,
      logic: found && (isRunning === 'new' || kindOf(found) === kind) ? found : undefined,
      kind,
      systemId,
      isSynced,
      phase: isRunning === true ? 'running' : isRunning || 'stopped',
      input,
      state: stateIn(state),
    });
  }
  return [...records.values()];
}

function stateIn(stored: StoredState): ChildRecord['state'] {
  if (stored[0] === 'reducer') return stored[1];
  if (stored[0] === 'job') return jobSnapshot(stored[1], stored[2]);
  const [, machine, status, value, context, output, error, ...rest] = stored;
  const [history, order, declared, own, version, fields, overlaps] = rest;
  const data = { status, value, context, output, error };
  return { machine, ...data, history, order, declared, own, version, fields, overlaps };
}

/**
 * Gives the root's snapshot its children. Each reference reads its child's stored snapshot, until a
 * stepper binds it. This checks nothing. If the code lacks a child's state, a stand-in has it.
 * Returns the stored children.
 */
export function attachChildren(
  root: AnyMachineSnapshot,
  tree: StoredTree,
  machine: AnyStateMachine,
): ChildRecord[] {
  const byNumber = new Map<number, Child>();
  const records = childRecordsOf(tree, machine);
  for (const { state, ...child } of records) {
    const record = child.kind === 'machine' ? (state as ChildMachineRecord) : undefined;
    const snapshot = record ? machineSnapshotOf(record, child.logic) : state;
    const { version, fields } = record ?? {};
    byNumber.set(child.ref.$child, { ...child, snapshot, version, fields });
    const { src, systemId } = child;
    defineHidden(child.ref, {
      src,
      systemId,
      getSnapshot: () => checkedCopyOf(child.ref) ?? snapshot,
    });
  }
  root.children = Object.fromEntries(tree[1]);
  setChildTable(root, { byNumber, firstFree: tree[0] });
  return records;
}

function checkedCopyOf(ref: ChildRef): Snapshot | undefined {
  const child = childTableOf(checkedSnapshotOf(ref.$peer))?.byNumber.get(ref.$child);
  return child?.ref === ref ? child.snapshot : undefined;
}

function machineSnapshotOf(record: ChildMachineRecord, logic: unknown): AnyMachineSnapshot {
  const { status, output, error, own } = record;
  const snapshot = anySnapshotOf(isMachine(logic) ? logic : undefined, record);
  return Object.assign(snapshot, { status, output, error, children: Object.fromEntries(own) });
}
