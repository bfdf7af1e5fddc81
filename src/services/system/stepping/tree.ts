/**
 * Runs the children of an actor inside the actor's step, in the order of XState's `Actor` class:
 *
 * 1. Each actor has a mailbox. An idle receiver handles an event at once, inside its sender's
 *    step. A busy receiver queues the event.
 * 2. Plain actions run during a transition. Sends, timers, starts and stops follow it, in order.
 * 3. A new child computes its first snapshot at its spawn. At its start, its own children start,
 *    then its entry actions run, and then it handles the queued events.
 * 4. A child's sends precede its snapshot event and its done event.
 * 5. Stopping a child empties its mailbox, and runs no exit action.
 *
 * `test/services/system/generated-trees.test.ts` compares the result with `createActor`.
 */
import type { AnyActorLogic, AnyEventObject, AnyMachineSnapshot, AnyStateMachine } from 'xstate';
import type { ClusterVersionSource } from '../../../../actors/cluster-version.js';
import { usage } from '../../../runtime/support/errors.js';
import {
  type Action,
  type Actor,
  initializerMemberOf,
  isMachine,
  kindOf,
  parentOf,
  privateMembersOf,
  type SendParams,
  type Snapshot,
} from '../../../runtime/xstate/internals.js';
import { watchDelays } from '../../../runtime/xstate/unknown-delays.js';
import {
  type Child,
  type ChildRef,
  childRefsIn,
  childTableOf,
  type Destination,
  defineHidden,
  FOR_CHILD,
  isChildRef,
  jobSnapshot,
  ROOT,
  START_CHILDREN,
  STOPPED,
  setChildTable,
  unknownFieldsOf,
} from '../child-table.js';
import type { SystemActor } from '../define.js';
import { MACHINE_STUB } from '../logics.js';
import type { SystemNames } from '../messaging/addresses.js';
import { assertEvent, plainEvent, RESTORED } from '../messaging/messages.js';
import { nameOfPeer, type Peer, peer, peerData, withSender } from '../messaging/peers.js';
import { mayBePeer, receiverOf } from '../messaging/receivers.js';
import { encodeChildInput } from '../storage/member-input.js';
import type { Invoke } from '../storage/records.js';
import { NO_KEY, refusing, unimplemented } from '../supported.js';
import { withCopiedAssignments } from './assignments.js';
import { ChildRegistry, scopeOf } from './child-registry.js';
import { ChildScope, type ScopeParts } from './child-scope.js';
import { type ActorScope, transition } from './fast-path.js';
import { withoutWildcards } from './machine-overrides.js';
import {
  assertChildrenAllowed,
  firstStateOf,
  isInvokedBy,
  nameOfLogic,
  type SpawnOptions,
  turnIntoRef,
} from './new-children.js';
import type { PendingWork } from './pending-work.js';

const STOP = { type: 'xstate.stop' };
/** Stands for the number of a child that has stopped. No timer or invoke has it between steps. */
const GONE = -1;
const DEFERRED_ACTIONS = new Set(
  ['sendTo', 'raise', 'cancel', 'emit', 'spawnChild'].map((name) => `xstate.${name}`),
);

/** The stepper, which has the root's snapshot and the timers and invokes of the whole tree. */
export interface TreeHost extends Pick<ScopeParts, 'system' | 'logger'> {
  readonly name: string;
  readonly spec: SystemActor;
  readonly host: {
    readonly names: SystemNames;
    readonly cluster?: ClusterVersionSource | undefined;
    newChildKey?(): string;
    hasStub?(child: Pick<Invoke, 'id' | 'src'>): boolean;
  };
  /** Receives an event that is sent to a child between the steps. */
  sendLate(event: AnyEventObject, to: ChildRef): void;
  /** See `StepperOptions.laterSnapshot`. */
  laterSnapshot?(): AnyMachineSnapshot | undefined;
  readonly self: Peer;
  readonly work: PendingWork;
  snapshot(): AnyMachineSnapshot;
  /** Lets the root handle an event. */
  transition(event: AnyEventObject): void;
  /** Performs an action that involves no child. `owner` is undefined for the root. */
  perform(action: Action, owner: number | undefined): void;
  /** Counts a start or a step of a child for which XState reports no microstep. */
  noteStep(child: Child, event: AnyEventObject, after: Snapshot): void;
}

export class Tree {
  readonly root: ChildScope;
  readonly #host: TreeHost;
  readonly #parts: ScopeParts;
  readonly #where: string;
  readonly #registry: ChildRegistry;
  #isOpen = false;
  /** The exception that fails the whole step, although a child or an action may have caught it. */
  #fatal: { readonly error: unknown } | undefined;
  /** The last name in this step for which `system.get` has returned undefined. */
  #unknownName: string | undefined;

  constructor(host: TreeHost) {
    const { system, logger } = host;
    this.#host = host;
    this.#where = `the actor '${host.name}'`;
    this.#registry = new ChildRegistry(this.#where);
    this.#parts = { system, logger, execute: this.execute.bind(this) };
    this.root = new ChildScope(ROOT, host.self, this.#parts);
  }

  /** The children in the current step, or else in the stepper's snapshot. */
  get children(): ChildRegistry {
    if (!this.#isOpen) this.#registry.open(childTableOf(this.#host.snapshot()));
    return this.#registry;
  }

  /** Begins a step from the children of this snapshot. */
  open(from: AnyMachineSnapshot | undefined): void {
    this.#registry.open(childTableOf(from));
    this.#isOpen = true;
    this.#fatal = undefined;
    this.#unknownName = undefined;
  }

  /** Lets the root handle its remaining events, and returns its snapshot with the new children. */
  close(): AnyMachineSnapshot {
    this.root.runDeferred();
    this.#flush(this.root);
    if (this.#fatal !== undefined) throw this.#fatal.error;
    let snapshot = this.#host.snapshot();
    if (snapshot.status !== 'active') this.#haltChildrenOf(ROOT);
    const { work } = this.#host;
    const table = this.#registry.close(snapshot, () => [...work.timers.values(), ...work.invokes]);
    if (table !== childTableOf(snapshot)) {
      snapshot = { ...snapshot };
      setChildTable(snapshot, table);
    }
    this.#isOpen = false;
    return snapshot;
  }

  /** Ends a step that has failed. */
  abort(): void {
    this.root.clear();
    for (const { ref } of this.#registry.all()) scopeOf(ref)?.clear();
    this.#isOpen = false;
  }

  /** Handles the input of a step. */
  receive(input: AnyEventObject, destination: Destination | undefined): void {
    if (destination === undefined) {
      if (input.type === START_CHILDREN) this.#startAdded();
      else this.#send(ROOT, this.#withOwnRefs(input));
      return;
    }
    const { to, isOutcome } = destination;
    if (input.type === FOR_CHILD) assertEvent(destination.event);
    const event = this.#withOwnRefs(destination.event);
    const number = typeof to === 'number' ? to : (this.#numberOf(to) ?? GONE);
    if (isOutcome) this.#settle(this.#registry.get(number), event);
    else if (event.type !== RESTORED || number === GONE) this.#send(number, event);
    else {
      const snapshot = this.#registry.get(number).snapshot as AnyMachineSnapshot;
      withoutWildcards(snapshot, event, () => this.#send(number, event));
    }
  }

  /** A reference may come back in a message. Most events have no object, and need no search. */
  #withOwnRefs(event: AnyEventObject): AnyEventObject {
    for (const key in event) {
      if (typeof event[key] === 'object') return this.#registry.withOwnRefs(event);
    }
    return event;
  }

  /** Handles an event that the root sends to itself, or that an action passes to its `send`. */
  sendToSelf(event: AnyEventObject): void {
    this.#send(ROOT, withSender(plainEvent(event), this.#host.name));
  }

  /** Call this once the root has its first snapshot. */
  startRoot(): void {
    this.root.isNew = false;
    this.#startChildrenIn(this.#host.snapshot());
  }

  /** Implements `system.get`. */
  lookUp(name: string): unknown {
    if (typeof name !== 'string') return undefined;
    const child = this.children.withSystemId(name);
    if (child !== undefined) return child.ref;
    if (mayBePeer(name, this.#host.host.names)) return peer(name);
    this.#unknownName = name;
    return undefined;
  }

  /** Gives a child its `systemId`. Throws if another child has that name. */
  register(systemId: string, ref: ChildRef): void {
    this.#registry.register(systemId, ref.$child);
  }

  /** Frees the `systemId` of a child. */
  unregister({ $child: number }: ChildRef): void {
    if (this.#registry.get(number).systemId) this.#registry.change(number, { systemId: undefined });
  }

  /** Turns an actor that XState is constructing into a child. */
  adopt(actor: Actor): void {
    const { spec, host, self } = this.#host;
    const options = actor.options as SpawnOptions;
    assertChildrenAllowed(host.cluster, this.#where);
    const creator = parentOf(actor);
    const parent = isChildRef(creator) ? this.#registry.get(creator.$child) : undefined;
    const src = nameOfLogic(options, parent?.logic ?? spec.machine, { spec, where: this.#where });
    const number = this.#registry.reserveNumber(parent?.path ?? []);
    const id = options.id ?? `x:${number}`;
    const logic = this.#stubbed(actor.logic, id, src);
    const child: Child = {
      ref: turnIntoRef(actor, { ...peerData(self.$peer), $child: number, id }),
      parent: parent?.ref.$child ?? ROOT,
      path: [...(parent?.path ?? []), id],
      src,
      logic,
      kind: kindOf(logic),
      systemId: undefined,
      isSynced: options.syncSnapshot === true,
      phase: 'new',
      snapshot: undefined as never,
      version: isMachine(logic) ? logic.version : undefined,
      fields: undefined,
    };
    this.#registry.add(child);
    const scope = this.bind(child);
    Object.assign(scope, { isNew: true, isBusy: true });
    const initialize = (): void => this.#initialize(scope, logic, options.input);
    defineHidden(child.ref, initializerMemberOf(initialize));
  }

  /** Gives a reference its methods. With `scope`, it replaces an earlier reference to its child. */
  bind({ ref, parent, logic, src, systemId }: Child, given?: ChildScope): ChildScope {
    const { name, system, self, host } = this.#host;
    if (host.newChildKey !== undefined) ref.$key ??= host.newChildKey();
    if (isMachine(logic)) watchDelays(logic);
    defineHidden(ref, { sessionId: `${name}/${ref.$child}` });
    const scope = given ?? new ChildScope(ref.$child, ref, this.#parts);
    scope.ref = ref;
    const current = (): Child | undefined => this.children.find(ref) ?? scope.dropped;
    const refuse = refusing('subscribe(), on() or stop() of a child', this.#where);
    Object.defineProperty(ref, 'idempotencyKey', NO_KEY);
    const forXState = privateMembersOf({
      parent: parent === ROOT ? self : this.children.get(parent).ref,
      snapshot: () => current()?.snapshot,
      phase: () => current()?.phase ?? 'stopped',
    });
    defineHidden(ref, forXState);
    defineHidden(ref, {
      scope,
      system,
      systemId,
      src: src ?? logic,
      getSnapshot: () => (this.#laterChild(ref) ?? current())?.snapshot,
      start: () => current()?.phase === 'new' && this.#start(ref.$child),
      send: (event: AnyEventObject): void => {
        if (this.#isOpen) this.#send(this.#numberOf(ref) as number, event);
        else this.#host.sendLate(event, ref);
      },
      subscribe: refuse,
      on: refuse,
      stop: refuse,
      // RxJS subscribes through this method.
      [Reflect.get(Symbol, 'observable') ?? '@@observable']: refuse,
    });
    return scope;
  }

  /** Receives each action. With `lacksTarget`, XState has used `self` for a missing target. */
  execute(scope: ChildScope, action: Action, lacksTarget = this.#unknownName !== undefined): void {
    const { type } = action;
    if (type === 'xstate.sendTo' && lacksTarget) this.#checkTarget(scope, action);
    if (scope.isNew) scope.deferred.push(() => this.execute(scope, action, false));
    else if (type === 'xstate.stopChild') this.#stopChild(scope, action);
    else if (DEFERRED_ACTIONS.has(type)) scope.deferred.push(() => this.#perform(scope, action));
    else this.#host.perform(action, ownerOf(scope));
  }

  /** Once the member was evicted, a reference that code has kept reads its child there. */
  #laterChild(ref: ChildRef): Child | undefined {
    const child = childTableOf(this.#host.laterSnapshot?.())?.byNumber.get(ref.$child);
    return child?.ref.id === ref.id && child.ref.$key === ref.$key ? child : undefined;
  }

  /** XState would send the event to `self`, so a misspelled name would lose the message. */
  #checkTarget(scope: ChildScope, { params }: Action): void {
    const { to, targetId, event } = params as SendParams & { readonly targetId?: string };
    if (to !== scope.ref || targetId !== undefined) return;
    const { name, host } = this.#host;
    if (this.#unknownName !== undefined) receiverOf({ $peer: this.#unknownName }, host.names, name);
    const problem = `${this.#where} sends '${event.type}' to undefined`;
    throw usage(`${problem}; check the name that it has passed to system.get, or send to self`);
  }

  #perform(scope: ChildScope, action: Action): void {
    const { type } = action;
    const params = action.params as SendParams & { actorRef?: unknown; src?: unknown };
    const owner = ownerOf(scope);
    if (type === 'xstate.sendTo') this.#sendTo(scope, action);
    else if (type === 'xstate.spawnChild' && params.actorRef === undefined) {
      throw unimplemented('actor logic', String(params.src), this.#where);
    } else if (type === 'xstate.spawnChild' && isChildRef(params.actorRef)) {
      this.#start(params.actorRef.$child);
    } else if (type === 'xstate.raise' && owner !== undefined) {
      this.#host.work.delay(params, { to: undefined, owner, child: owner });
    } else if (type !== 'xstate.emit' || owner === undefined) this.#host.perform(action, owner);
  }

  #sendTo(scope: ChildScope, action: Action): void {
    const params = action.params as SendParams;
    const { event, to } = params;
    const owner = ownerOf(scope);
    const number = this.#numberOf(to);
    if (number === undefined) {
      if (nameOfPeer(to) !== undefined) this.#registry.noteSent([event, (to as Peer).$input]);
      this.#host.perform(action, owner);
    } else if (number === ROOT && owner === undefined) {
      if (!this.#host.work.delay(params, { to: this.#host.name })) this.sendToSelf(event);
    } else if (params.delay !== undefined) {
      const child = number === ROOT ? undefined : number;
      this.#host.work.delay(params, {
        to: undefined,
        ...(owner && { owner }),
        ...(child && { child }),
      });
      if (number === GONE) this.#host.work.cancelWorkOf(GONE);
    } else if (event.type !== 'xstate.error') this.#send(number, event);
    else this.#send(number, endEvent(scope.id, { status: 'error', error: event['data'] }));
  }

  /** Returns undefined if the target is outside the tree. */
  #numberOf(target: unknown): number | undefined {
    const { self } = this.#host;
    if (!isChildRef(target)) {
      // A stored copy of `self` has got its methods back.
      const { getSnapshot } = (target ?? {}) as Partial<Actor>;
      return getSnapshot === (self as unknown as Actor).getSnapshot ? ROOT : undefined;
    }
    const child = this.#registry.find(target);
    if (child !== undefined) return child.phase === 'stopped' ? GONE : target.$child;
    return target.$peer === self.$peer ? GONE : undefined;
  }

  #send(number: number, event: AnyEventObject): void {
    const child = number === ROOT ? undefined : this.#registry.get(number);
    if (number === GONE || child?.phase === 'stopped') return;
    const scope = child === undefined ? this.root : scopeOf(child.ref);
    scope.mailbox.push(event);
    if (!scope.isBusy) this.#flush(scope);
  }

  #flush(scope: ChildScope): void {
    scope.isBusy = true;
    for (let event = scope.mailbox.shift(); event !== undefined; event = scope.mailbox.shift()) {
      if (scope === this.root) this.#processInRoot(event);
      else this.#process(scope, event);
    }
    scope.isBusy = false;
  }

  #processInRoot(event: AnyEventObject): void {
    if (this.#host.snapshot().status !== 'active') return;
    try {
      this.#host.transition(event);
      this.root.runDeferred();
    } catch (error) {
      this.#fatal ??= { error };
      throw error;
    }
  }

  #process(scope: ChildScope, event: AnyEventObject): void {
    const child = this.#registry.get(scope.number);
    const { kind, snapshot } = child;
    if (kind === 'job' && event !== STOP) {
      this.#host.work.sendToJob(scope.number, event);
      return;
    }
    let next: Snapshot;
    try {
      if (kind === 'job') next = endedJob(snapshot, { status: 'stopped' });
      else next = this.#nextSnapshot(child, scope, event);
      if (kind === 'reducer') this.#host.noteStep(child, event, next);
    } catch (error) {
      this.#fail(scope, error);
      return;
    }
    this.#update(scope, next);
    if (event === STOP) this.#halt(scope.number);
  }

  #nextSnapshot(child: Child, given: ChildScope, event: AnyEventObject): Snapshot {
    const { kind, src, logic, snapshot } = child;
    const scope = given as unknown as ActorScope;
    if (kind === 'reducer') return (logic as AnyActorLogic).transition(snapshot, event, scope);
    const machine = logic as AnyStateMachine;
    const from = snapshot as AnyMachineSnapshot;
    if (src !== undefined) return transition(machine, from, event, scope);
    return withCopies(machine, () => transition(machine, from, event, scope));
  }

  #initialize(scope: ChildScope, logic: AnyActorLogic, input: unknown): void {
    let state: Partial<Child>;
    try {
      const first = () => firstStateOf(logic, input, scope);
      state = this.#registry.get(scope.number).src ? first() : withCopies(logic, first);
    } catch (error) {
      state = { snapshot: { status: 'error', output: undefined, error } };
    }
    const keepsInput = this.#host.spec.persist && kindOf(logic) !== 'job';
    const stored = keepsInput ? encodeChildInput(input) : undefined;
    this.#registry.change(scope.number, { ...state, input: stored });
    if (state.snapshot?.status === 'error') this.#rethrowIfFatal(state.snapshot.error);
  }

  #stubbed(logic: AnyActorLogic, id: string, src = id): AnyActorLogic {
    return isMachine(logic) && this.#host.host.hasStub?.({ id, src }) ? MACHINE_STUB : logic;
  }

  /** Starts the children that a deploy has added. All have a snapshot before the first starts. */
  #startAdded(): void {
    const added = this.#registry.all().filter((it) => it.phase === 'new');
    const scopes = added.toArray().map(({ ref, src, logic: named, snapshot }) => {
      const logic = this.#stubbed(named as AnyActorLogic, ref.id, src);
      const scope = Object.assign(scopeOf(ref), { isNew: true, isBusy: true });
      const version = isMachine(logic) ? logic.version : undefined;
      this.#registry.change(scope.number, { logic, kind: kindOf(logic), version });
      this.#initialize(scope, logic, snapshot.input);
      return scope;
    });
    for (const { number } of scopes) this.#start(number);
  }

  #start(number: number): void {
    const child = this.#registry.get(number);
    const { ref, phase, snapshot, kind } = child;
    if (phase !== 'new') return;
    const scope = scopeOf(ref);
    this.#registry.change(number, { phase: 'running' });
    scope.isNew = false;
    if (snapshot.status === 'error') {
      this.#end(number);
      return;
    }
    // A job reports its own snapshots, including the first one.
    if (kind === 'job') this.#host.work.invoke(this.#invokeOf(child), {} as Actor);
    else {
      this.#host.noteStep(child, { type: 'xstate.init' }, snapshot);
      this.#startChildrenIn(snapshot);
      this.#update(scope, snapshot);
    }
    this.#flush(scope);
  }

  #startChildrenIn(snapshot: Snapshot): void {
    if (snapshot.status !== 'active') return;
    for (const [, { $child: number }] of childRefsIn(snapshot)) {
      if (this.#registry.get(number).snapshot.status === 'active') this.#start(number);
    }
  }

  #invokeOf({ ref, src, parent, logic, snapshot, isSynced }: Child): Invoke {
    const within = this.#registry.namesDownTo(parent);
    const { id, $child: child } = ref;
    const stub = logic === MACHINE_STUB && { isStub: true as const };
    const invoke = { id, src: src ?? id, input: snapshot.input, child, isSynced, ...stub };
    if (src === undefined || within.includes(undefined)) return defineHidden(invoke, { logic });
    return { ...invoke, within: within as string[] };
  }

  /** Ends a job. As in a flat machine, only the event has the result of an invoked one. */
  #settle({ ref, src, logic, parent, snapshot }: Child, event: AnyEventObject): void {
    const owner = parent === ROOT ? this.#host.spec.machine : this.#registry.get(parent).logic;
    const { output, error } = event;
    const result = { status: 'error' in event ? 'error' : 'done', output, error };
    const isInvoked = logic !== MACHINE_STUB && isInvokedBy(owner as AnyStateMachine, ref.id, src);
    const kept = isInvoked
      ? jobSnapshot({ status: result.status }, [...unknownFieldsOf(snapshot), 'output', 'error'])
      : endedJob(snapshot, result);
    this.#registry.change(ref.$child, { snapshot: kept });
    this.#end(ref.$child, result);
  }

  #update(scope: ChildScope, snapshot: Snapshot): void {
    const { number } = scope;
    if (snapshot !== this.#registry.get(number).snapshot)
      this.#registry.change(number, { snapshot });
    try {
      scope.runDeferred();
    } catch (error) {
      this.#fail(scope, error);
      return;
    }
    const { isSynced, parent } = this.#registry.get(number);
    if (snapshot.status === 'done' || snapshot.status === 'error') this.#end(number);
    else if (isSynced && snapshot.status === 'active') {
      this.#send(parent, { type: `xstate.snapshot.${scope.id}`, snapshot });
    }
  }

  /** Passes a child's exception to its parent. */
  #fail({ number }: ChildScope, error: unknown): void {
    this.#rethrowIfFatal(error);
    const { snapshot } = this.#registry.get(number);
    this.#registry.change(number, { snapshot: { ...snapshot, status: 'error', error } });
    this.#end(number);
  }

  /** An `onError` must not hide a limit, or a feature that a system refuses. */
  #rethrowIfFatal(error: unknown): void {
    if (Object(error).code === 'USAGE') this.#fatal ??= { error };
    if (this.#fatal !== undefined) throw this.#fatal.error;
  }

  #end(number: number, result = this.#registry.get(number).snapshot): void {
    const { ref, parent } = this.#registry.get(number);
    this.#halt(number);
    this.#send(parent, endEvent(ref.id, result));
  }

  #stopChild(scope: ChildScope, action: Action): void {
    const { params: target } = action;
    const child = isChildRef(target) ? this.#registry.find(target) : undefined;
    if (child === undefined) {
      if (!isChildRef(target) || this.#numberOf(target) === undefined)
        scope.deferred.push(() => this.#host.perform(action, ownerOf(scope)));
      return;
    }
    this.#unregisterAll(child);
    const stop = (): void => {
      const problem = `Cannot stop child actor ${child.ref.id} of ${scope.id}`;
      if (child.parent !== scope.number) throw new Error(`${problem} because it is not a child`);
      this.#stop(child.ref.$child);
    };
    if (child.phase === 'running') scope.deferred.push(stop);
    else stop();
  }

  #unregisterAll(child: Child): void {
    for (const [, ref] of childRefsIn(child.snapshot ?? {})) {
      this.#unregisterAll(this.#registry.get(ref.$child));
    }
    this.unregister(child.ref);
  }

  #stop(number: number): void {
    const { ref, phase } = this.#registry.get(number);
    if (phase === 'new') this.#halt(number);
    else if (phase === 'running') {
      scopeOf(ref).mailbox.length = 0;
      this.#send(number, STOP);
    }
  }

  /** Ends all work of a child. XState would leave the children of one that has thrown running. */
  #halt(number: number): void {
    const { ref, phase } = this.#registry.get(number);
    if (phase === 'stopped') return;
    this.#registry.change(number, STOPPED);
    this.#host.work.cancelWorkOf(number);
    scopeOf(ref).mailbox.length = 0;
    scopeOf(ref).deferred.length = 0;
    this.#haltChildrenOf(number);
  }

  #haltChildrenOf(number: number): void {
    const left = this.#registry
      .all()
      .filter((it) => it.parent === number && it.phase !== 'stopped');
    for (const { ref } of left.toArray()) this.#stop(ref.$child);
  }
}

function ownerOf({ number }: ChildScope): number | undefined {
  return number === ROOT ? undefined : number;
}

function endEvent(actorId: string, { status, output, error }: Snapshot): AnyEventObject {
  const type = `xstate.${status}.actor.${actorId}`;
  return status === 'done' ? { type, output, actorId } : { type, error, actorId };
}

function endedJob(before: Snapshot, end: Snapshot): Snapshot {
  return jobSnapshot({ output: undefined, error: undefined, ...end }, unknownFieldsOf(before));
}

/** The stepper copies the assignments of all named machines, but not of one that has no name. */
function withCopies<T>(logic: AnyActorLogic, step: () => T): T {
  const copying = isMachine(logic) ? withCopiedAssignments(logic) : undefined;
  return copying === undefined ? step() : copying(step);
}
