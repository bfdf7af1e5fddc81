/**
 * Steps an ordinary XState machine for the actor loop. XState's own `transition` selects the
 * transitions and resolves the actions. This file supplies its actor scope, which runs plain
 * actions and turns the built-in ones into effects. It also tracks the pending timers and invokes.
 * While the machine has children, `tree.ts` decides when each event and each action has its turn.
 *
 * `test/services/system/generated.system.test.ts` compares the result with `createActor`.
 */

import type { AnyEventObject, AnyMachineSnapshot, AnyTransitionDefinition } from 'xstate';
import {
  type ClusterVersionSource,
  hasClusterVersion8,
} from '../../../../actors/cluster-version.js';
import type { Address, Micros } from '../../../../actors/ports.js';
import { visitObjects } from '../../../runtime/structured/visit-objects.js';
import { ConclaveError, messageOf, usage } from '../../../runtime/support/errors.js';
import {
  attemptTimeout,
  type RetryPolicy,
  retryDelayMs,
} from '../../../runtime/support/retry-policy.js';
import {
  type Action,
  type Actor,
  type Inspection,
  kindOf,
  type SendParams,
  type Snapshot,
} from '../../../runtime/xstate/internals.js';
import { runPlainAction } from '../../../runtime/xstate/plain-action.js';
import { refusingUnknownDelays, watchDelays } from '../../../runtime/xstate/unknown-delays.js';
import {
  type Child,
  type ChildRef,
  type ChildTable,
  childRefsIn,
  childTableOf,
  defineHidden,
  destinationOf,
  FOR_CHILD,
  isChildRef,
  ROOT,
  setChildTable,
} from '../child-table.js';
import type { SystemActor } from '../define.js';
import { declaresChildren } from '../logics.js';
import { mayBeReliable, type SystemNames } from '../messaging/addresses.js';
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
  isInvokeOf,
  keepsDeadlines,
  readRecord,
  stateOf,
  type Timer,
  versionOf,
} from '../storage/records.js';
import { encodeError } from '../storage/stored-outcomes.js';
import { NO_KEY, namesInvoke, oldXStateError, unimplemented, unsupported } from '../supported.js';
import { type WithCopies, withCopiedAssignments } from './assignments.js';
import { dataOf, scopeOf } from './child-registry.js';
import { type ActorScope, transition } from './fast-path.js';
import { withFreshContext, withoutWildcards } from './machine-overrides.js';
import { isFlatInvoke } from './new-children.js';
import { type NamedTimer, PendingTimers } from './pending-timers.js';
import { copiedData } from './plain-data.js';
import { Tree } from './tree.js';

/** A step with more microsteps fails. Otherwise a cycle of transitions would exhaust the memory. */
const MICROSTEPS_MAX = 100_000;
/** About 35 years. A longer delay, such as `Infinity`, is cut to this. */
export const DELAY_MICROS_MAX = 2 ** 50;

/** The start of the name of the timer for an attempt's `timeoutMs`, and of its event's type. */
export const ATTEMPT_TIMEOUT = 'conclave.timeout.';

/** An attempt of a promise, after which `retries` starts another one. */
export interface FailedAttempt {
  readonly invoke: Invoke;
  /** It counts from 1. */
  readonly attempt: number;
  readonly maxAttempts: number;
  readonly error: unknown;
  readonly delayMs: number;
}

export type Effect =
  | {
      readonly type: 'send';
      readonly to: Address;
      readonly event: AnyEventObject;
      readonly payload: Uint8Array;
    }
  | { readonly type: 'emit'; readonly event: AnyEventObject; readonly payload: Uint8Array }
  /** `micros` is shorter than the timer's delay if the timer has kept its deadline. */
  | {
      readonly type: 'setTimer';
      readonly name: string;
      readonly timer: Timer;
      readonly micros: Micros;
      /** Set if this step has begun the backoff that the timer ends. */
      readonly failed?: FailedAttempt;
    }
  | { readonly type: 'cancelTimer'; readonly name: string }
  | { readonly type: 'invoke' | 'stopInvoke'; readonly invoke: Invoke }
  | { readonly type: 'sendToInvoke'; readonly invoke: Invoke; readonly event: AnyEventObject }
  /** Only for observers, who would otherwise miss the states that a step passes through. */
  | {
      readonly type: 'microstep';
      readonly snapshot: AnyMachineSnapshot;
      readonly transitions: readonly AnyTransitionDefinition[];
    }
  /** The same for a child. Its start and the steps of a reducer have no transitions. */
  | {
      readonly type: 'childMicrostep';
      /** The child as it was before the event. It has the child's `path` and `logic`. */
      readonly child: Child;
      readonly event: AnyEventObject;
      readonly snapshot: Snapshot;
      readonly transitions: readonly AnyTransitionDefinition[];
    };

export type Step = readonly [snapshot: AnyMachineSnapshot, effects: Effect[]];

export interface InvokeSlots {
  /** Returns the name under which the invoke is limited, if it is. */
  limitOf(invoke: Invoke): string | undefined;
  /** Returns a function that gives up the slot, or the wait for it. */
  acquire(name: string, sinceMs: number, onGrant: () => void): () => void;
}

export interface StepperHost {
  readonly names: SystemNames;
  /** Decides which values the actor may send and store. A simulation has none. */
  readonly cluster?: ClusterVersionSource | undefined;
  /** Performs XState's `log` action. */
  log(name: Address, ...values: unknown[]): void;
  /** The time for timers that keep their deadlines. */
  unixMs(): number;
  /** Receives the rejection of an action's promise. Without this, the rejection is unhandled. */
  reportRejection?(name: Address, action: string, error: unknown): void;
  /** Reports an exception that does not end the router's actor. */
  reportException?(name: Address, message: string, error: unknown): void;
  /** Returns the idempotency key of a new invoke. Without this, invokes have no keys. */
  newInvokeKey?(name: Address): string;
  /**
   * Whether an invoke keeps its `lastError`. A search leaves it out, because an error that no
   * machine can read must not make two states differ.
   */
  readonly keepsErrors?: boolean;
  /** Whether a stub has this child's name. A child machine with a stub runs as a job. */
  hasStub?(child: Pick<Invoke, 'id' | 'src'>): boolean;
  /** Applies `concurrency`. A seed has no limits, but uses this to start attempts late. */
  readonly slots?: InvokeSlots;
  /** Receives each microstep, even if no transition takes its event. The root has no `path`. */
  onMicrostep?(
    event: AnyEventObject,
    transitions: readonly AnyTransitionDefinition[],
    path?: readonly string[],
  ): void;
}

export interface StepperOptions {
  /** The name of the actor, or the address of the member. */
  readonly name: Address;
  readonly spec: SystemActor;
  readonly host: StepperHost;
  /** Receives an event that is sent between the steps: to `self`, an invoke or a child. */
  sendLate(event: AnyEventObject, to?: Invoke | ChildRef): void;
}

/** The state of a stepper between two steps. It shares its data with the machine. */
export interface StepperState {
  /** `childTableOf(snapshot)` has the children. */
  readonly snapshot: AnyMachineSnapshot;
  readonly timers: Map<string, Timer>;
  readonly invokes: Map<Invoke, unknown>;
}

/** Like `StepperState`, but without a copy of the timers. It is valid until the next `commit`. */
interface Checkpoint extends Omit<StepperState, 'timers'> {
  readonly timers: number;
}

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
  readonly #timers = new PendingTimers();
  /** The pending invokes, each with the child that stands for it in the snapshot. */
  #invokes = new Map<Invoke, unknown>();
  /** Whether a checkpoint has that map too. Most steps do not change it; see `#unshare`. */
  #isShared = false;
  readonly #options: StepperOptions;
  readonly #scope: ActorScope;
  readonly #withCopies: WithCopies | undefined;
  readonly #declaresChildren: boolean;
  /** The effects of the current step. Undefined between steps. */
  #effects: Effect[] | undefined;
  /** Events that the machine has sent to itself. As in XState, no other event can overtake them. */
  readonly #ownEvents: AnyEventObject[] = [];
  /** `self.send()` queues its event at once, but `sendTo(self)` only after the transition. */
  #deferredEvents: AnyEventObject[] | undefined;
  /** An entry action runs before the invokes of its state start, so its events to them wait. */
  #earlySends: (SendParams & { readonly invoke: string })[] | undefined;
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
    this.#scope = this.#createScope() as never;
    this.#withCopies = withCopiedAssignments(options.spec.machine);
    this.#declaresChildren = declaresChildren(options.spec.machine);
    watchDelays(options.spec.machine);
  }

  get state(): ActorState {
    const { snapshot } = this;
    const timers = [...this.timers.values()];
    const invokes = [...this.#invokes.keys()];
    const input = this.#input;
    return { snapshot, timers, invokes, version: this.#version, fields: this.#fields, input };
  }

  /** The pending timers, by their names in the actor's timer port. */
  get timers(): ReadonlyMap<string, Timer> {
    return this.#timers.byName;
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
      const start = () => spec.machine.getInitialSnapshot(this.#rootScope, input);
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
    const { snapshot, timers, invokes } = stored;
    this.#version = versionOf(this.#options.spec, stored);
    this.#fields = stored.fields;
    this.#input = stored.input;
    this.snapshot = snapshot;
    return this.#run(() => {
      this.#revive(stored);
      for (const timer of timers) {
        if (timer.attempt !== 'timeout') this.#setTimer({ ...timer });
        // An interrupted attempt does not count, and its repetition gets the whole timeout.
        else this.#setTimeoutOf(invokes.find((it) => isInvokeOf(timer, it)) as Invoke);
      }
      // An invoke that has ended stays a child until its state is left, and ignores its events.
      for (const { id } of snapshot._nodes.flatMap((state) => state.invoke)) {
        if (isChildRef(snapshot.children[id])) continue;
        snapshot.children[id] = this.#standIn({ id, send: () => {} });
      }
      for (const invoke of invokes) {
        // XState needs only the id of a child to stop it.
        const standIn = { id: invoke.id } as Actor;
        if (invoke.child === undefined) snapshot.children[invoke.id] = standIn;
        this.#invoke(invoke, standIn);
      }
    });
  }

  step(event: AnyEventObject): Step {
    return this.#run(() => {
      if (this.#options.spec.retries !== undefined && this.#retries(event)) return;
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
      if (attempt === 'next') this.#startAttempt(this.invokeOf(timer) as Invoke);
      else if (invoke !== undefined) this.#sendToInvoke(invoke, { event });
      else this.#send(timer as Receiver, event);
    });
  }

  checkpoint(): Checkpoint {
    this.#isShared = true;
    return { snapshot: this.snapshot, timers: this.#timers.checkpoint(), invokes: this.#invokes };
  }

  /** Undoes a failed step, apart from the changes that it has made to data in place. */
  rollBack({ snapshot, timers, invokes }: Checkpoint): void {
    this.snapshot = snapshot;
    this.#timers.rollBack(timers);
    this.#invokes = invokes;
    this.#isShared = true;
  }

  /** Call this once a step can no longer be rolled back. */
  commit(): void {
    this.#timers.commit();
  }

  save(): StepperState {
    return { ...this.checkpoint(), timers: new Map(this.timers) };
  }

  /** Continues from a result of `save`. Later steps change its timers, so pass a copy. */
  load(state: StepperState): void {
    this.#timers.load(state.timers);
    this.rollBack({ ...state, timers: this.#timers.checkpoint() });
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
    for (const [at, invoke] of [...this.#invokes.keys()].entries())
      invoke.input = invokes[at]?.input;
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

  /** Removes a timer that has fired, and returns it. */
  takeTimer(name: string): Timer {
    const timer = this.timers.get(name) as Timer;
    this.#timers.delete(name);
    this.#timers.release(timer.id, timer.owner);
    return timer;
  }

  isPending(invoke: Invoke): boolean {
    return this.#invokes.has(invoke);
  }

  /** Returns the pending invoke to which a timer belongs. */
  invokeOf(timer: Pick<Timer, 'invoke' | 'child'>): Invoke | undefined {
    for (const invoke of this.#invokes.keys()) if (isInvokeOf(timer, invoke)) return invoke;
    return undefined;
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

  /** Returns the name of the timer that starts or ends an attempt of the invoke. */
  attemptTimerOf(invoke: Invoke, kind: NonNullable<Timer['attempt']>): string | undefined {
    return this.#timers.ofInvoke(invoke).find(([, { attempt }]) => attempt === kind)?.[0];
  }

  /** Removes an invoke that has settled. With `retries`, the step for its outcome does that. */
  takeInvoke(invoke: Invoke): void {
    if (this.snapshot.status === 'active' && policyOf(this.#options.spec, invoke)) return;
    this.#unshare();
    this.#invokes.delete(invoke);
  }

  /** The error of an attempt whose `timeout` timer has fired. */
  timeoutOf(timer: Timer): Error {
    const invoke = this.invokeOf(timer) as Invoke;
    return attemptTimeout(policyOf(this.#options.spec, invoke) as RetryPolicy);
  }

  get #where(): string {
    return `the actor '${this.#options.name}'`;
  }

  get #rootScope(): ActorScope {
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
    this.reviveSelf([timers, invokes, children.map((it) => dataOf(it.snapshot))]);
  }

  /** Call this before each change to the map of invokes. */
  #unshare(): void {
    if (!this.#isShared) return;
    this.#isShared = false;
    this.#invokes = new Map(this.#invokes);
  }

  #run(begin: () => void): Step {
    const effects: Effect[] = [];
    this.#effects = effects;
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
      this.#effects = undefined;
      this.#earlySends = undefined;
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
    this.#cancelTimers([...this.timers]);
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
    if (this.#effects === undefined) throw usage('spawn works only while its assign is running');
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
    const jobOf = (child: number) => this.#invokes.keys().find((it) => it.child === child);
    return new Tree({
      ...this.#options,
      self: self as unknown as Peer,
      system,
      logger,
      snapshot: () => this.snapshot,
      transition: (event) => this.#transition(event),
      perform: (action, owner) => this.#perform(action, owner),
      delay: (params, fields) => this.#delay(params, fields),
      startJob: (invoke) => this.#invoke(invoke, {} as Actor),
      sendToJob: (child, event) => {
        const invoke = jobOf(child);
        if (invoke !== undefined) this.#effects?.push({ type: 'sendToInvoke', invoke, event });
      },
      cancelWorkOf: (child) => {
        const invoke = jobOf(child);
        if (invoke !== undefined) this.#stopInvoke(invoke);
        this.#cancelTimers(this.#timers.ofChild(child));
      },
      pendingWork: () => [[...this.timers.values()], [...this.#invokes.keys()]],
      noteStep: (child, event, snapshot) => {
        this.#countMicrostep();
        this.#effects?.push({ type: 'childMicrostep', child, event, snapshot, transitions: [] });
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
    const next = transition(this.#options.spec.machine, this.snapshot, event, this.#rootScope);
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
    if (this.#tree !== undefined) this.#tree.execute(this.#tree.root, action, true);
    else if (this.#firstActions !== undefined) this.#firstActions.push(action);
    else this.#perform(action, undefined);
  }

  /** `owner` is the number of the child whose action it is. */
  #perform({ type, info, params, exec }: Action, owner: number | undefined): void {
    if (type === 'xstate.sendTo') this.#sendTo(params as SendParams, owner);
    // XState has already queued a `raise` without a delay.
    else if (type === 'xstate.raise') this.#delay(params as SendParams, { to: undefined });
    else if (type === 'xstate.cancel') {
      const { sendId } = params as { sendId: string };
      this.#cancelTimers(this.#timers.cancellable(sendId, owner));
    } else if (type === 'xstate.emit') {
      const { event } = params as SendParams;
      const { cluster } = this.#options.host;
      this.#effects?.push({
        type: 'emit',
        event,
        payload: encodeMessage('event', event, undefined, cluster),
      });
    } else if (type === 'xstate.spawnChild') this.#startChild(params as never);
    else if (type === 'xstate.stopChild') this.#stopChild(params);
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
      if (this.#delay(params, { to: name })) return;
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
        this.#delay({ ...params, event: message }, { ...receiver, ...(owner && { owner }) });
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
      this.#sendToInvoke(id, params, owner);
    }
  }

  #send(receiver: Receiver, event: AnyEventObject): void {
    const payload = this.#encode(receiver, event);
    this.#effects?.push({ type: 'send', to: receiver.to, event, payload });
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

  #sendToInvoke(id: string, params: SendParams, owner?: number): void {
    const { event, to: target = this.snapshot.children[id] } = params;
    const [invoke] = [...this.#invokes].find(([, child]) => child === target) ?? [];
    if (invoke === undefined) {
      this.#earlySends ??= [];
      this.#earlySends.push({ ...params, to: target, invoke: id });
    } else if (!this.#delay(params, { to: undefined, invoke: id, ...(owner && { owner }) })) {
      this.#effects?.push({ type: 'sendToInvoke', invoke, event });
    }
  }

  /** Sets a timer for the event. Returns false if the event has no delay. */
  #delay(
    { event, id, delay }: SendParams,
    receiver: Pick<Timer, 'to' | 'invoke' | 'mayCreate' | 'input' | 'owner' | 'child'>,
  ): boolean {
    const isAfter = id === event.type && id.startsWith('xstate.after.');
    if (delay === undefined && !isAfter) return false;
    const delayMicros = delayMicrosOf(event.type, delay);
    this.#timers.release(id, receiver.owner);
    this.#setTimer({ event, delayMicros, id, ...receiver, isCancellable: id !== undefined });
    return true;
  }

  #setTimer(timer: Timer, failed?: FailedAttempt): void {
    const name = this.#timers.add(timer);
    const effect = { type: 'setTimer', name, timer, micros: this.#schedule(timer) } as const;
    this.#effects?.push(failed === undefined ? effect : { ...effect, failed });
  }

  /** Updates the timer's due time, and returns how long the timer has left. */
  #schedule(timer: Timer): Micros {
    const { spec, host } = this.#options;
    if (!keepsDeadlines(spec)) {
      // The due time would be out of date if the option were turned on again.
      if ('dueMs' in timer) delete timer.dueMs;
      return timer.delayMicros;
    }
    const nowMs = host.unixMs();
    // A clock that was set back must not make the timer longer than its delay.
    timer.dueMs = Math.min(timer.dueMs ?? Infinity, nowMs + timer.delayMicros / 1000);
    return Math.max(0, Math.round((timer.dueMs - nowMs) * 1000));
  }

  #cancelTimers(timers: readonly NamedTimer[]): void {
    for (const [name] of timers) {
      this.#timers.delete(name);
      this.#effects?.push({ type: 'cancelTimer', name });
    }
  }

  /** XState implements `invoke` with `spawnChild`. The child itself never starts. */
  #startChild({ id, src, input, actorRef }: Invoke & { readonly actorRef: Actor }): void {
    if (actorRef === undefined) throw unimplemented('actor logic', src, this.#where);
    if (kindOf(actorRef.logic) !== 'job')
      throw unsupported('children of an unknown version of XState', this.#where);
    this.#invoke({ id, src, input }, actorRef);
    const early = this.#earlySends ?? [];
    const isForChild = ({ to }: SendParams): boolean => to === id || to === actorRef;
    this.#earlySends = early.filter((it) => !isForChild(it));
    for (const it of early.filter(isForChild)) this.#sendToInvoke(id, { ...it, to: actorRef });
  }

  #invoke(invoke: Invoke, child: Pick<Actor, 'send'>): void {
    this.#unshare();
    const { name, host } = this.#options;
    if (host.newInvokeKey !== undefined) invoke.key ??= host.newInvokeKey(name);
    if (host.slots?.limitOf(invoke) !== undefined) invoke.sinceMs ??= host.unixMs();
    this.#invokes.set(invoke, this.#standIn(child));
    if (this.attemptTimerOf(invoke, 'next') === undefined) this.#startAttempt(invoke);
    // A machine can reach the child through `snapshot.children`.
    child.send = (event) => {
      if (this.#effects === undefined) this.#options.sendLate(event, invoke);
      else this.#sendToInvoke(invoke.id, { event, to: child });
    };
  }

  #startAttempt(invoke: Invoke): void {
    this.#setTimeoutOf(invoke);
    this.#effects?.push({ type: 'invoke', invoke });
  }

  #setTimeoutOf(invoke: Invoke): void {
    const { timeoutMs } = policyOf(this.#options.spec, invoke) ?? {};
    if (timeoutMs === undefined || this.attemptTimerOf(invoke, 'timeout')) return;
    this.#setAttemptTimer(invoke, timeoutMs);
  }

  /** Sets the backoff after a failed attempt, or else the timeout of the present one. */
  #setAttemptTimer({ id, child }: Invoke, delayMs: number, failed?: FailedAttempt): void {
    const attempt = failed === undefined ? 'timeout' : 'next';
    const event = { type: (attempt === 'next' ? 'conclave.retry.' : ATTEMPT_TIMEOUT) + id };
    const delayMicros = delayMicrosOf(event.type, delayMs);
    const fixed = { id: undefined, to: undefined, isCancellable: false };
    const owner = { invoke: id, attempt, ...(child && { child }) } as const;
    this.#setTimer({ event, delayMicros, ...fixed, ...owner }, failed);
  }

  /**
   * Ends the attempt whose outcome the event is, if its promise has `retries`. Returns true if
   * another attempt follows, so that the machine must not get the event.
   */
  #retries(input: AnyEventObject): boolean {
    const { type, actorId, error } = input;
    if (!type.startsWith('xstate.')) return false;
    const { name, spec, host } = this.#options;
    const { to, isOutcome = to === undefined } = destinationOf(input) ?? {};
    const invoke = isOutcome ? this.invokeOf({ invoke: actorId, child: to as number }) : undefined;
    const policy = invoke && policyOf(spec, invoke);
    if (invoke === undefined || policy === undefined) return false;
    const child = this.#invokes.get(invoke);
    this.#unshare();
    this.#invokes.delete(invoke);
    this.#cancelTimers(this.#timers.ofInvoke(invoke).filter(([, it]) => it.attempt));
    if (!type.startsWith('xstate.error.')) return false;
    const { attempt = 1, outcome: _, ...kept } = invoke;
    const delayMs = retryDelayMs(policy, { attempt, error }, (problem, cause) => {
      host.reportException?.(name, problem, cause);
    });
    if (delayMs === undefined) return false;
    const next: Invoke = { ...kept, attempt: attempt + 1 };
    if (host.keepsErrors && hasClusterVersion8(host.cluster)) next.lastError = encodeError(error);
    if (invoke.logic !== undefined) defineHidden(next, { logic: invoke.logic });
    this.#invokes.set(next, child);
    const { maxAttempts } = policy;
    this.#setAttemptTimer(next, delayMs, { invoke, attempt, maxAttempts, error, delayMs });
    return true;
  }

  /** A child in the snapshot never runs, so it refuses whatever only the running child knows. */
  #standIn<Child extends object>(child: Child): Child {
    const unknown = this.#refusing('the value or the result of a child');
    const external = this.#refusing('subscribe(), on() or stop() of a child');
    const getSnapshot = (): object => {
      const [pending] = [...this.#invokes].find(([, it]) => it === child) ?? unknown();
      const snapshot = {
        status: 'active',
        output: undefined,
        error: undefined,
        input: pending.input,
      };
      return Object.defineProperty(snapshot, 'context', { get: unknown });
    };
    return Object.assign(child, { getSnapshot, subscribe: external, on: external, stop: external });
  }

  #stopChild(stopped: unknown): void {
    if (nameOfPeer(stopped) !== undefined) throw usage('stopChild cannot stop another actor');
    for (const [invoke, child] of this.#invokes) if (child === stopped) this.#stopInvoke(invoke);
  }

  #stopInvoke(invoke: Invoke): void {
    this.#unshare();
    this.#invokes.delete(invoke);
    this.#effects?.push({ type: 'stopInvoke', invoke });
    this.#cancelTimers(this.#timers.ofInvoke(invoke));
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
    this.#effects?.push(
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

  #refusing(feature: Parameters<typeof unsupported>[0]): () => never {
    return () => {
      throw unsupported(feature, this.#where);
    };
  }

  #createScope(): object {
    const { name, host } = this.#options;
    // A child is a real `Actor` only if XState has not announced it. It must not start then.
    const unannounced = this.#refusing('children of an unknown version of XState');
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
    const external = this.#refusing('self.subscribe(), self.on() or self.stop()');
    // An event or a record keeps only the enumerable fields, so `self` arrives there as a peer.
    const self = peerData(name + host.names.server);
    const members = {
      id: name,
      sessionId: name,
      system,
      getSnapshot: () => this.snapshot,
      send: (event: AnyEventObject): void => {
        if (this.#effects === undefined) this.#options.sendLate(event);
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

/** Throws `USAGE` unless `delay` is a number of milliseconds. */
export function delayMicrosOf(eventType: string, delay: unknown): Micros {
  // XState would deliver the event at once, as if a timeout had already expired.
  if (typeof delay !== 'number' || Number.isNaN(delay)) {
    const given = typeof delay === 'string' ? JSON.stringify(delay) : String(delay);
    throw usage(`the delay of '${eventType}' is ${given}; use a number of milliseconds`);
  }
  return Math.min(Math.max(0, Math.round(delay * 1000)), DELAY_MICROS_MAX);
}

/** The root of the receiving actor passes the event on to its child. */
function messageForChild(to: ChildRef, event: AnyEventObject): AnyEventObject {
  assertEvent(event);
  return { type: FOR_CHILD, to, event };
}

function hasEffect({ target, actions }: AnyTransitionDefinition): boolean {
  return target !== undefined || actions.length > 0;
}
