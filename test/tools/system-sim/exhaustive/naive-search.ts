/**
 * A second search, which follows the guide's description of the faults and shares no code with the
 * product. It interprets a blueprint without XState. Each loss, crash, restart and departure of a
 * message is a move of its own, and the time passes in ticks, or by a day.
 */
import {
  type ActorPlan,
  type Blueprint,
  type BlueprintMemory,
  COUNT_MAX,
  type FaultField,
  firstMemory,
  hasFacts,
  isReliableEnd,
  ownerOf,
  type Rule,
  type SendPlan,
  type StatePlan,
  situationOf,
} from './blueprint.js';

/** The search leaves out the worlds beyond these limits, and is then not exact. */
const WORLDS_MAX = 2000;
const QUEUE_MAX = 4;
/** After this many ticks, each timer is late, so more time changes nothing but the clock. */
const DAY_TICKS = 6;
/** The sender of each request. It ignores the replies. */
const APPLICATION = 'application';
/** This ends the type of a reply to a member. Such a message does not create its receiver. */
const REPLY = ' (reply)';

interface NaiveTimer {
  readonly ticks: number;
  left: number;
  /** A delayed send has a message. A timer of `after` has none. */
  readonly send?: SendPlan;
  /** The timer removes a finished member. It also runs while the family is down. */
  readonly isExpiry?: boolean;
  /** The timer ends an attempt of the invoke, or starts the next one. */
  readonly attempt?: 'timeout' | 'next';
}

interface NaiveActor {
  /** An absent member has the state -1. */
  state: number;
  count: number;
  /** A `stored` member has yet to start, after the restart of its family. */
  mode: 'up' | 'down' | 'dead' | 'stored';
  /** In the order in which they were set. `left` is negative if a timer is late. */
  timers: NaiveTimer[];
  /** A `stored` invoke starts again after the restart. */
  invoke: 'none' | 'started' | 'onDone' | 'onError' | 'stored' | 'backoff';
  /** With `retries`, the number of the invoke's attempts that have failed. */
  failures: number;
  /** The input of a started invoke. */
  input: number;
  /** The inputs of the abandoned invokes whose stubs may still run. */
  abandoned: number[];
  /** Whether a day has passed since the actor's start, or its last stamp. */
  isOld: boolean;
  calls: number;
  isWriting: boolean;
  /** The lossy messages that have yet to leave. A crash loses them. `b` has all of a family's. */
  outbox: (SendPlan & { readonly from: string })[];
  /** The member was created, but its family will crash before the member handles the message. */
  isCutOff?: boolean;
}

interface World {
  readonly actors: Record<string, NaiveActor>;
  /** The types of the messages in flight. A key is the sender's letter and the receiver's. */
  readonly links: Record<string, string[]>;
  readonly memory: BlueprintMemory;
  /** What the calls so far imply. With an open write, the register may be set or not. */
  register: 'empty' | 'either' | 'set' | 'contradiction';
  /** How often each limited request was sent to each actor. */
  readonly requested: Record<string, number>;
  /** With a bound, the number of requests, crashes and days so far. */
  cost: number;
}

type Change = (world: World) => void;

export interface NaiveResult {
  /** Each of these situations can occur. Those that need more moves come later. */
  readonly situations: ReadonlySet<string>;
  /** Whether no other situation can occur. */
  readonly isExact: boolean;
  /** Whether all runs that the search has tried are linearizable. */
  readonly isLinearizable: boolean;
  /** Whether a run has called `isRetryable` and `backoff`. */
  readonly hasRetry: boolean;
}

interface NaiveLimits {
  /** Time passes only by days, and a run's `cost` is at most this. */
  readonly bound?: number | undefined;
  /** An actor gets no request or timeout while a reliable link of it has two equal messages. */
  readonly limitsQueues?: boolean;
}

export function naiveSearch(blueprint: Blueprint, limits: NaiveLimits = {}): NaiveResult {
  const { bound } = limits;
  const situations = new Set<string>();
  const look = (world: World): string => {
    const actors = Object.values(world.actors);
    const views = actors.map(({ state, count, mode }) => ({ state, count, isDown: mode !== 'up' }));
    const situation = situationOf(blueprint, views, world.memory);
    if (world.cost <= (bound ?? 0)) situations.add(situation);
    return situation;
  };
  const rules = new NaiveRules(blueprint, limits, look);
  const worlds = new Set<string>();
  let isExact = true;
  let isLinearizable = true;
  const visit = (world: World): void => {
    if (world.cost > (bound ?? 0)) return;
    isLinearizable &&= world.register !== 'contradiction';
    const situation = look(world);
    if (blueprint.outside !== undefined && hasFacts(situation, blueprint.outside)) return;
    const actors = Object.values(world.actors);
    const queues = [...Object.values(world.links), ...actors.map(({ outbox }) => outbox)];
    if (worlds.size >= WORLDS_MAX || queues.some((it) => it.length > QUEUE_MAX)) isExact = false;
    else worlds.add(JSON.stringify(world));
  };
  visit(rules.firstWorld());
  for (const text of worlds) {
    isExact &&= worlds.size < WORLDS_MAX;
    if (worlds.size >= WORLDS_MAX) break;
    for (const change of rules.changesOf(JSON.parse(text))) {
      for (const world of rules.resultsOf(text, change)) visit(world);
    }
  }
  return { situations, isExact, isLinearizable, hasRetry: rules.hasRetry };
}

class NaiveRules {
  hasRetry = false;
  readonly #blueprint: Blueprint;
  readonly #names: readonly string[];
  readonly #isBounded: boolean;
  readonly #limitsQueues: boolean;
  /** Runs the invariant in the middle of a change. */
  readonly #look: Change;
  /** Whether each rule with `luck` applies in the current change, and how many have asked. */
  #luck: readonly boolean[] = [];
  #luckUsed = 0;

  constructor(blueprint: Blueprint, { bound, limitsQueues = false }: NaiveLimits, look: Change) {
    this.#limitsQueues = limitsQueues;
    this.#look = look;
    this.#isBounded = bound !== undefined;
    this.#blueprint = blueprint;
    this.#names = blueprint.actors.map(({ name }) => name);
  }

  firstWorld(): World {
    const world: World = {
      actors: {},
      links: {},
      memory: firstMemory(),
      register: 'empty',
      requested: {},
      cost: 0,
    };
    for (const from of this.#names) for (const to of this.#names) world.links[from + to] = [];
    for (const name of this.#names) this.#reset(world, name);
    for (const name of this.#names) if (!this.#planOf(name).isMember) this.#start(world, name);
    return world;
  }

  *changesOf(world: World): Generator<Change> {
    for (const name of this.#names) {
      yield* this.#actorChanges(world, name);
      yield* this.#crashes(world, name);
      yield* this.#requests(world, name);
      for (const from of this.#names) yield* this.#linkChanges(world, from, name);
    }
    if (!this.#mayTick(world)) return;
    if (!this.#isBounded) yield (next) => this.#tick(next);
    const hasClock = this.#blueprint.feature === 'clock';
    if (hasClock && this.#passDay(structuredClone(world))) yield (next) => this.#passDay(next);
  }

  /** Makes the change once for each combination of good and bad luck. */
  *resultsOf(text: string, change: Change): Generator<World> {
    const untried: boolean[][] = [[]];
    for (const luck of untried) {
      const world = JSON.parse(text);
      this.#luck = luck;
      this.#luckUsed = 0;
      change(world);
      for (let at = luck.length; at < this.#luckUsed; at++) {
        untried.push([...luck, ...Array(at - luck.length).fill(false), true]);
      }
      yield world;
    }
  }

  /** Returns false if something would be later than `faults` allow. */
  #passDay(world: World): boolean {
    for (let ticks = 0; ticks < DAY_TICKS; ticks++) {
      if (!this.#mayTick(world)) return false;
      this.#tick(world);
    }
    for (const actor of Object.values(world.actors)) actor.isOld = true;
    if (this.#isBounded) world.cost++;
    return true;
  }

  #allows(field: FaultField, ...names: string[]): boolean {
    const allowed = this.#blueprint.faults[field] ?? false;
    const owners = names.map((it) => ownerOf(this.#blueprint, it));
    return typeof allowed === 'boolean' ? allowed : owners.some((it) => allowed.includes(it));
  }

  /** Returns all members for a member, and otherwise the actor alone. They crash together. */
  #groupOf(name: string): string[] {
    if (!this.#planOf(name).isMember) return [name];
    return this.#names.filter((it) => this.#planOf(it).isMember);
  }

  #outboxOf(world: World, name: string): NaiveActor['outbox'] {
    return actorIn(world, this.#groupOf(name)[0] as string).outbox;
  }

  #mayCrash(name: string): boolean {
    return this.#allows('crash', name) || this.#allows('permanentCrash', name);
  }

  #isReliable(from: string, to: string): boolean {
    return isReliableEnd(this.#blueprint, from) && isReliableEnd(this.#blueprint, to);
  }

  /** Whether the actor gets no request and no timeout now. */
  #isLimited(world: World, name: string): boolean {
    if (!this.#limitsQueues) return false;
    return this.#names.some((other) => {
      const queues = [linkIn(world, name, other), linkIn(world, other, name)];
      return this.#isReliable(name, other) && queues.some((it) => new Set(it).size < it.length);
    });
  }

  /** These faults strike neither a reliable link, nor the messages of a named actor to itself. */
  #linkAllows(field: FaultField, from: string, to: string): boolean {
    if (this.#isReliable(from, to)) return false;
    return (from !== to || this.#planOf(to).isMember === true) && this.#allows(field, from, to);
  }

  /** A persistent actor takes further steps while its messages wait for the disk. */
  #mayStep(world: World, name: string): boolean {
    if (this.#groupOf(name).some((it) => actorIn(world, it).isCutOff)) return false;
    const isSending = this.#outboxOf(world, name).length > 0 && !this.#planOf(name).persist;
    return actorIn(world, name).mode === 'up' && !isSending;
  }

  *#requests(world: World, name: string): Generator<Change> {
    for (const [at, { to, type, times }] of (this.#blueprint.requests ?? []).entries()) {
      const count = world.requested[at + name] ?? 0;
      if (!this.#groupOf(name).includes(to) || count === times) continue;
      if (!this.#mayStep(world, name) || this.#isLimited(world, name)) continue;
      yield (next) => {
        if (times !== undefined) next.requested[at + name] = count + 1;
        if (this.#isBounded) next.cost++;
        this.#receive(next, name, type, APPLICATION);
      };
    }
  }

  *#linkChanges(world: World, from: string, to: string): Generator<Change> {
    const isMissed = isDown(world, to) && !this.#isReliable(from, to);
    for (const [at, type] of linkIn(world, from, to).entries()) {
      const remove: Change = (next) => linkIn(next, from, to).splice(at, 1);
      const receive: Change = (next) => this.#receive(next, to, type, from);
      const isNext = at === 0 || this.#linkAllows('reorder', from, to);
      if (this.#linkAllows('loss', from, to) || (isNext && isMissed)) yield remove;
      if (!isNext || !this.#mayStep(world, to)) continue;
      if (this.#linkAllows('duplicate', from, to)) yield receive;
      yield (next) => {
        remove(next);
        receive(next);
      };
    }
  }

  *#actorChanges(world: World, name: string): Generator<Change> {
    const actor = actorIn(world, name);
    const { invoke } = actor;
    if (actor.outbox.length > 0) {
      yield (next) => {
        const send = actorIn(next, name).outbox.shift() as NaiveActor['outbox'][number];
        this.#transmit(next, send.from, send);
      };
    }
    for (const [at, input] of actor.abandoned.entries()) {
      yield (next) => {
        actorIn(next, name).abandoned.splice(at, 1);
        this.#runStub(next, input);
      };
    }
    if (invoke === 'started') {
      yield (next) => {
        actorIn(next, name).invoke = this.#runStub(next, actor.input);
      };
    }
    if (!this.#mayStep(world, name)) return;
    if (!this.#isLimited(world, name)) {
      if (dueTimerOf(actor)) yield (next) => this.#fire(next, name);
      if (mayTimeOut(actor)) yield (next) => this.#endAttempt(next, name, 'onError');
    }
    if (invoke !== 'onDone' && invoke !== 'onError') return;
    yield (next) => this.#endAttempt(next, name, invoke);
  }

  #endAttempt(world: World, name: string, result: 'onDone' | 'onError'): void {
    const actor = actorIn(world, name);
    const { maxAttempts = 1, backoffTicks: ticks = 0 } = this.#blueprint.retries ?? {};
    abandonInvoke(actor);
    actor.timers = actor.timers.filter(({ attempt }) => attempt === undefined);
    if (result === 'onError' && ++actor.failures < maxAttempts) {
      this.hasRetry = true;
      actor.invoke = 'backoff';
      actor.timers.push({ ticks, left: ticks, attempt: 'next' });
      return;
    }
    actor.failures = 0;
    this.#apply(world, name, this.#stateOf(world, name).invoke?.[result]);
  }

  *#crashes(world: World, name: string): Generator<Change> {
    const group = this.#groupOf(name);
    const crash = (next: World, mode: 'down' | 'dead'): void => {
      if (this.#isBounded) next.cost++;
      for (const actor of group.map((it) => actorIn(next, it))) {
        const invoke = hasAttempt(actor) ? 'stored' : actor.invoke;
        abandonInvoke(actor);
        Object.assign(actor, { mode, invoke, outbox: [], isCutOff: undefined });
        const { persist, keepDeadlines } = this.#planOf(name);
        if (!persist || mode === 'dead') actor.timers = [];
        for (const it of actor.timers) if (!keepDeadlines && !it.isExpiry) it.left = it.ticks;
      }
    };
    const { mode } = actorIn(world, name);
    const isBlocked = dueTimerOf(actorIn(world, name)) && this.#isLimited(world, name);
    if (mode === 'stored' && !isBlocked) yield (next) => this.#restore(next, name);
    if (name !== group[0]) return;
    if (mode === 'down' && !isBlocked) yield (next) => group.map((it) => this.#restart(next, it));
    if (mode === 'down' || mode === 'dead') return;
    if (this.#allows('crash', name)) yield (next) => crash(next, 'down');
    const hasDead = Object.values(world.actors).some((it) => it.mode === 'dead');
    if (this.#allows('permanentCrash', name) && !hasDead) yield (next) => crash(next, 'dead');
  }

  /** Time passes only if `faults` allow each pending message, timer and invoke to be late. */
  #mayTick(world: World): boolean {
    return this.#names.every((name) => {
      const actor = actorIn(world, name);
      const isBusy = actor.outbox.length > 0 || actor.isCutOff || actor.mode === 'stored';
      const hasWork = actor.mode === 'up' && (hasAttempt(actor) || dueTimerOf(actor));
      if ((isBusy || hasWork) && !this.#allows('delay', name)) return false;
      return this.#names.every((to) => {
        const mayBeLate = this.#allows('delay', name, to) || this.#linkAllows('reorder', name, to);
        const waits = this.#isReliable(name, to) && (isDown(world, name) || isDown(world, to));
        return mayBeLate || waits || linkIn(world, name, to).length === 0;
      });
    });
  }

  #tick(world: World): void {
    for (const name of this.#names) {
      const actor = actorIn(world, name);
      if (!this.#allows('delay', name)) actor.abandoned = [];
      const keepsDeadlines = this.#planOf(name).keepDeadlines || actor.timers[0]?.isExpiry;
      if (actor.mode !== 'up' && !keepsDeadlines) continue;
      // Only the order of the late timers matters, so their ranks replace their times.
      const late = [...new Set(actor.timers.map(({ left }) => left).filter((it) => it <= 0))];
      for (const timer of actor.timers) {
        const rank = late.filter((it) => it >= timer.left).length;
        timer.left = timer.left > 0 ? timer.left - 1 : -rank;
      }
    }
  }

  #reset(world: World, name: string): void {
    world.actors[name] = {
      state: -1,
      count: 0,
      mode: 'up',
      timers: [],
      invoke: 'none',
      failures: 0,
      input: 0,
      abandoned: world.actors[name]?.abandoned ?? [],
      isOld: false,
      calls: 0,
      isWriting: false,
      outbox: [],
    };
  }

  #start(world: World, name: string): void {
    for (const send of this.#planOf(name).firstSends ?? []) this.#send(world, name, send);
    this.#enter(world, name, 0);
  }

  #restart(world: World, name: string): void {
    const { persist, keepDeadlines, isMember, states } = this.#planOf(name);
    const hasDeadline = keepDeadlines && actorIn(world, name).timers.length > 0;
    if (!persist || actorIn(world, name).state < 0) {
      this.#reset(world, name);
      if (!isMember) this.#start(world, name);
    } else if (
      isMember &&
      (hasDeadline || this.#blueprint.expiry || states.some((it) => it.restored))
    ) {
      actorIn(world, name).mode = 'stored';
    } else this.#restore(world, name);
  }

  /** The restart event comes first, then the overdue timers, and only then an invoke starts. */
  #restore(world: World, name: string): void {
    const actor = actorIn(world, name);
    const abandoned = [...actor.abandoned];
    for (const timer of actor.timers) if (timer.attempt === 'timeout') timer.left = timer.ticks;
    this.#apply(world, name, this.#stateOf(world, name).restored);
    while (dueTimerOf(actor) !== undefined) this.#fire(world, name);
    Object.assign(actor, { mode: 'up', abandoned });
    if (hasAttempt(actor)) this.#startInvoke(actor);
  }

  #fire(world: World, name: string): void {
    const actor = actorIn(world, name);
    const timer = dueTimerOf(actor) as NaiveTimer;
    const { send, ticks } = timer;
    actor.timers = actor.timers.filter((it) => it !== timer);
    if (timer.isExpiry) Object.assign(actor, { state: -1, count: 0 });
    else if (timer.attempt === 'next') this.#startInvoke(actor);
    else if (send === undefined)
      this.#apply(world, name, this.#stateOf(world, name).after?.[ticks]);
    else if (send.to === name) this.#receive(world, name, send.type, name);
    else this.#send(world, name, send);
  }

  #receive(world: World, name: string, type: string, from: string): void {
    const isAbsent = actorIn(world, name).state < 0;
    if (isAbsent && (type.endsWith(REPLY) || !this.#create(world, name))) return;
    this.#apply(world, name, this.#stateOf(world, name).on?.[type.replace(REPLY, '')], from);
  }

  /** Returns false if the member does not get to handle the message that creates it. */
  #create(world: World, name: string): boolean {
    const present = this.#groupOf(name).filter((it) => actorIn(world, it).state >= 0);
    if (present.length === this.#blueprint.membersMax) return false;
    this.#start(world, name);
    if (this.#planOf(name).persist) return true;
    this.#look(world);
    if (this.#outboxOf(world, name).length === 0 || !this.#luck[this.#luckUsed++]) return true;
    actorIn(world, name).isCutOff = true;
    return false;
  }

  #runStub({ memory }: World, input: number): 'onDone' | 'onError' {
    if (this.#blueprint.feature === 'choose') {
      const [isOdd, isLarge] = [this.#luck[this.#luckUsed++], this.#luck[this.#luckUsed++]];
      memory.input = (isOdd ? 1 : 0) + (isLarge ? 2 : 0);
      return isOdd ? 'onDone' : 'onError';
    }
    memory.input = input;
    memory.stubRuns = Math.min(COUNT_MAX, memory.stubRuns + 1);
    return memory.stubRuns === 1 ? 'onDone' : 'onError';
  }

  #apply(world: World, name: string, rule: Rule | undefined, sender = ''): void {
    const actor = actorIn(world, name);
    if (rule === undefined || actor.count < (rule.countMin ?? 0)) return;
    const { target, sends = [], increments, cancels, delayed, luck, needsDay, operation } = rule;
    if ((needsDay && !actor.isOld) || (luck && !this.#luck[this.#luckUsed++])) return;
    if (rule.stamps) actor.isOld = false;
    if (operation) operate(world, actor, operation);
    for (const { to, type } of sends) {
      const isToMember = this.#names.includes(sender) && this.#planOf(sender).isMember;
      const reply = { to: sender, type: isToMember ? type + REPLY : type };
      this.#send(world, name, to === 'sender' ? reply : { to, type });
    }
    if (increments) actor.count = Math.min(COUNT_MAX, actor.count + 1);
    if (cancels || delayed) actor.timers = actor.timers.filter(({ send }) => send === undefined);
    if (delayed) actor.timers.push({ ticks: delayed.ticks, left: delayed.ticks, send: delayed });
    if (target !== undefined) this.#enter(world, name, target);
  }

  #enter(world: World, name: string, state: number): void {
    const actor = actorIn(world, name);
    actor.state = state;
    const { isFinal, after = {}, invoke } = this.#stateOf(world, name);
    actor.timers = actor.timers.filter(({ send }) => send !== undefined && !isFinal);
    for (const ticks of Object.keys(after).map(Number)) actor.timers.push({ ticks, left: ticks });
    const ticks = isFinal && this.#planOf(name).isMember && this.#blueprint.expiry;
    if (ticks) actor.timers.push({ ticks, left: ticks, isExpiry: true });
    abandonInvoke(actor);
    actor.failures = 0;
    if (invoke !== undefined) this.#startInvoke(actor);
  }

  #startInvoke(actor: NaiveActor): void {
    actor.invoke = 'started';
    actor.input = this.#blueprint.feature === 'inPlace' ? actor.count : 0;
    const ticks = this.#blueprint.retries?.timeoutTicks;
    if (ticks === undefined || actor.timers.some(({ attempt }) => attempt === 'timeout')) return;
    actor.timers.push({ ticks, left: ticks, attempt: 'timeout' });
  }

  #send(world: World, from: string, { to, type }: SendPlan): void {
    if (to === APPLICATION) return;
    // The step stores a reliable message, so no crash can come between the two.
    const mayStay = this.#mayCrash(from) && !this.#isReliable(from, to);
    if (mayStay) this.#outboxOf(world, from).push({ from, to, type });
    else this.#transmit(world, from, { to, type });
  }

  #transmit(world: World, from: string, { to, type }: SendPlan): void {
    const link = linkIn(world, from, to);
    const reorders = this.#linkAllows('reorder', from, to);
    // On such a link, a second copy equals a late duplicate of the first.
    if (reorders && this.#linkAllows('duplicate', from, to) && link.includes(type)) return;
    link.push(type);
    if (reorders) link.sort();
  }

  #planOf(name: string): ActorPlan {
    return this.#blueprint.actors[this.#names.indexOf(name)] as ActorPlan;
  }

  #stateOf(world: World, name: string): StatePlan {
    return this.#planOf(name).states[actorIn(world, name).state] as StatePlan;
  }
}

function actorIn({ actors }: World, name: string): NaiveActor {
  return actors[name] as NaiveActor;
}

function isDown(world: World, name: string): boolean {
  return ['down', 'dead'].includes(actorIn(world, name).mode);
}

function linkIn({ links }: World, from: string, to: string): string[] {
  return links[from + to] as string[];
}

function hasAttempt({ invoke }: NaiveActor): boolean {
  return invoke !== 'none' && invoke !== 'backoff';
}

/** The due timers in the order of their deadlines. If two have one deadline, the older is first. */
function dueTimersOf({ timers }: NaiveActor): NaiveTimer[] {
  return timers.filter(({ left }) => left <= 0).sort((a, b) => a.left - b.left);
}

/** Returns the timer that fires next. An attempt may start late, so its timeout does not count. */
function dueTimerOf(actor: NaiveActor): NaiveTimer | undefined {
  return dueTimersOf(actor).find(({ attempt }) => attempt !== 'timeout');
}

function mayTimeOut(actor: NaiveActor): boolean {
  return dueTimersOf(actor)[0]?.attempt === 'timeout';
}

/** More than `COUNT_MAX` runs of the stub with one input have no further effect. */
function abandonInvoke(actor: NaiveActor): void {
  const { invoke, input, abandoned } = actor;
  if (invoke === 'started' && abandoned.filter((it) => it === input).length < COUNT_MAX) {
    actor.abandoned = [...abandoned, input].sort();
  }
  actor.invoke = 'none';
  actor.input = 0;
}

/** The register after each event. The other values stay as they are. */
const REGISTER_AFTER: Record<string, Partial<Record<World['register'], World['register']>>> = {
  write: { empty: 'either' },
  written: { either: 'set' },
  readsEmpty: { set: 'contradiction' },
  readsSet: { empty: 'contradiction', either: 'set' },
};

function operate(world: World, actor: NaiveActor, operation: string): void {
  const event = operation === 'write' && actor.isWriting ? 'written' : operation;
  if (event !== 'written' && actor.calls >= COUNT_MAX) return;
  if (event !== 'written') actor.calls++;
  actor.isWriting = event === 'write';
  world.register = REGISTER_AFTER[event]?.[world.register] ?? world.register;
}
