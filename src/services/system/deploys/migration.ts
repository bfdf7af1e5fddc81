/** Calls the user's `migrate` for one stored state, and checks its result. It runs no action. */
import {
  type AnyMachineSnapshot,
  type AnyStateMachine,
  type AnyStateNode,
  pathToStateValue,
  type StateValue,
} from 'xstate';
import { copyData } from '../../../../actors/copy-data.js';
import { messageOf } from '../../../runtime/support/errors.js';
import { hasExclusiveStates } from '../../../runtime/xstate/exclusive-states.js';
import { nodesOf } from '../../../runtime/xstate/internals.js';
import { activeStatesOf, isSameState, snapshotOf } from '../../../runtime/xstate/snapshots.js';
import type { Migrate, StoredState } from '../../durable/definition.js';
import type { DeclaredWork } from '../storage/declared-work.js';
import type { ActorRecord, Invoke } from '../storage/records.js';

/**
 * Converts the stored state of an actor or a member for edited code. Returning undefined refuses
 * the state. A `Migrate` of durable statecharts fits this type.
 *
 * @example
 * const migrate: SystemMigrate = ({ value, context }) => {
 *   return { value: value === 'held' ? 'reserved' : value, context };
 * };
 */
export type SystemMigrate<M extends AnyStateMachine = AnyStateMachine> = (
  stored: StoredState & {
    /** For a child machine, the name of its logic in its parent's `setup`. */
    readonly src?: string | undefined;
    /** The inputs of the machine's pending invokes and running children, by id. */
    // biome-ignore lint/suspicious/noExplicitAny: the inputs have the types of an earlier release.
    readonly inputs: Readonly<Record<string, any>>;
  },
) =>
  | (NonNullable<ReturnType<Migrate<M>>> & {
      /** By id, another input for a pending invoke, or the input with which a new invoke starts. */
      readonly inputs?: Readonly<Record<string, unknown>>;
      /**
       * The ids of new invokes that must not start, of removed ones whose outcomes may go, and of
       * children that must stop.
       */
      readonly ended?: readonly string[];
    })
  | undefined;

type MigrateResult = NonNullable<ReturnType<SystemMigrate>>;

/** The reason why a stored state does not fit the code. */
export interface Misfit {
  readonly problem: string;
  /** What the user can do, as a sentence. */
  readonly remedy: string;
  readonly cause?: unknown;
}

/** The module does not load the stored state at all, as after a rename. */
export const UNCLAIMED: Misfit = {
  problem: 'the module has no such persistent actor or family',
  remedy: "To use the state, keep its name and its kind (actor or family), with 'persist: true'",
};

/** A pending invoke or a running child of one machine. */
export interface Pending extends Invoke {
  /** No state of the machine has invoked it. */
  readonly isSpawned?: boolean;
  /** It is a machine or a reducer. */
  readonly hasState?: boolean;
  /** An edit has removed its logic, or has turned it into another kind, such as a machine. */
  readonly hasLostLogic?: boolean;
}

/** The stored state of a root or a child machine, with only its own timers and invokes. */
export interface MachineState extends ActorRecord {
  readonly invokes: readonly Pending[];
}

export interface MachineName {
  /** The key of the member, or the name of the actor. */
  readonly id: string;
  /** The ids that lead from the root to the machine. */
  readonly path: readonly string[];
  readonly src?: string | undefined;
}

export interface Migration extends MachineName {
  readonly machine: AnyStateMachine;
  readonly migrate: SystemMigrate;
  readonly record: MachineState;
  readonly work: DeclaredWork;
  readonly problem: string | undefined;
}

export interface Migrated {
  readonly snapshot: AnyMachineSnapshot;
  readonly invokes: readonly Pending[];
  /** The ids that `migrate` has listed under this name. */
  readonly ended?: readonly string[];
}

export function migrated(migration: Migration): Migrated | Misfit {
  const { machine, migrate, record, id, path, src, problem } = migration;
  const { version, value, context } = record;
  const inputs = Object.fromEntries(record.invokes.map((it) => [it.id, it.input]));
  let result: MigrateResult | undefined;
  try {
    // The checks below need the stored value, even if `migrate` changes its argument.
    const copy = copyData(value);
    const name = { id, path: [...path], ...(src !== undefined && { src }) };
    result = migrate({ ...name, version, value: copy, context, problem, inputs });
  } catch (cause) {
    return { problem: `migrate threw: ${messageOf(cause)}`, remedy: 'Fix migrate', cause };
  }
  if (!isWellFormed(result)) {
    // The refusal has its own message, so a rejection must not end the thread.
    const promise: unknown = result;
    if (promise instanceof Promise) promise.catch(() => {});
    const reason = problem ?? `it has ${versionText(version)}`;
    const remedy = 'Make it return an object such as { value, context }, without awaiting anything';
    return { problem: `${reason}, and migrate returned no state with a context`, remedy };
  }
  const snapshot = snapshotAfter(machine, record, result);
  if (snapshot === undefined) {
    const state = JSON.stringify(result.value);
    const problem = `migrate returned the state ${state}, which the machine cannot be in`;
    return { problem, remedy: 'Make it return one of the new states' };
  }
  if (snapshot.status === 'done' && path.length > 0) {
    const problem =
      "migrate's result finishes the machine, and its parent's 'onDone' would not run";
    return { problem, remedy: 'Make it return a state that is not final' };
  }
  const state =
    snapshot.status === 'done'
      ? { snapshot, invokes: [] }
      : (unsettledStateOf(snapshot, migration) ?? withInvokes(snapshot, migration, result));
  if ('problem' in state) return state;
  return droppedOutcomeOf(record, state, result) ?? { ...state, ended: result.ended ?? [] };
}

/** A stored outcome may be the only trace of a payment, so only `ended` may drop it. */
function droppedOutcomeOf(
  record: ActorRecord,
  { invokes }: Migrated,
  { ended = [] }: MigrateResult,
): Misfit | undefined {
  const dropped = record.invokes.find(({ id, outcome }) => {
    const isKept = invokes.some((it) => it.id === id && it.outcome === outcome);
    return outcome !== undefined && !isKept && !ended.includes(id);
  });
  if (dropped === undefined) return undefined;
  const { id } = dropped;
  return {
    problem: `the invoke '${id}' has an outcome that no step has handled, and migrate drops it`,
    remedy: `Keep that invoke's id and src until its step succeeds, or return ended: ['${id}']`,
  };
}

export function versionText(version: string | undefined): string {
  return version === undefined ? 'no version' : `the version '${version}'`;
}

function isWellFormed(result: MigrateResult | undefined): result is MigrateResult {
  const { value, context, inputs = {}, ended = [] } = Object(result) as Partial<MigrateResult>;
  const isObject = (it: unknown): boolean => typeof it === 'object' && it !== null;
  const hasValue = typeof value === 'string' || isObject(value);
  return hasValue && isObject(context) && isObject(inputs) && Array.isArray(ended);
}

/** A history that names a removed state is forgotten, so its next use takes its default. */
function snapshotAfter(
  machine: AnyStateMachine,
  record: ActorRecord,
  { value: given, context }: MigrateResult,
): AnyMachineSnapshot | undefined {
  const isPath = typeof given === 'string' && !Object.hasOwn(machine.root.states, given);
  const value = isPath ? pathToStateValue(given.split('.')) : given;
  const history = record.history.filter(([id]) => nodesOf(machine).get(id)?.type === 'history');
  const data = { value, context, history, order: [], children: {} };
  const snapshot = snapshotOf(machine, data);
  if (!snapshot || activeStatesOf(snapshot).some((it) => it.type === 'history')) return undefined;
  const isKept = record.overlaps && isSameState(value, record.value);
  if (hasExclusiveStates(machine.root, value) && !isKept) return undefined;
  return Object.assign(snapshot, {
    output: snapshot.status === 'done' ? record.output : undefined,
  });
}

/** A migration takes no step, so the actor would stay in a state that it should leave at once. */
function unsettledStateOf(snapshot: AnyMachineSnapshot, migration: Migration): Misfit | undefined {
  const active = activeStatesOf(snapshot);
  const isComplete = ({ type, states }: AnyStateNode): boolean => {
    const children = Object.values(states).filter((it) => active.includes(it));
    return type === 'parallel' ? children.every(isComplete) : children[0]?.type === 'final';
  };
  for (const state of active) {
    const name = state.parent ? `the state '${state.path.join('.')}'` : 'the machine';
    if (state.always?.some(({ guard, target }) => guard === undefined && target !== undefined)) {
      const problem = `migrate's result enables an unguarded 'always' of ${name}`;
      return { problem, remedy: 'Make it return the target of that transition' };
    }
    if (isComplete(state) && !wasComplete(state, migration)) {
      const problem = `migrate's result completes ${name}, whose 'onDone' would not run`;
      const remedy = 'Make it return the next state, or keep the id of a renamed final state';
      return { problem, remedy };
    }
  }
  return undefined;
}

/** Whether the record has a final state in the state, or in each of its regions. */
function wasComplete(state: AnyStateNode, migration: Migration): boolean {
  const { record, work } = migration;
  const stored = state.path.reduce<StateValue | undefined>(
    (value, key) => (typeof value === 'object' ? value[key] : undefined),
    record.value,
  );
  if (state.type === 'parallel') {
    const regions = Object.values(state.states).filter(({ type }) => type !== 'history');
    const hasLostRegion = Object.keys(stored ?? {}).length > regions.length;
    return !hasLostRegion && regions.every((it) => wasComplete(it, migration));
  }
  // The record has only the ids of its final states. By default, an id is the state's path.
  const wasFinal = work.hasFinal([record.machine, ...state.path, stored].join('.'));
  return wasFinal || Object.values(state.states).some(({ id }) => work.hasFinal(id));
}

/** Only an input from `migrate` starts an invoke, because the invoke may be a payment. */
function withInvokes(
  snapshot: AnyMachineSnapshot,
  { record, work }: Migration,
  { inputs = {}, ended = [] }: MigrateResult,
): Migrated | Misfit {
  const inputOf = (id: string): unknown => (Object.hasOwn(inputs, id) ? inputs[id] : undefined);
  const continued = (it: Pending): Pending => {
    return inputOf(it.id) === undefined ? it : { ...it, input: inputOf(it.id) };
  };
  const invoked = record.invokes.filter((it) => !it.isSpawned);
  const invokes = record.invokes
    .filter((it) => it.isSpawned && !it.hasLostLogic && !ended.includes(it.id))
    .map(continued);
  const declarations = activeStatesOf(snapshot).flatMap((it) => it.invoke);
  const unchanged = declarations.filter((declared) => {
    const hasLostLogic = invoked.some((it) => it.id === declared.id && it.hasLostLogic);
    return work.hasInvoke(declared) && !hasLostLogic;
  });
  const replaced = invoked.filter(({ id, hasState }) => {
    return !unchanged.some((it) => it.id === id) && !(hasState && ended.includes(id));
  });
  for (const declared of declarations) {
    const { id } = declared;
    const input = inputOf(id);
    const pending = invoked.find((it) => it.id === id);
    if (unchanged.includes(declared)) {
      if (pending) invokes.push(continued(pending));
      continue;
    }
    // `ended` may stand only for the stored outcome or the child that has had this id.
    const replacesData = pending?.outcome !== undefined || pending?.hasState;
    if (input !== undefined && (replacesData || !ended.includes(id))) {
      const restarted = { id, src: String(declared.src), input };
      invokes.push({ ...takeReplaced(replaced, restarted), ...restarted });
    } else if (!ended.includes(id)) {
      const problem = `migrate does not say whether the new invoke '${id}' should start`;
      return { problem, remedy: startRemedyOf(id, String(declared.src), replaced) };
    }
  }
  return { snapshot, invokes };
}

/** After a rename, `ended` looks safe, but would leave the actor waiting for the pending invoke. */
function startRemedyOf(id: string, src: string, replaced: readonly Pending[]): string {
  const old = replaced.find((it) => it.src === src && it.outcome === undefined);
  const start =
    old === undefined
      ? `inputs: { '${id}': INPUT } to start it (null for no input)`
      : `inputs: { '${id}': inputs['${old.id}'] ?? null } if it replaces the pending invoke ` +
        `'${old.id}', whose ${old.hasState ? 'state' : 'idempotency key'} it then keeps`;
  return `Make it return ${start}, or ended: ['${id}'] if it must never run`;
}

/**
 * A restarted invoke may be the same payment as a `replaced` one, and then continues with that
 * one's key and attempts. It is the one whose input `migrate` has passed on, even under another
 * name, or else one with the same logic. The name of inline logic changes with its state, so all
 * inline logic counts as the same. A child machine that is found in this way keeps its state.
 */
function takeReplaced(replaced: Pending[], { id, src, input }: Invoke): Partial<Pending> {
  const isInline = (name: string): boolean => name.startsWith('xstate.invoke.');
  const sameLogic = replaced.filter((it) => it.src === src || (isInline(it.src) && isInline(src)));
  const pending =
    replaced.find((it) => it.input === input && Object(input) === input) ??
    sameLogic.find((it) => it.id === id) ??
    sameLogic[0] ??
    replaced.find((it) => it.hasState && it.id === id) ??
    replaced.find((it) => Object.is(it.input, input) && it.outcome === undefined);
  if (pending === undefined) return {};
  replaced.splice(replaced.indexOf(pending), 1);
  const { outcome: _, ...kept } = pending;
  return kept;
}
