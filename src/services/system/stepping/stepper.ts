/**
 * Steps an ordinary XState machine for the actor loop. XState's own `transition` selects the
 * transitions and resolves the actions. This file supplies its actor scope, which runs plain
 * actions and turns the built-in ones into effects. `pending-work.ts` has the timers and invokes.
 * While the machine has children, `tree.ts` decides when each event and each action has its turn.
 *
 * `test/services/system/generated.system.test.ts` compares the result with `createActor`.
 */

import type { AnyEventObject, AnyMachineSnapshot, AnyTransitionDefinition } from 'xstate';
import type { Address } from '../../../../actors/ports.js';
import { visitObjects } from '../../../runtime/structured/visit-objects.js';
import { ConclaveError, messageOf, usage } from '../../../runtime/support/errors.js';
import type { Action, Actor, Inspection, SendParams } from '../../../runtime/xstate/internals.js';
import { runPlainAction } from '../../../runtime/xstate/plain-action.js';
import { refusingUnknownDelays, watchDelays } from '../../../runtime/xstate/unknown-delays.js';
import {
  type ChildRef,
  type ChildTable,
  checkedSnapshotOf,
  childRefsIn,
  childTableOf,
  destinationOf,
  FOR_CHILD,
  isChildRef,
  ROOT,
  setChildTable,
} from '../child-table.js';
import { declaresChildren } from '../logics.js';
import { mayBeReliable } from '../messaging/addresses.js';
import {
  assertEvent,
  encodeMessage,
  oversizedError,
  plainEvent,
  RESTORED,
  STORED_MESSAGE_BYTES_MAX,
} from '../messaging/messages.js';
import { nameOfPeer, type Peer, peer, peerData, withSender } from '../messaging/peers.js';
import { receiverOf } from '../messaging/receivers.js';
import { policyOf } from '../promise-options.js';
import { listOfFields } from '../storage/initial-fields.js';
import { encodeInput } from '../storage/member-input.js';
import {
  type ActorState,
  encodeRecord,
  type Invoke,
  readRecord,
  stateOf,
  type Timer,
  versionOf,
} from '../storage/records.js';
import {
  NO_KEY,
  namesInvoke,
  oldXStateError,
  refusing,
  unimplemented,
  unsupported,
} from '../supported.js';
import { type WithCopies, withCopiedAssignments } from './assignments.js';
import { dataOf, scopeOf } from './child-registry.js';
import { type ActorScope, transition } from './fast-path.js';
import { withFreshContext, withoutWildcards } from './machine-overrides.js';
import { isFlatInvoke } from './new-children.js';
import { PendingWork } from './pending-work.js';
import { copiedData } from './plain-data.js';
import type { Checkpoint, Effect, Step, StepperOptions, StepperState } from './step-types.js';
import { Tree } from './tree.js';

export { ATTEMPT_TIMEOUT, DELAY_MICROS_MAX, delayMicrosOf } from './pending-work.js';
export type * from './step-types.js';

/** A step with more microsteps fails. Otherwise a cycle of transitions would exhaust the memory. */
const MICROSTEPS_MAX = 100_000;
/** The receiver of a message that leaves the machine. */
interface Receiver extends Pick<Timer, 'mayCreate' | 'input'> {
  readonly to: Address;
}

export class MachineStepper {
  snapshot!: AnyMachineSnapshot;
  /** Whether the last step has taken a transition with a target or an action. */
  hasTakenTransition = false;
  /** Whether the last step has failed because no transition handles an invoke's error. */
  hasUnhandledError = false;
  readonly work: PendingWork;
  readonly #options: StepperOptions;
  readonly #scope: ActorScope;
  readonly #withCopies: WithCopies | undefined;
  readonly #declaresChildren: boolean;
  /** Events that the machine has sent to itself. As in XState, no other event can overtake them. */
  readonly #ownEvents: AnyEventObject[] = [];
  /** `self.send()` queues its event at once, but `sendTo(self)` only after the transition. */
  #deferredEvents: AnyEventObject[] | undefined;
  /** As in XState, the first actions wait until `self.getSnapshot()` has a result. */
  #firstActions: Action[] | undefined;
  /** Runs the children. It is created on demand, so a flat machine pays nothing for it. */
  #knownTree: Tree | undefined;
  /** That tree during a step that may involve children. */
  #tree: Tree | undefined;
  #microsteps = 0;
  #version: ActorState['version'];
  #fields: ActorState['fields'];
  #input: ActorState['input'];

  constructor(options: StepperOptions) {
    this.#options = options;
    this.work = new PendingWork(options);
    this.#scope = this.#createScope() as never;
    this.#withCopies = withCopiedAssignments(options.spec.machine);
    this.#declaresChildren = declaresChildren(options.spec.machine);
    watchDelays(options.spec.machine);
  }

  get state(): ActorState {
    const { snapshot } = this;
    const timers = [...this.timers.values()];
    const invokes = [...this.work.invokes];
    const input = this.#input;
    return { snapshot, timers, invokes, version: this.#version, fields: this.#fields, input };
  }

  /** The pending timers, by their names in the actor's timer port. */
  get timers(): ReadonlyMap<string, Timer> {
    return this.work.timers;
  }

  /** `ownInput` is the input with which a member is created. It replaces that of the family. */
  initial(ownInput?: unknown): Step {
    const { spec } = this.#options;
    this.#version = versionOf(spec);
    this.#input = spec.persist ? encodeInput(ownInput) : undefined;
    const actions: Action[] = [];
    this.#firstActions = actions;
    return this.#run(() => {
      const fresh = copiedData();
      const input = fresh(ownInput === undefined ? spec.input : ownInput, 'declared');
      const start = () => spec.machine.getInitialSnapshot(this.#rootScope(), input);
      const freshContext: typeof fresh = (data, origin) => {
        if (spec.persist) this.#fields = listOfFields(data);
        return fresh(data, origin);
      };
      this.#enter(withFreshContext(spec.machine, freshContext, start));
      this.#firstActions = undefined;
      this.#tree?.startRoot();
      for (const action of actions) this.#execute(action);
    });
  }

  /** Continues from a stored state. It runs no action, but starts the timers and invokes again. */
  restore(stored: ActorState): Step {
    this.#version = versionOf(this.#options.spec, stored);
    this.#fields = stored.fields;
    this.#input = stored.input;
    this.snapshot = stored.snapshot;
    return this.#run(() => {
      this.#revive(stored);
      this.work.restore(stored);
    });
  }

  step(event: AnyEventObject): Step {
    return this.#run(() => {
      if (this.#options.spec.retries !== undefined && this.work.retries(event)) return;
      if (this.#tree !== undefined) this.#stepTree(this.#tree, event);
      // The actor has no children now, so the child for which this event is meant has stopped.
      else if (this.#knownTree !== undefined && destinationOf(event) !== undefined) return;
      else if (event.type !== RESTORED) this.#transition(event);
      else withoutWildcards(this.snapshot, event, () => this.#transition(event));
    });
  }

  /** Performs a delayed `sendTo`, or starts the next attempt. The machine takes no step. */
  sendDelayed(timer: Timer): Step {
    const { event, invoke, attempt } = timer;
    return this.#run(() => {
      if (attempt === 'next') this.work.startAttempt(this.work.invokeOf(timer) as Invoke);
      else if (invoke !== undefined)
        this.work.sendToInvoke(invoke, { event, to: this.snapshot.children[invoke] });
      else this.#send(timer as Receiver, event);
    });
  }

  checkpoint(): Checkpoint {
    return this.work.checkpoint(this.snapshot);
  }

  /** Undoes a failed step, apart from the changes that it has made to data in place. */
  rollBack(checkpoint: Checkpoint): void {
    this.snapshot = checkpoint.snapshot;
    this.work.rollBack(checkpoint);
  }

  /** Call this once a step can no longer be rolled back. */
  commit(): void {
    this.work.commit();
  }

  save(): StepperState {
    return { ...this.checkpoint(), timers: new Map(this.timers) };
  }

  /** Continues from a result of `save`. Later steps change its timers, so pass a copy. */
  load(state: StepperState): void {
    this.snapshot = state.snapshot;
    this.work.load(state);
    // `replaceData` may have given the scopes to the references of a later state.
    for (const { ref } of childTableOf(state.snapshot)?.byNumber.values() ?? []) {
      scopeOf(ref).ref = ref;
    }
  }

  /** Replaces all data with an earlier copy of it. The timers and invokes keep running. */
  replaceData(state: ActorState): void {
    const { snapshot, timers, invokes } = state;
    const replaced = childTableOf(this.snapshot);
    const children = { ...this.snapshot.children, ...Object.fromEntries(childRefsIn(snapshot)) };
    const { context, output } = snapshot;
    // The caller of a step may already hold the snapshot, so `encode` needs the same object.
    Object.assign(this.snapshot, { context, output, children });
    if (replaced !== undefined) setChildTable(this.snapshot, childTableOf(snapshot));
    this.#revive(state, replaced);
    for (const [at, timer] of [...this.timers.values()].entries()) Object.assign(timer, timers[at]);
    for (const [at, invoke] of [...this.work.invokes].entries()) invoke.input = invokes[at]?.input;
  }

  /**
   * Returns the record of a persistent actor's `state`. The copy of an error loses its class and
   * some fields. After a new error, the machine therefore continues with the record's data, as it
   * would after a restart.
   */
  encode(state: ActorState, headerBytes?: number): Uint8Array {
    let hasNewError = false;
    const { cluster } = this.#options.host;
    const record = encodeRecord(state, headerBytes, cluster, () => (hasNewError = true));
    if (!hasNewError) return record;
    const stored = readRecord(record);
    this.replaceData(stateOf(stored, { ...this.snapshot, context: stored.context }));
    return record;
  }

  /** A copy of `self` has only its address. This gives each copy in the value its methods back. */
  reviveSelf(value: unknown): void {
    const { self } = this.#scope;
    const address = nameOfPeer(self);
    visitObjects(value, (object) => {
      if (nameOfPeer(object) !== address || 'send' in object || Object.isFrozen(object)) return;
      if (isChildRef(object)) return;
      // The copy may be a result of `member`, which must still create the member when passed on.
      const { $mayCreate: _, ...members } = Object.getOwnPropertyDescriptors(self);
      Object.defineProperties(object, members);
    });
  }

  /** Removes an invoke that has settled. With `retries`, the step for its outcome does that. */
  takeInvoke(invoke: Invoke): void {
    if (this.snapshot.status === 'active' && policyOf(this.#options.spec, invoke)) return;
    this.work.remove(invoke);
  }

  /** Returns the child that receives the events of an invoke. Undefined stands for the root. */
  parentOf({ child }: Invoke): ChildRef | undefined {
    if (child === undefined) return undefined;
    const { byNumber } = childTableOf(this.snapshot) ?? {};
    return byNumber?.get(byNumber.get(child)?.parent ?? ROOT)?.ref;
  }

  /** The running children that have a `systemId`, by that name. */
  namedChildren(): Record<string, ChildRef> {
    const named = this.#knownTree?.children.all().filter((it) => it.systemId !== undefined);
    return Object.fromEntries(named?.map(({ systemId, ref }) => [systemId, ref]) ?? []);
  }

  /** Whether the event is a message for a child that has stopped. */
  isForStoppedChild({ type, to }: AnyEventObject): boolean {
    if (type !== FOR_CHILD || !isChildRef(to)) return false;
    return this.#knownTree?.children.find(to)?.phase !== 'running';
  }

  get #where(): string {
    return `the actor '${this.#options.name}'`;
  }

  /** The snapshot that `self` and the references to children read. */
  get #visibleSnapshot(): AnyMachineSnapshot {
    return checkedSnapshotOf(this.#options.name) ?? this.snapshot;
  }

  #rootScope(): ActorScope {
    return (this.#tree?.root as ActorScope | undefined) ?? this.#scope;
  }

  /** Gives the references in decoded data their methods. `replaced` has the same children. */
  #revive({ snapshot, timers, invokes }: ActorState, replaced?: ChildTable): void {
    this.reviveSelf(snapshot.context);
    if (!this.#declaresChildren && childTableOf(snapshot) === undefined) return;
    const children = [...(childTableOf(snapshot)?.byNumber.values() ?? [])];
    for (const child of children) {
      const earlier = replaced?.byNumber.get(child.ref.$child);
      this.#knownTree?.bind(child, earlier && scopeOf(earlier.ref));
    }
    const data = [timers, invokes, children.map(({ ref, snapshot }) => [ref, dataOf(snapshot)])];
    const stored = children[0]?.ref.$peer;
    const present = nameOfPeer(this.#scope.self);
    // The record is from a server with another name.
    if (stored !== undefined && stored !== present) {
      visitObjects([snapshot.context, data], (object) => {
        if (nameOfPeer(object) === stored) Object.assign(object, { $peer: present });
      });
      this.reviveSelf(snapshot.context);
    }
    this.reviveSelf(data);
  }

  #run(begin: () => void): Step {
    const effects: Effect[] = [];
    this.work.begin(effects);
    this.#microsteps = 0;
    this.hasTakenTransition = false;
    this.hasUnhandledError = false;
    if (this.#declaresChildren || childTableOf(this.snapshot) !== undefined) this.#openTree();
    try {
      const complete = (): void => this.#complete(begin);
      if (this.#withCopies === undefined) refusingUnknownDelays(complete);
      else this.#withCopies(() => refusingUnknownDelays(complete));
    } catch (error) {
      this.#ownEvents.length = 0;
      this.#deferredEvents = undefined;
      this.#firstActions = undefined;
      this.#tree?.abort();
      throw this.#explained(error);
    } finally {
      this.#tree = undefined;
      this.work.end();
    }
    return [this.snapshot, effects];
  }

  /** Continues the step until the machine has handled its own events. */
  #complete(begin: () => void): void {
    begin();
    while (this.#tree === undefined && this.snapshot.status === 'active') {
      if (this.#deferredEvents !== undefined) {
        for (const event of this.#deferredEvents) this.#ownEvents.push(event);
        this.#deferredEvents = undefined;
      }
      const event = this.#ownEvents.shift();
      if (event === undefined) break;
      this.#transition(withSender(plainEvent(event), this.#options.name));
    }
    if (this.#tree !== undefined) this.snapshot = this.#tree.close();
    if (this.snapshot.status === 'active') return;
    this.work.cancelTimers([...this.timers]);
    // After `rollBack`, the next step must not handle the events that a final step has left.
    this.#ownEvents.length = 0;
    this.#deferredEvents = undefined;
  }

  /** Lets the tree take the current step, or the rest of it once the first child appears. */
  #openTree(): Tree {
    this.#knownTree ??= this.#createTree();
    const tree = this.#knownTree;
    const { root } = tree;
    const firstActions = this.#firstActions;
    this.#tree = tree;
    tree.open(firstActions === undefined ? this.snapshot : undefined);
    root.isNew = root.isBusy = firstActions !== undefined;
    for (const action of firstActions?.splice(0) ?? []) tree.execute(root, action, false);
    return tree;
  }

  #stepTree(tree: Tree, input: AnyEventObject): void {
    const destination = destinationOf(input);
    const receive = (): void => tree.receive(input, destination);
    try {
      if (input.type !== RESTORED || destination !== undefined) receive();
      else withoutWildcards(this.snapshot, input, receive);
    } catch (error) {
      // A child's `onDone` may have thrown. Its promise has succeeded, and must not run again.
      this.hasUnhandledError &&= 'error' in input && input['error'] === error;
      throw error;
    }
  }

  /** XState announces each actor that it constructs. */
  #adopt(actor: Actor): void {
    const isOwn = actor._parent === (this.#scope.self as unknown);
    if (isOwn && isFlatInvoke(this.#options.spec.machine, actor)) return;
    if (this.work.effects === undefined)
      throw usage('spawn works only while its assign is running');
    (this.#tree ?? this.#openTreeInTransition()).adopt(actor);
  }

  /** The root may already have sent events to itself. */
  #openTreeInTransition(): Tree {
    const tree = this.#openTree();
    tree.root.isBusy = true;
    for (const event of this.#ownEvents.splice(0)) tree.sendToSelf(event);
    for (const event of this.#deferredEvents ?? []) tree.root.defer(() => tree.sendToSelf(event));
    this.#deferredEvents = undefined;
    return tree;
  }

  #createTree(): Tree {
    const { self, system, logger } = this.#scope;
    return new Tree({
      ...this.#options,
      self: self as unknown as Peer,
      system,
      logger,
      snapshot: () => this.#visibleSnapshot,
      transition: (event) => this.#transition(event),
      perform: (action, owner) => this.#perform(action, owner),
      work: this.work,
      noteStep: (child, event, snapshot) => {
        this.#countMicrostep();
        this.work.effects?.push({
          type: 'childMicrostep',
          child,
          event,
          snapshot,
          transitions: [],
        });
      },
    });
  }

  #explained(error: unknown): Error {
    if (!(error instanceof Error)) return new Error(messageOf(error), { cause: error });
    const { machine } = this.#options.spec;
    // An old XState calls parts of the actor scope that are refused or missing.
    const mayBeOld = error instanceof ConclaveError || error instanceof TypeError;
    const tooOld = mayBeOld ? oldXStateError(machine, this.#where) : undefined;
    if (tooOld !== undefined)
      return Object.assign(tooOld, error instanceof TypeError && { cause: error });
    // XState looks for a child or a parent if the target of `sendTo` is a string.
    const [, target] = /^Unable to send event to actor '(.*?)'/.exec(error.message) ?? [];
    if (target === undefined || namesInvoke(machine, target)) return error;
    // The target may be a spawned child that has stopped.
    const isPeer = this.#options.host.names.actors.has(target);
    if (this.#tree !== undefined && !isPeer && target !== '#_parent') return error;
    const feature =
      target === '#_parent' ? 'sendParent without a parent' : 'sendTo or forwardTo without peer()';
    return unsupported(feature, this.#where);
  }

  #transition(event: AnyEventObject): void {
    const next = transition(this.#options.spec.machine, this.snapshot, event, this.#rootScope());
    // A wrapper of the machine may handle the event itself, and then XState reports no microstep.
    this.hasTakenTransition ||= next !== this.snapshot;
    this.#enter(next);
  }

  #enter(snapshot: AnyMachineSnapshot): void {
    this.hasUnhandledError = snapshot.status === 'error';
    if (this.hasUnhandledError) throw snapshot.error;
    if (snapshot.status === 'stopped') throw usage("'xstate.stop' is internal; use a final state");
    this.snapshot = snapshot;
  }

  #execute(action: Action): void {
    if (this.#tree !== undefined) this.#tree.execute(this.#tree.root, action);
    else if (this.#firstActions !== undefined) this.#firstActions.push(action);
    else this.#perform(action, undefined);
  }

  /** `owner` is the number of the child whose action it is. */
  #perform({ type, info, params, exec }: Action, owner: number | undefined): void {
    if (type === 'xstate.sendTo') this.#sendTo(params as SendParams, owner);
    // XState has already queued a `raise` without a delay.
    else if (type === 'xstate.raise') this.work.delay(params as SendParams, { to: undefined });
    else if (type === 'xstate.cancel') {
      const { sendId } = params as { sendId: string };
      this.work.cancel(sendId, owner);
    } else if (type === 'xstate.emit') {
      const { event } = params as SendParams;
      const { cluster } = this.#options.host;
      this.work.effects?.push({
        type: 'emit',
        event,
        payload: encodeMessage('event', event, undefined, cluster),
      });
    } else if (type === 'xstate.spawnChild') this.work.startChild(params as never);
    else if (type === 'xstate.stopChild') this.work.stopChild(params);
    else if (exec === undefined) throw unimplemented('action', type, this.#where);
    else this.#watch(runPlainAction({ type, exec, info, params }), type);
  }

  /** Other thenables are left alone, because `then` may start their work. */
  #watch(result: unknown, action: string): void {
    const { name, host } = this.#options;
    if (!(result instanceof Promise) || host.reportRejection === undefined) return;
    result.catch((error) => host.reportRejection?.(name, action, error));
  }

  #sendTo(params: SendParams, owner: number | undefined): void {
    const { name, spec, host } = this.#options;
    const { event, to: target } = params;
    if (target === this.#scope.self) {
      if (this.work.delay(params, { to: name })) return;
      this.#deferredEvents ??= [];
      this.#deferredEvents.push(event);
    } else if (nameOfPeer(target) !== undefined) {
      const to = receiverOf(target as Peer, host.names, name);
      const { $mayCreate, $input: input } = target as Peer;
      let receiver: Receiver = $mayCreate === false ? { to, mayCreate: false } : { to };
      if (input !== undefined) receiver = { to, input };
      const message = isChildRef(target) ? messageForChild(target, event) : event;
      if (params.delay === undefined) this.#send(receiver, message);
      else {
        // This reports a bad value now, and not when the timer fires.
        this.#encode(receiver, message);
        this.work.delay({ ...params, event: message }, { ...receiver, ...(owner && { owner }) });
      }
    } else {
      const id = typeof target === 'string' ? target : (target as Partial<Actor>).id;
      if (id === undefined || (owner === undefined && !namesInvoke(spec.machine, id))) {
        throw unsupported('sendTo or forwardTo without peer()', this.#where);
      }
      // The running child has another parent than the one in the snapshot.
      const { _parent: parent = this.#scope.self } = target as Partial<Actor>;
      if (parent !== this.#scope.self)
        throw unsupported("an invoke's self as a target", this.#where);
      this.work.sendToInvoke(id, params, owner);
    }
  }

  #send(receiver: Receiver, event: AnyEventObject): void {
    const payload = this.#encode(receiver, event);
    this.work.effects?.push({ type: 'send', to: receiver.to, event, payload });
  }

  #encode({ to, mayCreate, input }: Receiver, event: AnyEventObject): Uint8Array {
    const { host, name } = this.#options;
    const options = { isStrict: false, mayCreate: mayCreate !== false, input };
    const payload = encodeMessage('event', event, options, host.cluster);
    if (payload.length > STORED_MESSAGE_BYTES_MAX && mayBeReliable(host.names, name, to)) {
      throw oversizedError(event, 'between persistent actors');
    }
    return payload;
  }

  #inspect(inspection: Inspection): void {
    const { type, actorRef, _transitions: transitions = [] } = inspection;
    if (type !== '@xstate.microstep') {
      if (type === '@xstate.actor') this.#adopt(actorRef);
      return;
    }
    const { event, snapshot } = inspection as Required<Inspection>;
    const tree = this.#tree;
    const child = tree && isChildRef(actorRef) ? tree.children.get(actorRef.$child) : undefined;
    this.#countMicrostep();
    this.#options.host.onMicrostep?.(event, transitions, child?.path);
    if (transitions.length === 0) return;
    this.hasTakenTransition ||= transitions.some(hasEffect);
    this.work.effects?.push(
      child === undefined
        ? { type: 'microstep', snapshot: snapshot as AnyMachineSnapshot, transitions }
        : { type: 'childMicrostep', child, event, snapshot, transitions },
    );
  }

  #countMicrostep(): void {
    if (++this.#microsteps <= MICROSTEPS_MAX) return;
    const cycles = "'always' transitions, raised events, or events to self, a child or a parent";
    const problem = `${this.#where} took ${MICROSTEPS_MAX} transitions in one step`;
    throw usage(`${problem}; look for a cycle of ${cycles}`);
  }

  #createScope(): object {
    const { name, host } = this.#options;
    // A child is a real `Actor` only if XState has not announced it. It must not start then.
    const unannounced = refusing('children of an unknown version of XState', this.#where);
    const system = {
      get: (id: string): unknown => {
        const isTree = this.#declaresChildren || this.#tree || childTableOf(this.snapshot);
        return isTree ? this.#knownTree?.lookUp(id) : peer(id);
      },
      getAll: () => {
        const peers = [...host.names.actors].map((it) => [it, peer(it)]);
        return { ...Object.fromEntries(peers), ...this.namedChildren() };
      },
      _bookId: () => name,
      _register: unannounced,
      _set: (systemId: string, ref: ChildRef) => this.#tree?.register(systemId, ref),
      _unregister: (ref: ChildRef) => this.#tree?.unregister(ref),
      _sendInspectionEvent: (inspection: Inspection) => this.#inspect(inspection),
    };
    const external = refusing('self.subscribe(), self.on() or self.stop()', this.#where);
    // An event or a record keeps only the enumerable fields, so `self` arrives there as a peer.
    const self = peerData(name + host.names.server);
    const members = {
      id: name,
      sessionId: name,
      system,
      getSnapshot: () => this.#options.laterSnapshot?.() ?? this.#visibleSnapshot,
      send: (event: AnyEventObject): void => {
        if (this.work.effects === undefined) this.#options.sendLate(event);
        else if (this.#tree !== undefined) this.#tree.sendToSelf(event);
        else this.#ownEvents.push(event);
      },
      subscribe: external,
      on: external,
      stop: external,
    };
    for (const [key, value] of Object.entries(members)) Object.defineProperty(self, key, { value });
    Object.defineProperty(self, 'idempotencyKey', NO_KEY);
    return {
      self,
      system,
      id: name,
      sessionId: name,
      logger: (...values: unknown[]) => host.log(name, ...values),
      // Only `spawn` defers work without passing through the executor.
      defer: (work: () => void) => (this.#tree?.root.defer ?? unannounced)(work),
      actionExecutor: (action: Action) => this.#execute(action),
    };
  }
}

/** The root of the receiving actor passes the event on to its child. */
function messageForChild(to: ChildRef, event: AnyEventObject): AnyEventObject {
  assertEvent(event);
  return { type: FOR_CHILD, to, event };
}

function hasEffect({ target, actions }: AnyTransitionDefinition): boolean {
  return target !== undefined || actions.length > 0;
}
