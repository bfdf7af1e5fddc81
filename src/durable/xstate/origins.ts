/**
 * Finds actor logic that has no name, as in `spawn(child)` or `spawn(fromPromise(...))`. Only the
 * user's function can reach such logic. A record therefore stores the arguments of the transition
 * that spawned the actor, and a restore replays that transition without its effects.
 */
import type { AnyActorLogic, AnyEventObject, AnyMachineSnapshot } from 'xstate';
import { messageOf } from '../../support/errors.js';
import { ADDRESS, type Convert, isEquivalent } from '../values.js';
import {
  type Actor,
  isMachine,
  kindOf,
  nodesOf,
  type Origin,
  type Snapshot,
  type Transition,
} from './internals.js';

/** The parts of an `ActorTree` that this module uses. */
export interface OriginTree {
  readonly actors: ReadonlyMap<number, Actor>;
  nextNumber: number;
  flattener(): Convert;
  reviver(): Convert;
  /** The name of a child's logic in the parent's machine or in the option `actors`. */
  nameOf(parent: Actor, logic: unknown): string | undefined;
}

/** One run of a transition: the actors that it created, and the resulting snapshot. */
interface Run {
  readonly created: Actor[];
  snapshot?: Snapshot;
}

interface Replay extends Run {
  readonly transition: Transition;
}

/** The trial replays run this much later than the original: about 11 years. */
const CLOCK_SHIFT_MS = 345_678_912_345;
/** The first result of `Math.random` in each trial replay. */
const TRIAL_RANDOMS = [0, 1 - Number.EPSILON];

export class Origins {
  readonly #tree: OriginTree;
  /** For each parent, the children that its current transition has created. */
  readonly #pending = new WeakMap<Actor, Actor[]>();
  /** The logic that this tree's replays have found. */
  readonly #found = new Map<Transition, readonly AnyActorLogic[]>();
  #replay: Replay | undefined;

  constructor(tree: OriginTree) {
    this.#tree = tree;
  }

  get isReplaying(): boolean {
    return this.#replay !== undefined;
  }

  /** Called for each child that a transition creates, before the child has a state. */
  created(actor: Actor, parent: Actor): void {
    if (this.#replay !== undefined) {
      this.#replay.created.push(actor);
      return;
    }
    const siblings = this.#pending.get(parent);
    if (siblings !== undefined) {
      siblings.push(actor);
      return;
    }
    const created = [actor];
    const before = parent._snapshot as Snapshot | undefined;
    const event = parent.mailbox._current?.value;
    this.#pending.set(parent, created);
    // This runs when the transition is complete, and before its events reach other actors.
    parent._deferred.unshift(() => {
      this.#pending.delete(parent);
      this.#name(parent, before, event, created);
    });
  }

  /** During a replay, returns the snapshot that the actor had in the original transition. */
  snapshotOf(actor: Actor): Snapshot {
    const { first, reads } = (this.#replay as Replay).transition;
    const number = actor[ADDRESS].actor;
    if (number >= first) return actor._snapshot;
    if (!reads.has(number)) reads.set(number, actor._snapshot);
    return reads.get(number) as Snapshot;
  }

  /** Returns undefined if the deployed machine no longer spawns the logic. */
  find(parent: Actor, origin: Origin): AnyActorLogic | undefined {
    const { transition, position, count, label, digest } = origin;
    let logics = this.#found.get(transition);
    try {
      logics ??= this.#unnamed(parent, this.#run(parent, this.#clone(transition))).map(logicOf);
    } catch {
      return undefined;
    }
    this.#found.set(transition, logics);
    // A deploy may have reordered the spawns, or changed the code of their logic.
    const inPlace = logics.length === count ? logics[position] : undefined;
    if (inPlace !== undefined && digestOf(inPlace) === digest) return inPlace;
    const unchanged = logics.filter((it) => digestOf(it) === digest);
    if (unchanged.length === 1) return unchanged[0];
    return inPlace !== undefined && labelOf(inPlace) === label ? inPlace : undefined;
  }

  /** Gives each unnamed child an origin, or else the reason why it cannot be restored. */
  #name(
    parent: Actor,
    snapshot: Snapshot | undefined,
    event: AnyEventObject | undefined,
    created: Actor[],
  ): void {
    const original = { created, snapshot: parent._snapshot };
    const unnamed = this.#unnamed(parent, original);
    if (unnamed.length === 0 || unnamed.every((it) => this.#shareOrigin(it))) return;
    const first = (created[0] as Actor)[ADDRESS].actor;
    const system = Object.entries(parent.system.getAll()).filter(([, it]) => {
      return it[ADDRESS].actor < first;
    });
    const reads = new Map(snapshot ? [[parent[ADDRESS].actor, snapshot]] : []);
    const input = snapshot ? undefined : parent.options.input;
    const type = snapshot ? (event as AnyEventObject).type : 'start';
    try {
      const transition = this.#verified(parent, original, { first, event, input, system, reads });
      for (const [position, actor] of unnamed.entries()) {
        const [label, digest] = [labelOf(logicOf(actor)), digestOf(logicOf(actor))];
        actor.origin = { transition, position, count: unnamed.length, label, digest };
        actor.src = `${label}@${type}#${position}`;
      }
    } catch (error) {
      const when = snapshot ? `on the event '${type}'` : 'at its start';
      const problem = `'${parent.id}' spawned it ${when}, and a restart cannot repeat that step`;
      for (const actor of unnamed) actor.originProblem = `${problem} (${messageOf(error)})`;
    }
  }

  /** Siblings with the same logic share one origin, so that records grow linearly. */
  #shareOrigin(actor: Actor): boolean {
    for (const other of this.#tree.actors.values()) {
      if (other.origin === undefined || other._parent !== actor._parent) continue;
      if (logicOf(other) !== logicOf(actor)) continue;
      Object.assign(actor, { origin: other.origin, src: other.src });
      return true;
    }
    return false;
  }

  /**
   * Returns a copy of the transition, with the snapshots that it reads. Throws unless a replay at
   * another time and with other random numbers finds the same logic.
   */
  #verified(parent: Actor, original: Run, given: Transition): Transition {
    const logics = this.#unnamed(parent, original).map(logicOf);
    const reads = new Map(given.reads);
    for (const random of TRIAL_RANDOMS) {
      const trial = this.#clone(given);
      const run = perturbed(random, () => this.#run(parent, trial));
      for (const [number, it] of trial.reads) if (!reads.has(number)) reads.set(number, it);
      const found = this.#unnamed(parent, run).map(logicOf);
      if (found.length === logics.length && found.every((it, at) => it === logics[at])) continue;
      // The transition creates the logic anew, so the logic may capture any value that it computes.
      if (isEquivalent(this.#outcomeOf(parent, run), this.#outcomeOf(parent, original))) continue;
      throw new Error('the step depends on the time, on random values or on a side effect');
    }
    return this.#clone({ ...given, reads });
  }

  #outcomeOf(parent: Actor, run: Run): unknown {
    const { value, context } = run.snapshot as AnyMachineSnapshot;
    const children = this.#unnamed(parent, run).map((it) => {
      return [it.id, it.options.input, digestOf(logicOf(it))];
    });
    return this.#tree.flattener()([value, context, children]);
  }

  #unnamed(parent: Actor, { created }: Run): readonly Actor[] {
    return created.filter(({ _parent, options: { src } }) => {
      if (_parent !== parent || typeof src === 'string') return false;
      return this.#tree.nameOf(parent, src) === undefined;
    });
  }

  /** The user's functions may modify their arguments, so each replay gets its own copy. */
  #clone(transition: Transition): Transition {
    return this.#tree.reviver()(this.#tree.flattener()(transition)) as Transition;
  }

  /** Replays a transition. It starts no actor, runs no action and sends no event. */
  #run(parent: Actor, transition: Transition): Run {
    const { first, event, input, reads } = transition;
    const { system, logic } = parent;
    const { get, getAll, _set, _unregister, _relay } = system;
    const { nextNumber } = this.#tree;
    const registry = new Map(transition.system);
    const ignore = (): void => {};
    const effects = { defer: ignore, stopChild: ignore, emit: ignore, actionExecutor: ignore };
    const scope = { ...parent._actorScope, ...effects } as never;
    const replay: Replay = { transition, created: [] };
    Object.assign(system, {
      get: (id: string) => registry.get(id),
      getAll: () => Object.fromEntries(registry),
      _set: (id: string, actor: Actor) => registry.set(id, actor),
      ...{ _unregister: ignore, _relay: ignore },
    });
    this.#replay = replay;
    this.#tree.nextNumber = first;
    try {
      replay.snapshot =
        event === undefined
          ? logic.getInitialSnapshot(scope, input)
          : logic.transition(reads.get(parent[ADDRESS].actor), event, scope);
      return replay;
    } finally {
      Object.assign(system, { get, getAll, _set, _unregister, _relay });
      this.#replay = undefined;
      this.#tree.nextNumber = nextNumber;
    }
  }
}

/** Runs a function with a shifted clock, and with a given first random number. */
function perturbed<T>(firstRandom: number, run: () => T): T {
  const [RealDate, { random }] = [Date, Math];
  const now = (): number => RealDate.now() + CLOCK_SHIFT_MS;
  let calls = 0;
  Math.random = () => (calls++ === 0 ? firstRandom : random());
  globalThis.Date = new Proxy(RealDate, {
    get: (target, key) => (key === 'now' ? now : Reflect.get(target, key)),
    construct: (target, given) => Reflect.construct(target, given.length > 0 ? given : [now()]),
  });
  try {
    return run();
  } finally {
    Math.random = random;
    globalThis.Date = RealDate;
  }
}

function logicOf(actor: Actor): AnyActorLogic {
  return actor.jobLogic ?? actor.logic;
}

function labelOf(logic: AnyActorLogic): string {
  return isMachine(logic) ? logic.id : kindOf(logic);
}

const digests = new WeakMap<AnyActorLogic, number>();

/** An FNV-1a hash of the source code of a job or reducer, or of the states of a machine. */
function digestOf(logic: AnyActorLogic): number {
  let digest = digests.get(logic);
  if (digest !== undefined) return digest;
  const text = isMachine(logic)
    ? [...nodesOf(logic).values()].map((it) => [it.id, ...it.transitions.keys()]).join()
    : String(logic.config ?? logic.transition);
  digest = 0x811c9dc5;
  for (let at = 0; at < text.length; at++) {
    digest = Math.imul(digest ^ text.charCodeAt(at), 0x01000193) >>> 0;
  }
  digests.set(logic, digest);
  return digest;
}
