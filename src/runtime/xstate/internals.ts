/**
 * The parts of XState 5 that are not public, and the helpers that inspect actor logic. Durable
 * statecharts and systems of actors both build on them, and each probes the internals that it uses.
 * A machine may come from the user's own copy of XState, so never use `instanceof` on its classes.
 */
import {
  type AnyActorLogic,
  type AnyEventObject,
  type AnyMachineSnapshot,
  type AnyStateMachine,
  type AnyStateNode,
  type AnyTransitionDefinition,
  createActor,
  type Observer,
  type Subscription,
} from 'xstate';

/** The oldest version that package.json admits. */
export const XSTATE_VERSION = '5.33.5';

export const RUNNING = 1;
export const STOPPED = 2;

export interface Snapshot {
  readonly status: string;
  readonly output?: unknown;
  readonly error?: unknown;
  readonly input?: unknown;
}

export interface Action {
  readonly type: string;
  readonly info: unknown;
  readonly params: unknown;
  readonly exec: ((info: unknown, params: unknown) => void) | undefined;
}

/** The resolved parameters of `raise`, `sendTo` and `emit`. */
export interface SendParams {
  readonly event: AnyEventObject;
  readonly to?: unknown;
  readonly id?: string;
  readonly delay?: unknown;
}

export interface Actor {
  id: string;
  sessionId: string;
  src: string | AnyActorLogic;
  logic: AnyActorLogic;
  readonly systemId: string | undefined;
  readonly system: System<this>;
  readonly options: { readonly src?: unknown; readonly input?: unknown };
  /** `_current` holds the event that the actor is handling. */
  readonly mailbox: { start(): void; readonly _current: { readonly value: AnyEventObject } | null };
  /** The functions that run when the current transition is complete. */
  readonly _deferred: (() => void)[];
  readonly _parent: this | undefined;
  readonly _syncSnapshot: boolean | undefined;
  readonly _actorScope: { actionExecutor(action: Action): void };
  _snapshot: Snapshot;
  _processingStatus: number;
  _initState(): void;
  _send(event: AnyEventObject): void;
  _stop(): void;
  start(): void;
  stop(): this;
  send(event: AnyEventObject): void;
  on(type: string, listener: (event: AnyEventObject) => void): Subscription;
  subscribe(observer: Observer<Snapshot>): Subscription;
  getSnapshot(): Snapshot;
  getPersistedSnapshot(): Snapshot;
}

export interface Inspection<A extends Actor = Actor> {
  readonly type: string;
  readonly actorRef: A;
  /** The event, the resulting snapshot and the transitions of a microstep. */
  readonly event?: AnyEventObject;
  readonly snapshot?: Snapshot;
  readonly _transitions?: readonly AnyTransitionDefinition[];
}

export interface System<A extends Actor = Actor> {
  get(systemId: string): A | undefined;
  getAll(): Record<string, A>;
  _set(systemId: string, actor: A): void;
  _unregister(actor: A): void;
  _bookId(): string;
  _sendInspectionEvent(inspection: Inspection<A>): void;
  _relay(source: A | undefined, target: A, event: AnyEventObject): void;
  scheduler: {
    schedule(source: A, target: A, event: AnyEventObject, ms: number, id?: string): void;
    cancel(source: A, id: string): void;
    cancelAll(source: A): void;
  };
}

export interface ActorOptions<A extends Actor = Actor> {
  readonly id: string;
  readonly input?: unknown;
  readonly snapshot?: Snapshot;
  readonly src?: string;
  readonly parent?: A | undefined;
  readonly systemId?: string | undefined;
  readonly syncSnapshot?: boolean;
  readonly inspect?: (inspection: Inspection<A>) => void;
}

export const newActor = createActor as unknown as <A extends Actor = Actor>(
  logic: AnyActorLogic,
  options: ActorOptions<A>,
) => A;

/** Also true for a wrapper such as `{ ...machine, transition }`, which has no prototype methods. */
export function isMachine(logic: unknown): logic is AnyStateMachine {
  const { root, getInitialSnapshot } = (logic ?? {}) as Partial<AnyStateMachine>;
  return (
    typeof root?.machine?.resolveState === 'function' && typeof getInitialSnapshot === 'function'
  );
}

/** Promises, callbacks and observables have side effects in `start`. Reducers have no `start`. */
export function kindOf(logic: AnyActorLogic): 'machine' | 'job' | 'reducer' {
  if (isMachine(logic)) return 'machine';
  return logic.start === undefined ? 'reducer' : 'job';
}

export function parentOf(actor: Actor): unknown {
  return actor._parent;
}

/** The private members that XState's actions read from an object that stands for a child. */
export function privateMembersOf(child: {
  readonly parent: unknown;
  snapshot(): Snapshot | undefined;
  phase(): 'new' | 'running' | 'stopped';
}): object {
  return {
    _parent: child.parent,
    get _snapshot() {
      return child.snapshot();
    },
    get _processingStatus() {
      return { new: 0, running: RUNNING, stopped: STOPPED }[child.phase()];
    },
  };
}

/** The member with which the constructor of `Actor` computes the first snapshot. */
export function initializerMemberOf(initialize: () => void): object {
  return { _initState: initialize };
}

export function isRunning(actor: Actor): boolean {
  return actor._processingStatus === RUNNING;
}

/** Whether the actor is computing its initial snapshot, or handling an event. */
export function isInTransition(actor: Actor): boolean {
  return actor._snapshot === undefined || actor.mailbox._current !== null;
}

export function machineSnapshotOf(actor: Actor): AnyMachineSnapshot {
  return actor._snapshot as AnyMachineSnapshot;
}

export function childrenOf<A extends Actor>(actor: A): Record<string, A | undefined> {
  return machineSnapshotOf(actor).children;
}

export function nodesOf(machine: AnyStateMachine): ReadonlyMap<string, AnyStateNode> {
  return (machine as unknown as { readonly idMap: Map<string, AnyStateNode> }).idMap;
}

const catalogs = new WeakMap<AnyStateMachine, ReadonlyMap<string, AnyActorLogic>>();

/** The actor logic that a machine's definition contains, by a name that survives a restart. */
export function catalogOf(machine: AnyStateMachine): ReadonlyMap<string, AnyActorLogic> {
  const known = catalogs.get(machine);
  if (known !== undefined) return known;
  const catalog = new Map(
    Object.entries(machine.implementations.actors as Record<string, AnyActorLogic>),
  );
  const addSpawned = (place: string, actions: readonly unknown[]): void => {
    const sources = actions.map((action) => (action as { readonly src?: unknown }).src);
    for (const [at, logic] of sources.filter((it) => typeof it === 'object').entries()) {
      catalog.set(`xstate.spawn.${at}.${place}`, logic as AnyActorLogic);
    }
  };
  for (const [name, action] of Object.entries(machine.implementations.actions)) {
    addSpawned(name, [action ?? {}]);
  }
  for (const node of nodesOf(machine).values()) {
    for (const [at, config] of [node.config.invoke ?? []].flat().entries()) {
      if (typeof config.src !== 'string') catalog.set(String(node.invoke[at]?.src), config.src);
    }
    const transitions = [...node.transitions.values(), node.always ?? []].flat();
    addSpawned(node.id, [...node.entry, ...node.exit, ...transitions.flatMap((it) => it.actions)]);
  }
  catalogs.set(machine, catalog);
  return catalog;
}

/** The machines among the given logic, and all machines that their definitions contain. */
export function machinesIn(logics: Iterable<AnyActorLogic>): readonly AnyStateMachine[] {
  const machines = new Set([...logics].filter(isMachine));
  for (const machine of machines) {
    for (const logic of catalogOf(machine).values()) if (isMachine(logic)) machines.add(logic);
  }
  return [...machines];
}
