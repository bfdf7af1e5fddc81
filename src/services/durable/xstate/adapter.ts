/**
 * XState's actors with the fields that durable statecharts add to them, and the constants and
 * hashes by which a record refers to code. This folder adapts XState's actors for durability.
 */
import type { AnyActorLogic, AnyEventObject } from 'xstate';
import {
  catalogOf,
  isMachine,
  newActor,
  nodesOf,
  type Actor as XStateActor,
  type ActorOptions as XStateActorOptions,
  type Inspection as XStateInspection,
  type Snapshot as XStateSnapshot,
  type System as XStateSystem,
} from '../../../runtime/xstate/internals.js';
import type { ADDRESS, Address } from '../record/address.js';
import { Constants } from '../record/constants.js';

export interface Snapshot extends XStateSnapshot {
  /** Set in the placeholder of a promise that has failed and is retried. See `Job`. */
  readonly conclave$retry?: {
    readonly attempt: number;
    readonly startNumber?: number;
    /** The message of the previous attempt's error. Stored from cluster version 5. */
    readonly error?: string;
  };
}

export interface Actor extends XStateActor {
  _snapshot: Snapshot;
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

export type System = XStateSystem<Actor>;
export type Inspection = XStateInspection<Actor>;
export type ActorOptions = XStateActorOptions<Actor>;

export const newAdaptedActor = newActor<Actor>;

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

/** XState's own methods, which the adapter replaces on each actor. */
export function originalOf(actor: Actor): Pick<Actor, 'subscribe' | 'on'> {
  return Object.getPrototypeOf(actor);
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
