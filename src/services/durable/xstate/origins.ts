/**
 * Finds actor logic that has no name, as in `spawn(child)` or `spawn(fromPromise(...))`. Only the
 * user's function can reach such logic. A record therefore stores the arguments of the transition
 * that spawned the actor, and a restore replays that transition without its effects.
 */
import type { AnyActorLogic, AnyEventObject, AnyMachineSnapshot } from 'xstate';
import { withSource } from '../../../runtime/globals/sources.js';
import { messageOf } from '../../../runtime/support/errors.js';
import { isMachine, isRunning, kindOf } from '../../../runtime/xstate/internals.js';
import { ADDRESS } from '../record/address.js';
import { type Convert, isEquivalent, warnOnce } from '../record/values.js';
import { type Actor, digestOf, type Origin, type Snapshot, type Transition } from './adapter.js';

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

/** The logic that a replay spawned. */
interface Spawned {
  readonly all: readonly AnyActorLogic[];
  readonly unnamed: readonly AnyActorLogic[];
}

interface FoundLogic {
  readonly logic: AnyActorLogic;
  /** The logic has the actor's position, but the source text that a sibling's logic had. */
  readonly isDoubtful?: boolean;
}

/**
 * A trial replay of new logic runs this much earlier than the original: about 11 years. A later
 * time would corrupt the generators that remember the highest time, such as those of ULIDs.
 */
const CLOCK_SHIFT_MS = 345_678_912_345;
/** A replay sees the real time after this many clock reads, so that a busy wait ends. */
const CLOCK_READS_MAX = 1_000;
/** A warning reports a record whose running actors need more transitions than this. */
const TRANSITIONS_WARNING = 20;
/** The first result of `Math.random` in each trial replay. */
const TRIAL_RANDOMS = [0, 1 - Number.EPSILON];

/** @internal */
export class Origins {
  readonly #tree: OriginTree;
  /** For each parent, the children that its current transition has created. */
  readonly #pending = new WeakMap<Actor, Actor[]>();
  /** The logic that this tree's replays have found. */
  readonly #found = new Map<Transition, Spawned>();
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
  find(parent: Actor, origin: Origin): FoundLogic | undefined {
    const { transition, position, count, label, digest } = origin;
    const spawned = this.#found.get(transition) ?? this.#spawnedBy(parent, transition);
    this.#found.set(transition, spawned);
    const inPlace = spawned.unnamed.length === count ? spawned.unnamed[position] : undefined;
    if (inPlace !== undefined && digestOf(inPlace) === digest) return { logic: inPlace };
    // A deploy may have reordered the spawns, or given the logic a name.
    const [unchanged, other] = new Set(spawned.all.filter((it) => digestOf(it) === digest));
    if (unchanged !== undefined && other === undefined) return { logic: unchanged };
    if (inPlace === undefined || labelOf(inPlace) !== label) return undefined;
    // A deploy may have edited the logic. The unchanged logic of a sibling is not such an edit.
    return { logic: inPlace, isDoubtful: transition.digests?.includes(digestOf(inPlace)) === true };
  }

  /** Replays at the original time, and again at the current time if an id generator throws. */
  #spawnedBy(parent: Actor, transition: Transition): Spawned {
    const replay = (): Run => this.#run(parent, this.#clone(transition));
    for (const timeMs of [transition.timeMs, undefined]) {
      try {
        const run = withSource({ unixMs: firstReads(CLOCK_READS_MAX, timeMs) }, replay);
        const all = run.created.filter((it) => it._parent === parent).map(logicOf);
        return { all, unnamed: this.#unnamed(parent, run).map(logicOf) };
      } catch {
        // The load reports the missing logic, with its name.
      }
    }
    return { all: [], unnamed: [] };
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
    const digests = unnamed.map((it) => digestOf(logicOf(it)));
    try {
      const given = { first, event, input, system, reads, digests, timeMs: machineTimeMs() };
      const transition = this.#verified(parent, original, given);
      for (const [position, actor] of unnamed.entries()) {
        const [label, digest] = [labelOf(logicOf(actor)), digestOf(logicOf(actor))];
        actor.origin = { transition, position, count: unnamed.length, label, digest };
        actor.src = `${label}@${type}#${position}`;
      }
      this.#warnOfGrowth(parent, unnamed[0] as Actor);
    } catch (error) {
      const when = snapshot ? `on the event '${type}'` : 'at its start';
      const problem = `'${parent.id}' spawned it ${when}, and a restart cannot repeat that step`;
      for (const actor of unnamed) actor.originProblem = `${problem} (${messageOf(error)})`;
    }
  }

  #warnOfGrowth(parent: Actor, child: Actor): void {
    const running = [...this.#tree.actors.values()].filter(isRunning);
    const transitions = new Set(running.flatMap((it) => it.origin?.transition ?? []));
    if (transitions.size < TRANSITIONS_WARNING) return;
    warnOnce(
      `'${labelOf(parent.logic)}' creates new logic for each '${labelOf(logicOf(child))}' that ` +
        'it spawns, so its record stores a copy of the context for each of those children; ' +
        "define the logic once, and pass its data as 'input'",
    );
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
   * Returns a copy of the transition, with the snapshots that it reads. Throws unless every trial
   * replay finds the original logic, or every trial creates new logic and has the same outcome.
   */
  #verified(parent: Actor, original: Run, given: Transition): Transition {
    const logics = this.#unnamed(parent, original).map(identityOf);
    const reads = new Map(given.reads);
    let createsLogic: boolean | undefined;
    for (const random of TRIAL_RANDOMS) {
      const trial = this.#clone(given);
      const replay = (): Run => this.#run(parent, trial);
      const run: Run = createsLogic
        ? this.#tryNewLogic(replay)
        : withSource({ random: firstReads(1, random) }, replay);
      for (const [number, it] of trial.reads) if (!reads.has(number)) reads.set(number, it);
      const found = this.#unnamed(parent, run).map(identityOf);
      const isNew = found.length !== logics.length || found.some((it, at) => it !== logics[at]);
      createsLogic ??= isNew;
      // New logic may capture any value that the transition computes.
      const isRepeatable = isNew
        ? createsLogic &&
          isEquivalent(this.#outcomeOf(parent, run), this.#outcomeOf(parent, original))
        : !createsLogic;
      if (isRepeatable) continue;
      throw new Error('the step depends on the time, on random values or on a side effect');
    }
    return this.#clone({ ...given, reads });
  }

  /**
   * Replays at another time, and refuses random values. No outcome shows a random value that only
   * the closure of new logic holds.
   */
  #tryNewLogic(replay: () => Run): Run {
    let isRandom = false;
    const noteRandom = (): undefined => {
      // A child without a snapshot is computing its own first state, which the record stores.
      isRandom ||= this.#replay?.created.every((it) => it._snapshot !== undefined) === true;
    };
    const source = {
      unixMs: firstReads(CLOCK_READS_MAX, machineTimeMs() - CLOCK_SHIFT_MS),
      elapsedMicros: firstReads(CLOCK_READS_MAX, 0),
      random: noteRandom,
      randomBytes: noteRandom,
    };
    const run = withSource(source, replay);
    if (isRandom) throw new Error('the step creates logic, and uses random values');
    return run;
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
    const { get, getAll, _set, _unregister } = system;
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
      _unregister: ignore,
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
      Object.assign(system, { get, getAll, _set, _unregister });
      this.#replay = undefined;
      this.#tree.nextNumber = nextNumber;
    }
  }
}

/** Records that the actor's present logic is the right one, so that later loads do not doubt it. */
export function confirmOrigin(actor: Actor): void {
  actor.origin = { ...(actor.origin as Origin), digest: digestOf(logicOf(actor)) };
}

function machineTimeMs(): number {
  // biome-ignore lint/plugin: a replay needs the clock that the machine sees, even a fake one.
  return Date.now();
}

/** Returns a method of a `GlobalSource` that supplies `value` only for the first `count` reads. */
function firstReads(count: number, value: number | undefined): () => number | undefined {
  let reads = 0;
  return () => (reads++ < count ? value : undefined);
}

function logicOf(actor: Actor): AnyActorLogic {
  return actor.jobLogic ?? actor.logic;
}

/** Each call of `fromPromise(fetchUser)` returns a new object, but the code is the same. */
function identityOf(actor: Actor): unknown {
  const logic = logicOf(actor);
  return isMachine(logic) ? logic : (logic.config ?? logic);
}

function labelOf(logic: AnyActorLogic): string {
  return isMachine(logic) ? logic.id : kindOf(logic);
}
