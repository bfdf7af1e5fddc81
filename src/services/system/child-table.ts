/**
 * The children of an actor, as immutable data. The root's snapshot points to the table of all its
 * descendants, so a checkpoint, a record and an observer each get the children of their own state.
 * `stepping/tree.ts` runs the children, and `storage/tree-records.ts` stores them.
 *
 * A promise, a callback or an observable is a _job_. The jobs that the root's own states invoke are
 * not in the table, unless they have a `systemId`. A machine with only such jobs is _flat_.
 */
import type { AnyActorLogic, AnyEventObject, AnyMachineSnapshot } from 'xstate';
import { SENDER } from '../../../actors/copy-data.js';
import type { Snapshot } from '../../runtime/xstate/internals.js';
import type { Peer } from './messaging/peers.js';
import { unsupported } from './supported.js';

/** The number that stands for the root. */
export const ROOT = 0;
/** The type of a message for a child of its receiver. It has the fields `to` and `event`. */
export const FOR_CHILD = 'conclave.child';

/** The event of the timer that starts the children which a deploy has added. */
export const START_CHILDREN = 'conclave.startChildren';

const TABLE = Symbol('children');
const DESTINATION = Symbol('destination');

/**
 * A reference to a child. `$peer` is the address of the root. Like `self`, a reference has XState's
 * methods as hidden properties, so an event or a record can hold it.
 */
export interface ChildRef extends Peer {
  /** The child's key in the table. */
  readonly $child: number;
  readonly id: string;
  /**
   * Tells the child from earlier ones with its number and id, even in another incarnation of the
   * actor. The exhaustive search changes the key only for a new incarnation, to stay finite.
   */
  $key?: string;
}

export interface Child {
  readonly ref: ChildRef;
  /** The number of the parent. */
  readonly parent: number;
  /** The ids from the root's child down to this child. */
  readonly path: readonly string[];
  /** The name of the logic in the parent's machine. Only an actor without `persist` may lack it. */
  readonly src: string | undefined;
  /** Undefined in a decoded record if the logic has no name, or if an edit has removed it. */
  readonly logic: AnyActorLogic | undefined;
  readonly kind: 'machine' | 'job' | 'reducer';
  /** Undefined once the child has stopped. */
  readonly systemId: string | undefined;
  /** Whether the parent gets each snapshot, for `onSnapshot` or `syncSnapshot`. */
  readonly isSynced: boolean;
  /**
   * Between steps, only a child that a deploy has added is `new`. It counts as a job until its
   * start. A stopped child stays while some data refers to it.
   */
  readonly phase: 'new' | 'running' | 'stopped';
  readonly snapshot: Snapshot;
  /** The `version` of the machine that has created the state. */
  readonly version: string | undefined;
  /** See `initial-fields.ts`. */
  readonly fields: string | undefined;
  /** The input of a running machine or reducer with `persist`. See `member-input.ts`. */
  readonly input?: Uint8Array | undefined;
}

/** The change to a child that stops. */
export const STOPPED = { phase: 'stopped', systemId: undefined, input: undefined } as const;

export interface ChildTable {
  /** A parent comes before its children. */
  readonly byNumber: ReadonlyMap<number, Child>;
  /**
   * A new child takes the lowest free number from this one, which keeps the states of a search
   * finite. Another actor may hold a reference with a lower number, so those are never reused.
   */
  readonly firstFree: number;
}

/** Returns undefined if the actor is flat in this state. */
export function childTableOf(root: AnyMachineSnapshot | undefined): ChildTable | undefined {
  return (root as { readonly [TABLE]?: ChildTable } | undefined)?.[TABLE];
}

/** Changes the given snapshot. The property is enumerable, so a shallow copy keeps the children. */
export function setChildTable(root: AnyMachineSnapshot, table: ChildTable | undefined): void {
  (root as { [TABLE]?: ChildTable | undefined })[TABLE] = table;
}

/** Returns the snapshot that a check has got of the actor or the member with this address. */
type CheckedSnapshots = (address: string) => AnyMachineSnapshot | undefined;

let checkedSnapshots: CheckedSnapshots | undefined;

/**
 * Calls a check of a simulation. Meanwhile, `self` and each reference to a child read the snapshots
 * that the check has got. A search takes the steps of many states with one stepper, so a reference
 * would otherwise read the state of an unrelated step.
 */
export function withCheckedSnapshots<T>(snapshots: CheckedSnapshots, check: () => T): T {
  checkedSnapshots = snapshots;
  try {
    return check();
  } finally {
    checkedSnapshots = undefined;
  }
}

/** Returns undefined unless a check is running. */
export function checkedSnapshotOf(address: string): AnyMachineSnapshot | undefined {
  return checkedSnapshots?.(address);
}

export function isChildRef(value: unknown): value is ChildRef {
  return typeof (value as Partial<ChildRef> | undefined)?.$child === 'number';
}

/** The children in a snapshot's `children`, by their keys. The root's own jobs are left out. */
export function childRefsIn(snapshot: object): [key: string, ref: ChildRef][] {
  const { children = {} } = snapshot as Partial<AnyMachineSnapshot>;
  return Object.entries<unknown>(children).filter((it): it is [string, ChildRef] => {
    return isChildRef(it[1]);
  });
}

/** Defines properties that are not enumerable, so that they are neither sent nor stored. */
export function defineHidden<T extends object>(object: T, members: object): T {
  for (const [key, member] of Object.entries(Object.getOwnPropertyDescriptors(members))) {
    Object.defineProperty(object, key, { ...member, enumerable: false });
  }
  return object;
}

/** Returns the snapshot of a job. Reading one of the `unknown` fields throws. */
export function jobSnapshot(fields: Snapshot, unknown: readonly string[]): Snapshot {
  const snapshot = { ...fields };
  const get = (): never => {
    throw unsupported('the value or the result of a child', 'a reader of a snapshot');
  };
  for (const key of unknown) Object.defineProperty(snapshot, key, { get, enumerable: false });
  return snapshot;
}

/** The `unknown` fields of a `jobSnapshot`. */
export function unknownFieldsOf(snapshot: Snapshot): string[] {
  const known = Object.keys(snapshot);
  return Object.getOwnPropertyNames(snapshot).filter((key) => !known.includes(key));
}

/** The child for which an input of the stepper is meant. */
export interface Destination {
  /** A reference if the child may have stopped since, because its number may then be reused. */
  readonly to: number | ChildRef;
  readonly event: AnyEventObject;
  /** The child is a job, and the event says how that job has ended. */
  readonly isOutcome?: true;
}

/** Returns an input for a child. It has the fields of its event, for reports and stories. */
export function addressed(destination: Destination): AnyEventObject {
  const { event } = destination;
  return withSenderOf(event, { ...event, [DESTINATION]: destination });
}

/** Returns undefined if the input is for the root. */
export function destinationOf(input: AnyEventObject): Destination | undefined {
  const known = (input as { readonly [DESTINATION]?: Destination })[DESTINATION];
  if (known !== undefined || input.type !== FOR_CHILD || !isChildRef(input['to'])) return known;
  return { to: input['to'], event: withSenderOf(input, { ...input['event'] }) };
}

/** The type of the event that the root or a child gets with this message. */
export function innerTypeOf(message: AnyEventObject): string {
  return String((destinationOf(message)?.event ?? message).type);
}

/** Both events share one sender, so `hideSender` applies to both. */
function withSenderOf(original: AnyEventObject, copy: AnyEventObject): AnyEventObject {
  const value: unknown = Reflect.get(original, SENDER);
  return value === undefined ? copy : Object.defineProperty(copy, SENDER, { value });
}
