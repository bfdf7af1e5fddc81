/**
 * One run of a user's machine without side effects. XState's own actors run the machine and its
 * child machines. The run lists plain actions instead of calling them, keeps delays pending, and
 * replaces other actors with stubs.
 */
import {
  type AnyActorLogic,
  type AnyActorRef,
  type AnyEventObject,
  type AnyMachineSnapshot,
  type AnyStateMachine,
  type AnyTransitionDefinition,
  createActor,
  type InspectionEvent,
} from 'xstate';
import { isMachine } from '../../../runtime/chart-model/extract.js';
import { Assumptions, groupOf, type Overrides } from './assumptions.js';
import { GuardChoices } from './guard-choices.js';
import { repeatably } from './repeatably.js';
import { isStandIn, standInUses } from './stand-in.js';
import { OUTCOME_EVENT, type Outcome, outcomesOf, STUB } from './stub-actor.js';
import { type OnError, tolerantReducer, tolerateErrors } from './tolerant-actions.js';
import { arrowText, guardText, nodesOf, transitionsOf } from './transitions.js';
import { errorText, valueText } from './value-text.js';
import { type Internals, removeEffects } from './without-effects.js';

/** The conditions under which a run starts. */
export interface Start extends Overrides {
  /** The time in Unix milliseconds. It also seeds the random numbers. */
  readonly time: number;
  readonly input?: unknown;
  readonly guards?: Readonly<Record<string, boolean>>;
}

/** One action of the user, as JSON. `actor` is the address of an actor. */
export type Step = Action & Overrides;

type Action =
  | { readonly type: 'send'; readonly actor: string; readonly event: AnyEventObject }
  | { readonly type: 'fire'; readonly timer: string }
  | { readonly type: Outcome; readonly actor: string; readonly value?: unknown }
  | { readonly type: 'guard'; readonly name: string; readonly value: boolean };

export interface Timer {
  /** Identifies the timer in a step. It survives an edit of the delay's length. */
  readonly key: string;
  readonly source: AnyActorRef;
  readonly target: AnyActorRef;
  readonly event: AnyEventObject;
  /** The id for XState's `cancel`. */
  readonly id: string | undefined;
  /** In milliseconds. It is NaN for a named delay that has no implementation. */
  readonly delay: number;
  readonly due: number;
}

export interface PlayedActor {
  readonly ref: AnyActorRef;
  /** The ids of the actors below the root, each after a slash. The root's address is ''. */
  readonly address: string;
  readonly name: string;
  /** Present for a stub. */
  readonly outcomes?: ReturnType<typeof outcomesOf>;
}

interface Taken {
  readonly ref: unknown;
  readonly transition: AnyTransitionDefinition;
  /** False if the step's own event has selected the transition. */
  readonly isAutomatic: boolean;
}

/** The `_processingStatus` of an actor between its start and its end. */
const RUNNING = 1;
/** A longer step fails, because an endless loop would freeze the page. */
const MICROSTEPS_MAX = 10_000;
/** An assumed run may lack the data that ends a loop, so the run stops the loop at this length. */
const ASSUMED_MICROSTEPS_MAX = 1000;

export class Run {
  readonly guards: GuardChoices;
  readonly assumptions = new Assumptions();
  /** The errors of the user's code that the last step has ignored. */
  warnings = new Set<string>();
  timers: Timer[] = [];
  /** The side effects that the last step would have had, and the transitions that it took. */
  effects: string[] = [];
  taken: Taken[] = [];
  readonly #actors = new Map<unknown, PlayedActor>();
  /** The root has a parent, so that a machine that uses `sendParent` can be played alone. */
  readonly #parent = createActor(STUB);
  readonly #root: AnyActorRef;
  #now: number;
  #microsteps = 0;
  /** True until the step's own event has been processed. */
  #awaitsEvent = false;
  #wasAssumed = false;
  readonly #warn: OnError = (subject, error, outcome) => {
    this.warnings.add(`${subject} threw: ${errorText(error).replace(/\.$/, '')}. ${outcome}.`);
  };

  /** If the machine fails to start, the snapshot has the error. */
  constructor(machine: AnyStateMachine, start: Start) {
    const { time, input, guards = {} } = start;
    this.assumptions.begin(start);
    this.#now = time;
    this.guards = new GuardChoices(guards);
    this.#takeOverSystem();
    const options = { parent: this.#parent, input: structuredClone(input) };
    this.#root = repeatably(time, () => createActor(machine, options).start());
    this.#endStep();
  }

  get isAssumed(): boolean {
    return this.assumptions.hasApplied || this.warnings.size > 0;
  }

  get snapshot(): AnyMachineSnapshot {
    return this.#root.getSnapshot();
  }

  /** The root, followed by its active descendants. */
  get actors(): PlayedActor[] {
    return [...this.#actors.values()].filter(({ ref }) => {
      // An actor that is stopped before it starts keeps an active snapshot.
      return ref === this.#root || Reflect.get(ref, '_processingStatus') === RUNNING;
    });
  }

  /** Returns the transitions that the event would select next. Throws if an error blocks it. */
  select(ref: AnyActorRef, event: AnyEventObject): AnyTransitionDefinition[] {
    const snapshot: AnyMachineSnapshot = ref.getSnapshot();
    const { warnings } = this;
    this.warnings = new Set();
    const all = repeatably(this.#now + 1, () =>
      snapshot.machine.getTransitionData(snapshot, event),
    );
    const [warning] = this.warnings;
    this.warnings = warnings;
    if (all.length === 0 && warning !== undefined) throw new Error(warning);
    return all;
  }

  /** Throws if the step is impossible or makes the root fail. The run is then unusable. */
  apply(step: Step): void {
    this.effects = [];
    this.taken = [];
    this.#microsteps = 0;
    this.warnings = new Set();
    this.#awaitsEvent = step.type !== 'guard';
    this.assumptions.begin(step);
    const deliver = this.#prepare(structuredClone(step));
    repeatably(++this.#now, deliver);
    if (this.snapshot.status === 'error') throw this.snapshot.error;
    this.#endStep();
  }

  #endStep(): void {
    this.#wasAssumed ||= this.isAssumed;
    standInUses.count = 0;
    const eventless = this.actors.flatMap(({ ref, address }) => {
      const { _nodes: active = [] } = ref.getSnapshot() as AnyMachineSnapshot;
      return active.flatMap(({ always = [] }) => always.map((it) => groupOf(address, it)));
    });
    this.assumptions.end(eventless);
  }

  #prepare(step: Step): () => void {
    if (this.snapshot.status !== 'active') throw new Error('the machine is not running');
    if (step.type === 'guard') {
      const refs = this.actors.map(({ ref }) => ref);
      return () => this.guards.change(step.name, step.value, refs);
    }
    if (step.type === 'fire') {
      const timer = this.timers.find(({ key }) => key === step.timer);
      if (timer === undefined) throw new Error('the delay is not pending');
      this.timers = this.timers.filter((it) => it !== timer);
      if (Number.isFinite(timer.due)) this.#now = Math.max(this.#now, Math.ceil(timer.due));
      return () => timer.target.send(timer.event);
    }
    const ref = this.actors.findLast(({ address }) => address === step.actor)?.ref;
    if (ref === undefined) throw new Error('the actor is not running');
    if (step.type !== 'send') {
      return () => ref.send({ type: OUTCOME_EVENT, outcome: step.type, value: step.value });
    }
    const source = this.assumptions.transitionOf(step.assume?.[0])?.source;
    const isEnabled =
      step.event.type === 'xstate.init'
        ? ref.getSnapshot()._nodes.includes(source)
        : this.select(ref, step.event).length > 0;
    if (!isEnabled) throw new Error('no transition is enabled');
    return () => ref.send(step.event);
  }

  #takeOverSystem(): void {
    const { system } = this.#parent;
    // XState numbers anonymous actors per page, so a replay would give them other addresses.
    Object.assign(system, { _bookId: () => `x:${this.#actors.size}` });
    system.inspect((event) => this.#observe(event));
    system.scheduler.schedule = (source, target, event, delay, id) => {
      const type = event.type.replace(/after\.\d+/, 'after');
      const name = `${this.#actors.get(source)?.address} ${type}`;
      let key = name;
      for (let n = 2; this.timers.some((it) => it.key === key); n++) key = `${name} ${n}`;
      this.timers.push({ key, source, target, event, id, delay, due: this.#now + delay });
    };
    system.scheduler.cancel = (source, id) => {
      const timer = this.timers.findLast((it) => it.source === source && it.id === id);
      this.timers = this.timers.filter((it) => it !== timer);
    };
    system.scheduler.cancelAll = (source) => {
      this.timers = this.timers.filter((it) => it.source !== source);
    };
  }

  #observe(seen: InspectionEvent): void {
    const ref = seen.actorRef as AnyActorRef;
    if (seen.type === '@xstate.actor') this.#adopt(ref);
    if (seen.type === '@xstate.microstep') this.#noteMicrostep(ref, seen._transitions);
    if (seen.type !== '@xstate.event') return;
    const { input, error } = seen.event;
    const type = String(seen.event.type);
    const actor = this.#actors.get(ref);
    if (type === 'xstate.init' && actor?.address) this.#list(`start ${actor.name}`, input);
    else if (type.startsWith('xstate.error')) {
      this.#list(`${this.#actors.get(seen.sourceRef)?.name} failed with`, error);
    } else if (!/^(xstate|conclave)\./.test(type) && (seen.sourceRef || !actor || actor.outcomes)) {
      this.#list(`send to ${actor?.name ?? 'the parent'}`, seen.event);
    }
  }

  #noteMicrostep(ref: AnyActorRef, transitions: readonly AnyTransitionDefinition[]): void {
    if (++this.#microsteps > MICROSTEPS_MAX) throw new Error('the machine is in an endless loop');
    const address = this.#actors.get(ref)?.address ?? '';
    const isInexact = this.#wasAssumed || this.isAssumed || this.guards.results.size > 0;
    for (const transition of transitions) {
      this.taken.push({ ref, transition, isAutomatic: !this.#awaitsEvent });
      this.assumptions.noteTaken(address, transition);
      if (!isInexact || this.#microsteps < ASSUMED_MICROSTEPS_MAX) continue;
      this.assumptions.skip(groupOf(address, transition));
      this.effects = [...new Set(this.effects)];
      this.warnings.add(`The player stopped a loop at ${arrowText(transition)}.`);
    }
    this.#awaitsEvent = false;
  }

  #list(effect: string, value: unknown): void {
    this.effects.push(value === undefined ? effect : `${effect} ${valueText(value)}`);
  }

  /** XState reports a new actor before it computes the actor's initial snapshot. */
  #adopt(ref: AnyActorRef): void {
    const internals = ref as unknown as Internals;
    const { logic } = internals;
    const parent = this.#actors.get(ref._parent);
    const address = parent === undefined ? '' : `${parent.address}/${ref.id}`;
    const actor = { ref, address, name: nameOf(ref, logic) };
    this.#actors.set(ref, actor);
    removeEffects(internals, (action) => {
      const name = action.type.replace(/^(actions|entry|exit|\(anonymous\))$/, 'inline action');
      this.#list(parent === undefined ? name : `${actor.name}: ${name}`, action.params);
    });
    if (isMachine(logic)) {
      internals.logic = this.#playableCopy(logic, address);
    } else if (internals.logic === STUB) {
      this.#actors.set(ref, { ...actor, outcomes: outcomesOf(logic) });
    } else internals.logic = tolerantReducer(logic, actor.name, this.#warn);
  }

  /** Returns a copy that has all implementations, obeys assumptions, and survives errors. */
  #playableCopy(machine: AnyStateMachine, address: string): AnyStateMachine {
    const copy = machine.root.machine.provide({});
    const { guards, actors, delays } = copy.implementations;
    this.guards.addTo(copy);
    tolerateErrors(copy, this.#warn);
    for (const it of nodesOf(copy.root).flatMap(transitionsOf)) {
      this.assumptions.control(address, it, (error) => {
        this.#warn(`The guard ${guardText([it])}`, error, 'It counts as false');
      });
    }
    Object.assign(copy.implementations, {
      guards: withDefault(guards, (name) => this.guards.standIn(name)),
      actors: withDefault(actors, () => STUB),
      delays: new Proxy(delays, { get: (_, name: string) => pendingDelay(delays[name]) }),
    });
    return copy;
  }
}

/** XState raises the event at once if a delay is not a number. An unknown delay must wait. */
function pendingDelay(delay: unknown): (...given: unknown[]) => number {
  return (...given) => {
    const millis = typeof delay === 'function' ? delay(...given) : delay;
    return typeof millis === 'number' ? millis : Number.NaN;
  };
}

function withDefault(table: object, create: (name: string) => unknown): object {
  return new Proxy(table, { get: (_, name: string) => Reflect.get(table, name) ?? create(name) });
}

function nameOf({ id, src }: AnyActorRef, logic: AnyActorLogic): string {
  if (isStandIn(id)) return String(id);
  if (!/^(x:\d+$|\d+\.)/.test(id)) return id;
  if (typeof src === 'string' && !src.startsWith('xstate.')) return src;
  return isMachine(logic) ? logic.id : 'inline actor';
}
