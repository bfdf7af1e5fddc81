/**
 * Generates small systems as plain tables. `blueprint-system.ts` turns the tables into XState
 * machines, and `naive-search.ts` interprets them directly.
 */
import { type Prng, stream } from '../../../../src/runtime/random/prng.js';

export const FAULT_FIELDS = [
  'loss',
  'duplicate',
  'reorder',
  'delay',
  'crash',
  'permanentCrash',
] as const;
export type FaultField = (typeof FAULT_FIELDS)[number];

/** Each delay is a multiple of this time. */
export const TICK_MS = 100;
/** The counters of the actors, of their operations and of the stub stop at this value. */
export const COUNT_MAX = 2;
/** The name of the only family. */
export const FAMILY = 'f';
/** The options of the stub's `choose`. Three samples of a random number would miss one. */
export const OPTIONS = [0, 1, 2, 3];
const MESSAGE_TYPES = ['x', 'y', 'z'];

export interface SendPlan {
  /** The name of an actor, or `sender` for a reply. */
  readonly to: string;
  readonly type: string;
}

/** A transition. With a `target`, it leaves its state and enters the target, even the same one. */
export interface Rule {
  readonly target?: number;
  readonly sends?: readonly SendPlan[];
  /** The rule applies only if the actor's counter has at least this value. */
  readonly countMin?: number;
  readonly increments?: boolean;
  /** Cancels the actor's delayed send. */
  readonly cancels?: boolean;
  /** Replaces the actor's delayed send. */
  readonly delayed?: SendPlan & { readonly ticks: number };
  /** The rule applies only if a random number is in the lowest or the highest quarter. */
  readonly luck?: 'low' | 'high';
  /** The rule applies only if a day has passed since the actor's start, or its last `stamps`. */
  readonly needsDay?: boolean;
  readonly stamps?: boolean;
  /**
   * An operation on a register that can only be set. `write` begins a call, or ends the open one.
   * A read is a call and its return, with this result.
   */
  readonly operation?: 'write' | 'readsEmpty' | 'readsSet';
}

export interface StatePlan {
  readonly isFinal?: boolean;
  readonly on?: Readonly<Record<string, Rule>>;
  /** The rules of the timers, by their delays in ticks. */
  readonly after?: Readonly<Record<number, Rule>>;
  readonly restored?: Rule;
  /** The stub counts its runs in the memory. It resolves in its first run, and rejects later. */
  readonly invoke?: { readonly onDone: Rule; readonly onError: Rule };
}

export interface ActorPlan {
  readonly name: string;
  /** The name is a key of the family. The plans of all members differ only in their names. */
  readonly isMember?: boolean;
  readonly persist?: boolean;
  readonly keepDeadlines?: boolean;
  readonly firstSends?: readonly SendPlan[];
  readonly states: readonly StatePlan[];
}

/**
 * With `inPlace`, the counter changes in place, and the context is the input of each invoke. With
 * `downtime`, only a crash of `b` can lose the messages from `a`. With `choose`, the stub
 * chooses its input, and resolves if that is odd. The others are those of `Rule` and `Blueprint`.
 */
export const FEATURES = [
  'clock',
  'random',
  'inPlace',
  'calls',
  'downtime',
  'requests',
  'members',
  'expiry',
  'restarts',
  'choose',
  'within',
  'retries',
] as const;
export type Feature = (typeof FEATURES)[number];

export interface Blueprint {
  readonly feature?: Feature;
  readonly actors: readonly ActorPlan[];
  readonly faults: Readonly<Partial<Record<FaultField, boolean | readonly string[]>>>;
  /** The module's field. Default true, so that a blueprint has reliable links only on request. */
  readonly lossy?: boolean | readonly string[];
  /** Whether the invariant calls `isDown`. */
  readonly readsDown?: boolean;
  /** The invariant notes in its memory whether these facts have ever been true together. */
  readonly noted?: readonly string[];
  readonly requests?: readonly (SendPlan & { readonly times?: number })[];
  readonly membersMax?: number;
  /** Each machine is a child at this depth, and its ancestors forward all events to it. */
  readonly depth?: number;
  /** The family's `expireAfterMs`, in ticks. */
  readonly expiry?: number;
  /** A situation with these facts fails `within`. */
  readonly outside?: string;
  /** The option of all invokes, with times in ticks. They also have a `concurrency` of 1. */
  readonly retries?: {
    readonly maxAttempts: number;
    readonly timeoutTicks: number;
    readonly backoffTicks: number;
    /** This function of the option throws. The naive search only notes that it is called. */
    readonly throwing?: 'isRetryable' | 'backoff';
  };
}

export interface BlueprintMemory {
  stubRuns: number;
  /** The counter in the input of the stub's last run. */
  input: number;
  hasNoted: boolean;
}

export function firstMemory(): BlueprintMemory {
  return { stubRuns: 0, input: 0, hasNoted: false };
}

export interface ActorView {
  /** An absent member has the state -1. */
  readonly state: number;
  readonly count: number;
  readonly isDown: boolean;
}

/**
 * Returns a situation: the facts that the invariant sees, separated by spaces. It also updates the
 * memory. It reads a counter only in some states, because a check may read its fields late.
 */
export function situationOf(
  { actors, readsDown, noted }: Blueprint,
  views: readonly ActorView[],
  memory: BlueprintMemory,
): string {
  const facts = actors.flatMap(({ name }, at) => {
    const view = views[at] as ActorView;
    const own = [`${name}=${view.state}`];
    if (view.state > 0) own.push(`${name}.count=${view.count}`);
    if (readsDown) own.push(`${name}.isDown=${view.isDown}`);
    return own;
  });
  memory.hasNoted ||= noted?.every((it) => facts.includes(it)) ?? false;
  return [...facts, ...Object.entries(memory).map(([name, it]) => `${name}=${it}`)].join(' ');
}

/** Whether the situation has each of the facts, which are also separated by spaces. */
export function hasFacts(situation: string, facts: string): boolean {
  const present = situation.split(' ');
  return facts.split(' ').every((it) => present.includes(it));
}

export function generateBlueprint(seed: number): Blueprint {
  return new BlueprintGenerator(stream(seed, 'blueprint')).blueprint();
}

/** Adds a feature to some rules of the seed's blueprint. */
export function generateWith(feature: Feature, seed: number): Blueprint {
  const random = stream(seed, feature);
  const blueprint = generateBlueprint(seed);
  if (feature === 'downtime') return withDowntime(blueprint);
  if (feature === 'requests') return withRequests(blueprint, random);
  if (feature === 'members') return withMembers(blueprint, random);
  if (feature === 'expiry') return withExpiry(withMembers(blueprint, random), random);
  if (feature === 'restarts') return withMembers(withRestarts(blueprint, random), random);
  if (feature === 'retries') return withRetries(blueprint, 2 - (seed % 2), random);
  if (feature === 'within') {
    return { ...blueprint, feature, outside: `${random.pick(['a', 'b'])}=${random.uniform(1, 2)}` };
  }
  const additions: Record<typeof feature, readonly Rule[]> = {
    choose: [{}],
    clock: [{}, { stamps: true }, { needsDay: true }, { needsDay: true, stamps: true }],
    random: [{}, { luck: 'low' }, { luck: 'high' }],
    inPlace: [{}, { increments: true }],
    calls: [{ operation: 'write' }, { operation: 'readsEmpty' }, { operation: 'readsSet' }, {}],
  };
  const changed = (rule: Rule): Rule => ({ ...rule, ...random.pick(additions[feature]) });
  const allChanged = (rules: Readonly<Record<string, Rule>> = {}) => {
    return Object.fromEntries(Object.entries(rules).map(([key, rule]) => [key, changed(rule)]));
  };
  const stateOf = ({ on, after, restored, ...state }: StatePlan): StatePlan => {
    if (state.isFinal) return state;
    const getsInvoke = ['inPlace', 'choose'].includes(feature) && random.bernoulli(1, 3);
    return {
      ...(getsInvoke && { invoke: { onDone: {}, onError: {} } }),
      ...state,
      on: allChanged(on),
      after: allChanged(after),
      ...(restored && { restored: changed(restored) }),
    };
  };
  const actors = blueprint.actors.map((plan) => ({ ...plan, states: plan.states.map(stateOf) }));
  return { ...blueprint, feature, actors };
}

/** The name of an actor, or the name of the family for a member. */
export function ownerOf({ actors }: Blueprint, name: string): string {
  return actors.some((it) => it.name === name && it.isMember) ? FAMILY : name;
}

/** Whether the actor persists, and `lossy` does not name it. */
export function isReliableEnd(blueprint: Blueprint, name: string): boolean {
  const { actors, lossy = true } = blueprint;
  const isLossy = typeof lossy === 'boolean' ? lossy : lossy.includes(ownerOf(blueprint, name));
  return !isLossy && actors.some((it) => it.name === name && it.persist);
}

/**
 * Makes all links reliable, or only some: one actor is then `lossy`, or keeps its own `persist`.
 * Most of these systems crash, because a crash is the only fault that could harm such a link.
 */
export function withReliableLinks(given: Blueprint, seed: number): Blueprint {
  const random = stream(seed, 'reliable');
  const kind = random.pick(['reliable', 'reliable', 'named', 'volatile']);
  const other = ownerOf(given, random.pick(given.actors).name);
  const actors = given.actors.map((plan) => {
    const isVolatile = kind === 'volatile' && ownerOf(given, plan.name) === other;
    return isVolatile ? plan : { ...plan, persist: true };
  });
  const blueprint = { ...given, actors, lossy: kind === 'named' && [other] };
  const hasLossyLinks = actors.some(({ name }) => !isReliableEnd(blueprint, name));
  const faults = {
    ...given.faults,
    ...(random.bernoulli(1, 2) && { crash: true }),
    ...(!hasLossyLinks && { loss: false, duplicate: false, reorder: false }),
  };
  return { ...blueprint, faults };
}

/** Most first messages give way to requests, so that the requests decide what happens. */
function withRequests(blueprint: Blueprint, random: Prng): Blueprint {
  const requests = Array.from({ length: random.uniform(1, 3) }, () => {
    const times = random.pick([undefined, 1, 1, 2]);
    const { name } = random.pick(blueprint.actors);
    return { to: name, type: random.pick(MESSAGE_TYPES), ...(times && { times }) };
  });
  const keepsSends = random.bernoulli(1, 3);
  const actors = blueprint.actors.map((it) => (keepsSends ? it : { ...it, firstSends: [] }));
  return { ...blueprint, feature: 'requests', actors, requests };
}

/** All actors but `a` become members, with the machine of `b`. Some systems also get requests. */
function withMembers(given: Blueprint, random: Prng): Blueprint {
  const blueprint = random.bernoulli(1, 3) ? withRequests(given, random) : given;
  const [a, b] = blueprint.actors as [ActorPlan, ActorPlan];
  const members = blueprint.actors.slice(1).map(({ name }) => ({ ...b, name, isMember: true }));
  const faults = Object.entries(blueprint.faults).map(([field, allowed]) => {
    if (typeof allowed === 'boolean') return [field, allowed];
    return [field, allowed.flatMap((it) => ({ a: 'a', b: FAMILY })[it] ?? [])];
  });
  const firstSends = members.map(({ name }) => ({ to: name, type: random.pick(MESSAGE_TYPES) }));
  return {
    ...blueprint,
    feature: 'members',
    actors: [blueprint.requests ? a : { ...a, firstSends }, ...members],
    faults: Object.fromEntries(faults),
    ...(members.length > 1 && random.bernoulli(1, 3) && { membersMax: 1 }),
  };
}

/** `b` and `c` crash, and each restart takes them to their next state. `a` only sends to them. */
function withRestarts({ actors, faults, ...blueprint }: Blueprint, random: Prng): Blueprint {
  const plan = actors[1] as ActorPlan;
  const states = plan.states.map((state, at) => {
    const hasNext = at + 1 < plan.states.length && random.bernoulli(3, 4);
    return hasNext ? { ...state, restored: { ...state.restored, target: at + 1 } } : state;
  });
  const b = { ...plan, persist: true, states };
  const a = { name: 'a', persist: true, states: [{}] };
  return { ...blueprint, actors: [a, b, { ...b, name: 'c' }], faults: { ...faults, crash: ['b'] } };
}

/**
 * The first states of all actors compete for the stub. Each has a timer that is longer than an
 * attempt's timeout, and that alone leads to the last state.
 */
function withRetries(
  { actors, faults, ...blueprint }: Blueprint,
  maxAttempts: number,
  random: Prng,
): Blueprint {
  const timeoutTicks = 2;
  const retries = { maxAttempts, timeoutTicks, backoffTicks: 1 };
  const invoke = { onDone: { target: 1 }, onError: { target: random.uniform(1, 2) } };
  const plans = actors.slice(0, 2).map(({ states: [first, ...others], ...plan }) => {
    const after = { [timeoutTicks + 1]: { target: others.length + 1 } };
    // A message would often end the state before its attempt has had to wait.
    const messages = random.bernoulli(1, 3) && first;
    return { ...plan, states: [{ ...messages, after, invoke }, ...others, {}] };
  });
  const delay = random.bernoulli(3, 4) || (faults.delay ?? false);
  const all = [...plans, ...actors.slice(2)];
  return { ...blueprint, feature: 'retries', actors: all, faults: { ...faults, delay }, retries };
}

/** Each member gets a final state, which the message `x` reaches from its first state. */
function withExpiry(blueprint: Blueprint, random: Prng): Blueprint {
  const actors = blueprint.actors.map((plan) => {
    const [first, ...others] = plan.states;
    const on = { ...first?.on, x: { ...first?.on?.['x'], target: others.length } };
    const states = [{ ...first, on }, ...others.slice(0, -1), { isFinal: true }];
    return plan.isMember ? { ...plan, states } : plan;
  });
  return { ...blueprint, feature: 'expiry', actors, expiry: random.pick([1, 3]) };
}

/**
 * A missed message shows only if a later one arrives on an ordered link, and has another effect.
 * The silent actor `c` gives `b` a lossy link too.
 */
function withDowntime({ actors }: Blueprint): Blueprint {
  const [a, b] = actors as [ActorPlan, ActorPlan];
  const firstSends = ['x', 'y'].map((type) => ({ to: 'b', type }));
  const first: StatePlan = { on: { x: { target: 1, increments: true }, y: { target: 1 } } };
  const receiver = { ...b, persist: true, keepDeadlines: false, states: b.states.with(0, first) };
  return {
    actors: [{ ...a, firstSends }, receiver, { name: 'c', states: [{}] }],
    faults: { crash: ['b'], delay: true, loss: ['c'] },
  };
}

class BlueprintGenerator {
  readonly #random: Prng;
  readonly #names: readonly string[];
  readonly #stateCount: number;
  /** Each system uses only some features, so that it stays small. These are their percentages. */
  readonly #percents: Record<'timer' | 'delayed' | 'invoke' | 'cycle' | 'count', number>;

  constructor(random: Prng) {
    this.#random = random;
    this.#names = ['a', 'b', 'c'].slice(0, random.pick([2, 2, 3]));
    this.#stateCount = this.#names.length === 2 ? random.pick([3, 4]) : 3;
    this.#percents = {
      timer: random.pick([0, 30, 60]),
      delayed: random.pick([0, 0, 25]),
      invoke: random.pick([0, 0, 25]),
      cycle: random.pick([0, 0, 20]),
      count: random.pick([0, 25]),
    };
  }

  blueprint(): Blueprint {
    const noted = this.#names.slice(0, 2).map((it) => `${it}=${this.#random.uniform(0, 2)}`);
    return {
      actors: this.#names.map((name) => this.#actor(name)),
      faults: {
        ...Object.fromEntries(FAULT_FIELDS.map((field) => [field, this.#fault(field)])),
        // The reductions do most of their work on such links, which are also the default.
        ...(this.#percent(25) && { duplicate: true, reorder: true }),
      },
      readsDown: this.#percent(30),
      ...(this.#percent(30) && { noted }),
    };
  }

  #fault(field: FaultField): boolean | string[] {
    if (this.#percent(field === 'permanentCrash' ? 75 : 50)) return false;
    return this.#percent(50) || this.#names.filter(() => this.#percent(50));
  }

  #actor(name: string): ActorPlan {
    const persist = this.#percent(65);
    const sendCount = this.#random.uniform(name === 'a' ? 1 : 0, name === 'a' ? 2 : 1);
    return {
      name,
      persist,
      keepDeadlines: persist && this.#percent(35),
      firstSends: Array.from({ length: sendCount }, () => this.#send(name, MESSAGE_TYPES)),
      states: Array.from({ length: this.#stateCount }, (_, at) => this.#state(name, at)),
    };
  }

  #state(name: string, state: number): StatePlan {
    if (state === this.#stateCount - 1 && this.#percent(40)) return { isFinal: true };
    const rule = (type?: string): Rule => this.#rule(name, state, type);
    const types = MESSAGE_TYPES.filter(() => this.#percent(60));
    const delays = [1, 2, 4].filter(() => this.#percent(this.#percents.timer / 2));
    // A rejection that no transition handles would be an exception.
    const onError = { ...rule(), countMin: 0 };
    const hasInvoke = this.#percent(this.#percents.invoke);
    return {
      on: Object.fromEntries(types.map((type) => [type, rule(type)])),
      after: Object.fromEntries(delays.map((ticks) => [ticks, rule()])),
      ...(this.#percent(20) && { restored: rule() }),
      ...(hasInvoke && { invoke: { onDone: rule(), onError } }),
    };
  }

  /** Most rules lead to a later state, or send a later type, so that most systems are finite. */
  #rule(name: string, state: number, received: string | undefined): Rule {
    const random = this.#random;
    const last = this.#stateCount - 1;
    let target: number | undefined;
    if (this.#percent(this.#percents.cycle)) target = random.uniform(0, state);
    else if (state < last && this.#percent(70)) target = random.uniform(state + 1, last);
    const isReaction = target === undefined && received !== undefined;
    const types = MESSAGE_TYPES.filter((it) => !isReaction || it > received);
    const sendCount = types.length === 0 ? 0 : random.pick([0, 0, 1, 1, 1, 2]);
    const sends = Array.from({ length: sendCount }, () => {
      const send = this.#send(name, types);
      return received !== undefined && this.#percent(40) ? { ...send, to: 'sender' } : send;
    });
    const delayed = { ...this.#send(name, MESSAGE_TYPES), ticks: random.pick([1, 2, 3]) };
    return {
      ...(target !== undefined && { target }),
      ...(sendCount > 0 && { sends }),
      ...(this.#percent(this.#percents.count) && { increments: true }),
      ...(this.#percent(this.#percents.count / 2) && { countMin: random.uniform(1, COUNT_MAX) }),
      ...(this.#percent(this.#percents.delayed) && { cancels: true }),
      ...(this.#percent(this.#percents.delayed) && { delayed }),
    };
  }

  #send(from: string, types: readonly string[]): SendPlan {
    const others = this.#names.filter((it) => it !== from);
    const to = this.#percent(12) ? from : this.#random.pick(others);
    return { to, type: this.#random.pick(types) };
  }

  #percent(percent: number): boolean {
    return this.#random.bernoulli(percent, 100);
  }
}
