/**
 * Loads the record of one actor that has or may get children. It passes each running machine to its
 * `MachineLoader`, parents first, and applies the result to that machine's children. A deploy runs
 * no action, so a new child machine stays `new`, and a timer starts it in the actor's first step.
 */
import type { AnyActorLogic, AnyMachineSnapshot, AnyStateMachine } from 'xstate';
import type { ClusterVersionSource } from '../../../../actors/cluster-version.js';
import type { Address } from '../../../../actors/ports.js';
import { visitObjects } from '../../../runtime/structured/visit-objects.js';
import { messageOf } from '../../../runtime/support/errors.js';
import { isMachine, kindOf } from '../../../runtime/xstate/internals.js';
import { activeStatesOf } from '../../../runtime/xstate/snapshots.js';
import {
  type Child,
  type ChildRef,
  childTableOf,
  defineHidden,
  jobSnapshot,
  ROOT,
  START_CHILDREN,
  STOPPED,
  setChildTable,
} from '../child-table.js';
import { logicIn, MACHINE_STUB } from '../logics.js';
import { ChildRegistry } from '../stepping/child-registry.js';
import { assertChildrenAllowed, firstStateOf, nameOfLogic } from '../stepping/new-children.js';
import { decodeInput, encodeChildInput } from '../storage/member-input.js';
import type { Invoke, Timer } from '../storage/records.js';
import { attachChildren, type ChildMachineRecord } from '../storage/tree-records.js';
import { FieldEdit, SYSTEM } from './added-fields.js';
import type { LoadedMachine, MachineLoader, StoredMachine } from './machine-loader.js';
import type { MachineState, Misfit, Pending } from './migration.js';
import { inChild } from './suggested-migrate.js';
import { isOfAfter } from './timer-edits.js';

interface TreeCode {
  readonly name: Address;
  readonly machine: AnyStateMachine;
  readonly cluster: ClusterVersionSource | undefined;
  loaderOf(machine: AnyStateMachine): MachineLoader;
}

/** A machine of the tree. */
interface Parent {
  readonly number: number;
  readonly machine: AnyStateMachine;
  readonly stored: StoredMachine;
  /** Its stored `snapshot.children`. */
  readonly refs: Readonly<Record<string, ChildRef>>;
}

/** The settings of a child that come from its `invoke` or its `spawn`. */
type Settings = Pick<Child, 'systemId' | 'isSynced'>;

export class TreeLoader {
  readonly #root: StoredMachine;
  readonly #code: TreeCode;
  readonly #where: string;
  readonly #registry: ChildRegistry;
  readonly #rootRefs: Parent['refs'];
  /** The stored children, by the number of their parent. */
  readonly #childrenOf: ReadonlyMap<number, readonly Child[]>;
  readonly #states: ReadonlyMap<number, unknown>;
  #timers: readonly Timer[];
  /** The jobs of the machines that have been loaded. */
  readonly #invokes: Invoke[] = [];
  #isUpgraded = false;
  #isEdited = false;

  constructor(root: StoredMachine, code: TreeCode) {
    const { tree, timers } = root.record;
    const holder = { children: {} } as AnyMachineSnapshot;
    const records = tree ? attachChildren(holder, tree, code.machine) : [];
    this.#root = root;
    this.#code = code;
    this.#where = `the actor '${code.name}'`;
    this.#registry = new ChildRegistry(this.#where);
    this.#registry.open(childTableOf(holder));
    this.#rootRefs = holder.children;
    this.#childrenOf = Map.groupBy(this.#registry.all(), (it) => it.parent);
    this.#states = new Map(records.map(({ ref, state }) => [ref.$child, state]));
    this.#timers = timers;
  }

  /** Returns the root. Its snapshot has the children, and its lists have the work of the tree. */
  load(): LoadedMachine | Misfit {
    const { machine } = this.#code;
    try {
      const root = this.#load({ number: ROOT, machine, stored: this.#root, refs: this.#rootRefs });
      if ('problem' in root) return root;
      const timers = this.#finalTimers();
      const invokes = this.#finalInvokes();
      const table = this.#registry.close(root.snapshot, () => [timers, invokes]);
      if (table !== undefined) setChildTable(root.snapshot, table);
      const changes = { isUpgraded: this.#isUpgraded, hasEditedChildren: this.#isEdited };
      return { ...root, timers, invokes, ...changes };
    } catch (cause) {
      const remedy = 'Change the code that adds this child, or the result of migrate';
      return { problem: `a child cannot start: ${messageOf(cause)}`, remedy, cause };
    }
  }

  /** Loads a machine, and then its running child machines. */
  #load(parent: Parent): LoadedMachine | Misfit {
    const { number, machine, stored } = parent;
    const owner = number === ROOT ? undefined : number;
    const timers = this.#timers.filter((it) => it.owner === owner);
    const record = { ...stored.record, timers, invokes: this.#pendingOf(parent) };
    const loaded = this.#code.loaderOf(machine).load({ ...stored, record });
    if ('problem' in loaded) return inChild(stored, loaded);
    this.#isUpgraded ||= loaded.isUpgraded;
    this.#isEdited ||= loaded.fields !== record.fields;
    if (loaded.isUpgraded) this.#replaceTimers(owner, loaded.timers);
    const misfit = this.#replaceChildren(parent, record, loaded);
    if (misfit !== undefined) return inChild(stored, misfit);
    for (const { ref } of this.#childrenOf.get(number) ?? []) {
      const child = this.#registry.get(ref.$child);
      if (child.phase !== 'running' || child.kind !== 'machine') continue;
      const result = this.#load(this.#asParent(child));
      if ('problem' in result) return result;
      const { snapshot, version, fields } = result;
      this.#registry.change(ref.$child, { snapshot, version, fields });
      defineHidden(ref, { getSnapshot: () => snapshot });
    }
    return loaded;
  }

  #asParent(child: Child): Parent {
    const { ref, path, src } = child;
    const machine = child.logic as AnyStateMachine;
    const { own, overlaps, ...state } = this.#states.get(ref.$child) as ChildMachineRecord;
    const { isBinding } = this.#root.record;
    const flags = { ...(isBinding && { isBinding }), ...(overlaps && { overlaps }) };
    const record = { ...state, ...flags, timers: [], invokes: [] } as MachineState;
    const self = () => defineHidden(ref, { system: SYSTEM });
    const input = () => this.#inputOf(child);
    const edit = this.#root.edit && new FieldEdit(machine, record, { input, self });
    const stored = { ...this.#root, path, src, record, edit, self };
    return { number: ref.$child, machine, stored, refs: Object.fromEntries(own) };
  }

  /** The pending invokes and running children of a machine, as they are stored. */
  #pendingOf(parent: Parent): Pending[] {
    const { invokes } = this.#root.record;
    const flat = parent.number === ROOT ? invokes.filter((it) => it.child === undefined) : [];
    const pending = flat.map((invoke): Pending => {
      const logic = logicIn(parent.machine, invoke.src);
      return { ...invoke, hasLostLogic: logic !== undefined && kindOf(logic) !== 'job' };
    });
    for (const child of this.#childrenOf.get(parent.number) ?? []) {
      if (child.phase === 'stopped') continue;
      const { id, $child: number } = child.ref;
      const src = child.src as string;
      const job = invokes.find((it) => it.child === number);
      const input = child.input?.length === 0 ? undefined : this.#inputOf(child);
      pending.push({
        ...(job ?? { id, src, input, child: number }),
        isSpawned: !this.#wasInvoked(parent, child),
        hasState: child.kind !== 'job',
        hasLostLogic: continuedLogicOf(child, logicIn(parent.machine, src)) === undefined,
      });
    }
    return pending;
  }

  #wasInvoked({ machine, stored, refs }: Parent, { ref, src }: Child): boolean {
    const work = this.#code.loaderOf(machine).workOf(stored.record);
    return refs[ref.id] === ref && work.hasInvoke({ id: ref.id, src: src as string });
  }

  /** The references in the result are those of the table. Throws if the input was not stored. */
  #inputOf({ input: bytes, snapshot }: Child): unknown {
    return bytes === undefined ? snapshot.input : this.#registry.withOwnRefs(decodeInput(bytes));
  }

  /** Keeps, stops and adds the children of a loaded machine. */
  #replaceChildren(
    parent: Parent,
    record: MachineState,
    loaded: LoadedMachine,
  ): Misfit | undefined {
    const { snapshot, invokes, ended = [] } = loaded;
    const declarations = activeStatesOf(snapshot).flatMap((it) => it.invoke);
    const refs = Object.entries(snapshot.status === 'active' ? parent.refs : {}).filter(
      ([key, ref]) =>
        this.#wasInvoked(parent, this.#registry.get(ref.$child))
          ? declarations.some(({ id }) => id === key) && !isRenamed(ref, invokes)
          : !ended.includes(ref.id),
    );
    const kept = invokes.filter((it) => this.#continuedBy(parent, it) !== undefined);
    for (const { id, child, isSpawned, hasState } of record.invokes) {
      if (child === undefined || kept.some((it) => it.child === child)) continue;
      if ((isSpawned || hasState) && !ended.includes(id)) return stoppedChildMisfit(id);
      this.#stop(child);
    }
    for (const invoke of invokes) {
      const declared = declarations.find(({ id }) => id === invoke.id && !invoke.isSpawned);
      const settings = declared && { systemId: declared.systemId, isSynced: !!declared.onSnapshot };
      const ref = this.#place(parent, invoke, settings);
      if (ref !== undefined && declared !== undefined) refs.push([ref.id, ref]);
    }
    refs.push(...this.#spawnAdded(parent, loaded));
    snapshot.children = Object.fromEntries(refs);
    // An ended invoke stays a child, and ignores its events. `restore` does that for a root.
    for (const { id, src } of parent.number === ROOT || !loaded.ended ? [] : declarations) {
      if (Object.hasOwn(snapshot.children, id)) continue;
      const { ref } = this.#add(parent, { id, src: String(src) }, {});
      this.#stop(ref.$child);
      snapshot.children[id] = ref;
    }
    return undefined;
  }

  /** Returns the stored child that continues as this invoke, with its present logic. */
  #continuedBy({ machine }: Parent, { child: number, src }: Pending): Child | undefined {
    const child = number === undefined ? undefined : this.#registry.get(number);
    const logic = child && continuedLogicOf(child, logicIn(machine, src));
    return child && logic && { ...child, src, logic };
  }

  /** Continues or starts an invoke or a child. Returns undefined for a job outside the table. */
  #place(parent: Parent, pending: Pending, given: Settings | undefined): ChildRef | undefined {
    const { isSpawned, hasState, hasLostLogic, child: _, within, isSynced, ...rest } = pending;
    const { isStub, ...invoke } = rest;
    const { id, src, input } = invoke;
    const logic = logicIn(parent.machine, src);
    const kept = this.#continuedBy(parent, pending);
    const isJob = isJobLogic(kept?.logic ?? logic);
    if (isJob && parent.number === ROOT && !kept && !isSpawned && given?.systemId === undefined) {
      this.#invokes.push(invoke);
      return undefined;
    }
    const child = kept ?? this.#add(parent, invoke, {});
    const { $child: number } = child.ref;
    const settings = given ?? child;
    Object.assign(child.ref, { id });
    this.#isUpgraded ||=
      settings.systemId !== child.systemId || settings.isSynced !== child.isSynced;
    const path = [...parent.stored.path, id];
    const data = this.#dataWith(child, input, { isJob });
    this.#registry.add({
      ...child,
      path,
      isSynced: settings.isSynced,
      systemId: undefined,
      ...data,
    });
    if (settings.systemId !== undefined) this.#registry.register(settings.systemId, number);
    if (!isJob) return child.ref;
    const names = this.#registry.namesDownTo(parent.number) as string[];
    const place = { child: number, isSynced: settings.isSynced, within: names };
    this.#invokes.push({
      ...invoke,
      ...place,
      ...(child.logic === MACHINE_STUB && { isStub: true }),
    });
    if (!kept && parent.number === ROOT) this.#moveTimersOf(id, number);
    return child.ref;
  }

  /** The fields of a child that depend on its input. */
  #dataWith(child: Child, input: unknown, { isJob }: { isJob: boolean }): Partial<Child> {
    if (isJob) {
      const scope = { self: child.ref } as never;
      return { phase: 'running', ...firstStateOf(child.logic as AnyActorLogic, input, scope) };
    }
    if (child.phase === 'new') return { snapshot: jobSnapshot({ status: 'active', input }, []) };
    return input === undefined || !this.#isUpgraded ? {} : { input: encodeChildInput(input) };
  }

  /** Adds the children that the `context` function has spawned for the new fields. */
  #spawnAdded(parent: Parent, { snapshot, filled }: LoadedMachine): [string, ChildRef][] {
    const { spawns } = parent.stored.edit ?? {};
    const added: [string, ChildRef][] = [];
    const visit = (object: object): void => {
      const options = spawns?.get(object);
      if (options === undefined) return;
      spawns?.delete(object);
      const owner = { spec: { persist: true }, where: this.#where };
      const src = nameOfLogic(options, parent.machine, owner) as string;
      const { input, systemId, syncSnapshot: isSynced = false } = options;
      const { ref } = this.#add(parent, { id: options.id, src }, object);
      // A machine that finishes stops all its children, so a finished one must start none.
      if (snapshot.status !== 'active') {
        this.#stop(ref.$child);
        return;
      }
      const pending = { id: ref.id, src, input, child: ref.$child, isSpawned: true };
      this.#place(parent, pending, { systemId, isSynced });
      added.push([ref.id, ref]);
      visitObjects(input, visit);
    };
    for (const field of filled) visitObjects(snapshot.context[field], visit);
    return added;
  }

  /** Adds a child that has yet to start. `object` becomes its reference. */
  #add(parent: Parent, given: { id: string | undefined; src: string }, object: object): Child {
    const { path } = parent.stored;
    const { src } = given;
    const logic = logicIn(parent.machine, src);
    assertChildrenAllowed(this.#code.cluster, this.#where);
    if (logic === undefined) throw new Error(`the machine has no logic '${src}'`);
    const number = this.#registry.reserveNumber(path);
    const id = given.id ?? `x:${number}`;
    const ref = Object.assign(object, this.#root.self(), { $child: number, id }) as ChildRef;
    this.#registry.add({
      ref,
      parent: parent.number,
      path: [...path, id],
      src,
      logic,
      kind: 'job',
      systemId: undefined,
      isSynced: false,
      phase: 'new',
      snapshot: { status: 'active' },
      version: undefined,
      fields: undefined,
    });
    this.#isUpgraded = true;
    return this.#registry.get(number);
  }

  /** Stops a child and its descendants. */
  #stop(number: number): void {
    const { phase, snapshot } = this.#registry.get(number);
    if (phase === 'stopped') return;
    const stopped = {
      ...snapshot,
      status: 'stopped',
      ...('children' in snapshot && { children: {} }),
    };
    this.#registry.change(number, { ...STOPPED, snapshot: stopped });
    for (const { ref } of this.#childrenOf.get(number) ?? []) this.#stop(ref.$child);
  }

  /** The timers that stay keep their order, which decides between equal due times. */
  #replaceTimers(owner: number | undefined, edited: readonly Timer[]): void {
    const added = new Set(edited);
    const kept = this.#timers.filter((it) => it.owner !== owner || added.delete(it));
    const addressed = (it: Timer) => (owner && isOfAfter(it) ? { ...it, owner, child: owner } : it);
    this.#timers = [...kept, ...added.values().map(addressed)];
  }

  /** An invoke of the root has gained a `systemId`, so it has a number in the table now. */
  #moveTimersOf(id: string, child: number): void {
    this.#timers = this.#timers.map((timer) => {
      if (timer.invoke !== id || timer.child !== undefined) return timer;
      const { invoke, ...delayed } = timer;
      return { ...(timer.attempt ? timer : delayed), child };
    });
  }

  #finalTimers(): Timer[] {
    const hasStopped = (number?: number) =>
      number && this.#registry.get(number).phase === 'stopped';
    const timers = this.#timers.filter(({ owner, child, event }) => {
      return !hasStopped(owner) && !hasStopped(child) && event.type !== START_CHILDREN;
    });
    if (!this.#registry.all().some((it) => it.phase === 'new')) return timers;
    const dueMs = this.#root.nowMs();
    const start = { event: { type: START_CHILDREN }, delayMicros: 0, ...(dueMs && { dueMs }) };
    return [{ ...start, id: undefined, to: undefined, isCancellable: false }, ...timers];
  }

  /** Keeps the record's order, in which a start repeats the steps of stored outcomes. */
  #finalInvokes(): Invoke[] {
    const { invokes } = this.#root.record;
    const positionOf = ({ id, child, key }: Invoke): number => {
      const at = invokes.findIndex((it) => {
        return key === undefined ? it.id === id && it.child === child : it.key === key;
      });
      return at < 0 ? invokes.length : at;
    };
    const positions = new Map(this.#invokes.map((it) => [it, positionOf(it)]));
    return this.#invokes.sort((a, b) => Number(positions.get(a)) - Number(positions.get(b)));
  }
}

/** Returns the logic if the child can continue with it. A `new` child can start with any kind. */
function continuedLogicOf(child: Child, logic?: AnyActorLogic): AnyActorLogic | undefined {
  if (child.logic === MACHINE_STUB && isMachine(logic)) return MACHINE_STUB;
  return logic && (child.phase === 'new' || kindOf(logic) === child.kind) ? logic : undefined;
}

function isJobLogic(logic: AnyActorLogic | undefined): boolean {
  return logic === undefined || kindOf(logic) === 'job';
}

function isRenamed({ id, $child }: ChildRef, invokes: readonly Pending[]): boolean {
  return invokes.some((it) => it.child === $child && it.id !== id);
}

function stoppedChildMisfit(id: string): Misfit {
  return {
    problem: `the child '${id}' is running, and would stop with migrate's result`,
    remedy: `Keep the child and its logic, or make migrate return ended: ['${id}']`,
  };
}
