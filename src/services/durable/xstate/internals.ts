/**
 * The parts of XState 5 that are not public, and the helpers that inspect actor logic. This folder
 * is the XState adapter: no other code depends on XState's internals. A machine may come from the
 * user's own copy of XState, so the adapter never uses `instanceof` on XState's classes.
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
import type { ADDRESS, Address } from '../record/address.js';
import { Constants } from '../record/constants.js';

export const RUNNING = 1;
export const STOPPED = 2;

export interface Snapshot {
  readonly status: string;
  readonly output?: unknown;
  readonly error?: unknown;
  readonly input?: unknown;
  /** Set in the placeholder of a promise that has failed and is retried. See `Job`. */
  readonly conclave$retry?: {
    readonly attempt: number;
    readonly startNumber?: number;
    /** The message of the previous attempt's error. Release 0.4.0 does not store it. */
    readonly error?: string;
  };
}

export interface Action {
  readonly type: string;
  readonly info: unknown;
  readonly params: unknown;
  readonly exec: ((info: unknown, params: unknown) => void) | undefined;
}

export interface Actor {
  id: string;
  sessionId: string;
  src: string | AnyActorLogic;
  logic: AnyActorLogic;
  readonly systemId: string | undefined;
  readonly system: System;
  readonly options: { readonly src?: unknown; readonly input?: unknown };
  /** `_current` holds the event that the actor is handling. */
  readonly mailbox: { start(): void; readonly _current: { readonly value: AnyEventObject } | null };
  /** The functions that run when the current transition is complete. */
  readonly _deferred: (() => void)[];
  readonly _parent: Actor | undefined;
  readonly _syncSnapshot: boolean | undefined;
  readonly _actorScope: { actionExecutor(action: Action): void };
  _snapshot: Snapshot;
  _processingStatus: number;
  _initState(): void;
  _send(event: AnyEventObject): void;
  _stop(): void;
  start(): void;
  stop(): Actor;
  send(event: AnyEventObject): void;
  on(type: string, listener: (event: AnyEventObject) => void): Subscription;
  subscribe(observer: Observer<Snapshot>): Subscription;
  getSnapshot(): Snapshot;
  getPersistedSnapshot(): Snapshot;

  // The adapter adds the remaining fields.
  [ADDRESS]: Address;
  /** The real logic of a job. `logic` is then a placeholder without side effects. */
  jobLogic?: AnyActorLogic;
  /** See `StoredState.version`. */
  machineVersion?: string | undefined;
  /** Set on the actor that runs a job's real logic. */
  idempotencyKey?: string;
  /** How a restore finds logic that has no name, or why it cannot. */
  origin?: Origin | undefined;
  originProblem?: string;
  /** See `stored-delays.ts`. */
  retiredDelays?: readonly RetiredDelay[] | undefined;
}

/** A timer that has fired: the path of its state, and the fields of its `Delay`. */
export type RetiredDelay = readonly [
  path: string,
  key: string,
  digest: number | undefined,
  detail?: number | undefined,
];

/** The arguments of a transition that spawned actors. A record stores them. */
export interface Transition {
  /** The number of the first actor that the transition created. */
  readonly first: number;
  /** Undefined for the initial transition, which has an input instead. */
  readonly event: AnyEventObject | undefined;
  readonly input: unknown;
  /** The actors that had a `systemId`. */
  readonly system: readonly (readonly [systemId: string, actor: Actor])[];
  /** By actor number: the snapshot of the parent, and the other snapshots that it read. */
  readonly reads: Map<number, Snapshot>;
  /** The time of the transition, and the hash of each unnamed logic. Older records lack both. */
  readonly timeMs?: number;
  readonly digests?: readonly number[];
}

export interface Origin {
  readonly transition: Transition;
  /** The actor's position among the `count` unnamed actors that the transition spawned. */
  readonly position: number;
  readonly count: number;
  /** The machine's id or the kind of the logic, and a hash of the logic. */
  readonly label: string;
  readonly digest: number;
}

export interface Inspection {
  readonly type: string;
  readonly actorRef: Actor;
  /** The event, the resulting snapshot and the transitions of a microstep. */
  readonly event?: AnyEventObject;
  readonly snapshot?: Snapshot;
  readonly _transitions?: readonly AnyTransitionDefinition[];
}

export interface System {
  get(systemId: string): Actor | undefined;
  getAll(): Record<string, Actor>;
  _set(systemId: string, actor: Actor): void;
  _unregister(actor: Actor): void;
  _bookId(): string;
  _sendInspectionEvent(inspection: Inspection): void;
  _relay(source: Actor | undefined, target: Actor, event: AnyEventObject): void;
  scheduler: {
    schedule(source: Actor, target: Actor, event: AnyEventObject, ms: number, id?: string): void;
    cancel(source: Actor, id: string): void;
    cancelAll(source: Actor): void;
  };
}

export interface ActorOptions {
  readonly id: string;
  readonly input?: unknown;
  readonly snapshot?: Snapshot;
  readonly src?: string;
  readonly parent?: Actor | undefined;
  readonly systemId?: string | undefined;
  readonly syncSnapshot?: boolean;
  readonly inspect?: (inspection: Inspection) => void;
}

export const newActor = createActor as unknown as (
  logic: AnyActorLogic,
  options: ActorOptions,
) => Actor;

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

/** XState's own methods, which the adapter replaces on each actor. */
export function originalOf(actor: Actor): Pick<Actor, 'subscribe' | 'on'> {
  return Object.getPrototypeOf(actor);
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

export function childrenOf(actor: Actor): Record<string, Actor | undefined> {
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

/** The given constants, and the code in the context and input objects of the machines. */
export function constantsOf(
  given: Readonly<Record<string, unknown>>,
  logics: ReadonlyMap<string, AnyActorLogic>,
): Constants {
  const constants = new Constants();
  for (const [name, value] of Object.entries(given)) constants.add(name, value);
  const seen = new Set<unknown>();
  const visit = (name: string, logic: AnyActorLogic): void => {
    if (!isMachine(logic) || seen.has(logic)) return;
    seen.add(logic);
    const { context } = logic.config;
    if (typeof context === 'object') constants.addCodeOf(`${name}.context`, context);
    for (const { id, input } of [...nodesOf(logic).values()].flatMap((node) => node.invoke)) {
      if (typeof input === 'object') constants.addCodeOf(`${name}/${id}.input`, input);
    }
    for (const [src, child] of catalogOf(logic)) visit(`${name}/${src}`, child);
  };
  for (const [name, logic] of logics) visit(name, logic);
  return constants;
}

const knownDigests = new WeakMap<AnyActorLogic, number>();

/** An FNV-1a hash of the source code of a job or reducer, or of the states of a machine. */
export function digestOf(logic: AnyActorLogic): number {
  let digest = knownDigests.get(logic);
  if (digest !== undefined) return digest;
  const text = isMachine(logic)
    ? [...nodesOf(logic).values()].map((it) => [it.id, ...it.transitions.keys()]).join()
    : String(logic.config ?? logic.transition);
  digest = 0x811c9dc5;
  for (let at = 0; at < text.length; at++) {
    digest = Math.imul(digest ^ text.charCodeAt(at), 0x01000193) >>> 0;
  }
  knownDigests.set(logic, digest);
  return digest;
}
