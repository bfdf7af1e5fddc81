/**
 * Plays a path in the real simulator, with the real actors, disks, codec and checks. Messages and
 * syncs take no time of their own, so the path alone decides when each thing happens.
 *
 * The replay trusts neither the search nor the path. It refuses each move that `faults` forbid.
 */
import { getOrAdd } from '../../../../actors/get-or-add.js';
import type { Address, Envelope, Micros } from '../../../../actors/ports.js';
import { PLAIN_LINK } from '../../../runtime/router/link-settings.js';
import type { SystemDefinition } from '../../../services/system/define.js';
import { KEY_LENGTH_MAX, memberAddress } from '../../../services/system/messaging/addresses.js';
import { type ListedRequest, requestsOf } from '../../../services/system/requests.js';
import { GOOD_DISK } from '../../sim/disk.js';
import type { World } from '../../sim/scenario.js';
import type { Simulation } from '../../sim/simulation.js';
import { endsOf } from '../families.js';
import type { FaultHooks } from '../fault-hooks.js';
import { Recovery } from '../recovery.js';
import { type SearchScenario, storyScenario } from '../scenario.js';
import { SimulatedSystem } from '../simulated-system.js';
import { narrateArrival } from '../story.js';
import { type RunTools, SystemRun } from '../system-run.js';
import { eventName, messageText } from '../words.js';
import { FaultRules, type LinkRules, MESSAGE_MICROS_MAX } from './fault-rules.js';
import { HeldActor } from './held-actor.js';
import { numberOfRequest, type PathMove, REFUSALS } from './path.js';
import { Roster } from './roster.js';
import { DAY_MICROS, JUMP_MICROS } from './state.js';

/** A timer, a message or a stub that is later than this gets a row in the story. */
const LATE_MICROS = 20_000;
/** After the faults, a message takes as long as with the seeds. */
const CALM_DELAY = { kind: 'uniform', minMicros: 1000, maxMicros: MESSAGE_MICROS_MAX } as const;

interface HeldMessage {
  readonly id: number;
  readonly envelope: Envelope;
  readonly sentAt: Micros;
  readonly link: LinkRules;
  /** Hands the message to the simulator. `arrive` also narrates a message that causes no step. */
  readonly pass: () => void;
  readonly arrive: () => void;
  fate: 'pending' | 'delivered' | 'lost';
}

export function pathScenario(
  system: SystemDefinition,
  path: readonly PathMove[],
  tools: RunTools = {},
): SearchScenario {
  const scenario = storyScenario(system, (world) => {
    const replay = new Replay(world, system, path, tools);
    const { simulated, run } = replay;
    return { simulated, isDone: () => replay.advance(), counters: () => run.coverage.counters() };
  });
  return { ...scenario, network: { hopMicros: 0, link: PLAIN_LINK } };
}

class Replay {
  readonly run: SystemRun;
  readonly #sim: Simulation;
  readonly #roster: Roster;
  readonly #rules: FaultRules;
  /** Each request, with the number of times that the path may still send it. */
  readonly #requests: (ListedRequest & { times: number })[];
  readonly #path: readonly PathMove[];
  /** The named actors and the families. */
  readonly #actors: readonly HeldActor[];
  readonly simulated: SimulatedSystem;
  readonly #recovery = new Recovery();
  /** The messages that have left their senders, by link. */
  readonly #links = new Map<string, HeldMessage[]>();
  #next = 0;
  /** The actor that has crashed permanently, or is about to. */
  #lost: HeldActor | undefined;
  #isCalm = false;

  constructor(
    { sim }: World,
    system: SystemDefinition,
    path: readonly PathMove[],
    tools: RunTools,
  ) {
    this.#sim = sim;
    const roster = new Roster(system);
    this.#roster = roster;
    this.#rules = new FaultRules(system, roster);
    this.#requests = requestsOf(system);
    this.#path = path;
    this.#recovery.noteExpiries(system);
    this.run = new SystemRun(sim, system, tools);
    this.#actors = roster.names.map((name) => new HeldActor(this.run, name));
    for (const { kind, actor, sample, key = '' } of path) {
      if (kind === 'first') this.#actors[actor]?.steer(sample);
      if (kind !== 'key' || !roster.isFamily(actor) || key.length > KEY_LENGTH_MAX) continue;
      roster.numberOf(memberAddress(roster.names[actor] as string, key));
    }
    sim.interceptArrivals((envelope, id, arrive) => this.#onArrival(envelope, id, arrive));
    this.simulated = new SimulatedSystem(this.run, this.#hooks());
  }

  /** Called after each event. Plays the next move once the last one has no effect left. */
  advance(): boolean {
    const sim = this.#sim;
    if (this.#isCalm) return this.#recovery.hasRecovered(sim, this.simulated.checks);
    if (sim.kernel.nextAt() !== undefined) return false;
    const move = this.#path[this.#next++];
    if (move === undefined) {
      this.simulated.linearizability?.check();
      return true;
    }
    const micros = Math.max(0, move.at - sim.now);
    sim.after(micros, () => {
      // The column of milliseconds is hard to read at this size.
      if (micros >= JUMP_MICROS.long)
        sim.narrate('', `${Math.floor(micros / DAY_MICROS)} days pass`);
      this.#checkLateness();
      if (sim.violations.length === 0) this.#play(move);
    });
    return false;
  }

  #hooks(): FaultHooks {
    const heldOf = (name: Address) => this.#actors.find((it) => it.name === name) as HeldActor;
    return {
      onStep: (_, step) => this.#recovery.noteStep(step),
      onInvoke: (_, __, proceed) => proceed(),
      wrap: (name, binding) => heldOf(name).wrap(binding),
      pick: (name, count) => heldOf(name).pick(count),
      holds: (name, stage) => {
        if (!this.#isCalm)
          heldOf(name).stages.push({ ...stage, since: this.#sim.now, isDone: false });
        return !this.#isCalm;
      },
    };
  }

  #onArrival(envelope: Envelope, id: number, pass: () => void): void {
    const ends = endsOf(envelope);
    const [from = -1, to = -1] = [ends.from, ends.to].map((it) => this.#roster.numberOf(it));
    const arrive = (): void => {
      if (to >= 0) narrateArrival(this.#sim, envelope);
      pass();
    };
    if (from < 0 || to < 0 || this.#isCalm) return void arrive();
    const link = this.#rules.link(from, to);
    const message: HeldMessage = {
      id,
      envelope,
      sentAt: this.#sim.now,
      link,
      pass,
      arrive,
      fate: 'pending',
    };
    const isCrashing = this.#heldOf(from)?.crashingSince !== undefined;
    if (isCrashing && !link.isReliable) this.#lose(message, 'will not leave');
    else getOrAdd(this.#links, `${from} ${to}`, () => []).push(message);
  }

  /** Returns the named actor or the family that runs the actor with this number. */
  #heldOf(actor: number): HeldActor | undefined {
    return this.#actors[this.#roster.ownerOf(actor)];
  }

  #play({ kind, actor: number, numbers: [first = -1, second = -1], sample }: PathMove): void {
    const actor = this.#heldOf(number);
    const instance = this.#roster.names[number] as Address;
    if (actor === undefined)
      return void this.#refuse('misfit', `the module has no actor ${number}`);
    actor.steer(sample);
    if (kind !== 'deliver' && kind !== 'recover') this.#listPending();
    if (kind === 'deliver') this.#deliver(this.#links.get(`${first} ${number}`) ?? [], second);
    else if (kind === 'timer') this.#fire(actor, instance, first);
    else if (kind === 'stub') this.#proceed(actor, first);
    else if (kind === 'unsent') this.#withhold(actor, first);
    else if (kind === 'recover') this.#recover();
    else if (kind === 'check') this.simulated.check();
    else if (kind === 'request')
      this.#request(actor, instance, first, second === 1 ? 'send' : 'ask');
    else if (kind === 'create') actor.members?.prepareCreation({ sample, isAlone: first === 1 });
    else if (kind === 'restart' && instance !== actor.name) this.#startMember(actor, instance);
    else if (kind !== 'first' && kind !== 'key') this.#crash(actor, kind);
  }

  #request(actor: HeldActor, instance: Address, position: number, call: 'send' | 'ask'): void {
    const request = this.#requests[position];
    const as = request?.as === 'create' ? 'create' : call;
    if (request?.address !== instance || (request.as ?? as) !== as || request.times-- <= 0) {
      this.#refuse('misfit', `'requests' do not allow this request to ${instance}`);
    } else if (!this.#sim.actor(actor.name).isAlive)
      this.#refuse('misfit', `${actor.name} is down`);
    else this.simulated.application.request({ ...request, as }, numberOfRequest(position));
  }

  #startMember({ name, members }: HeldActor, member: Address): void {
    if (this.#sim.actor(name).isAlive && members?.start(member)) return;
    this.#refuse('misfit', `${member} is not waiting for its start`);
  }

  #deliver(messages: readonly HeldMessage[], position: number): void {
    const message = messages[position];
    if (message === undefined || message.fate === 'lost') {
      return void this.#refuse('misfit', 'the message is not in flight');
    }
    const { link, fate } = message;
    const passed = link.reorders ? [] : messages.slice(0, position).filter(isPending);
    const isOvertaken = messages.slice(position + 1).some((it) => it.fate === 'delivered');
    if (fate === 'delivered' && !link.duplicates) this.#refuse('misfit', 'duplicates are off');
    else if ((isOvertaken && !link.reorders) || (passed.length > 0 && !link.loses)) {
      this.#refuse('misfit', 'the link keeps its order');
    } else if (link.isReliable && !this.#sim.actor(message.envelope.to).isAlive) {
      this.#refuse('misfit', `${message.envelope.to} is down`);
    } else if (this.#isLate(message)) {
      this.#refuse('timing', `${textOf(message)} is late`);
    } else {
      for (const other of passed) this.#lose(other, 'is lost');
      if (fate === 'delivered') this.#report('', `${textOf(message)} is duplicated`);
      else if (isOvertaken || this.#microsInFlight(message) > LATE_MICROS) {
        this.#report('', `${textOf(message)} is delayed`);
      }
      message.fate = 'delivered';
      this.#listPending();
      message.arrive();
    }
  }

  #fire(actor: HeldActor, instance: Address, position: number): void {
    const all = this.#sim.actor(actor.name).isAlive ? [...actor.timers.values()] : [];
    const timers = all.filter((it) => it.instance === instance);
    const timer = timers[position];
    if (timer === undefined) return void this.#refuse('misfit', `${instance} has no such timer`);
    const isFirst = timers.every(({ due, slack, mayStartLate }) => {
      return mayStartLate || due + slack >= timer.due - timer.slack;
    });
    const early = timer.due - this.#sim.now;
    if (!isFirst || early > timer.slack) this.#refuse('timing', `a timer of ${instance} is early`);
    else actor.fire(timer);
  }

  #proceed(actor: HeldActor, position: number): void {
    const stage = actor.stages[position];
    if (stage === undefined || stage.isDone) this.#refuse('misfit', 'the stub is not waiting');
    else if (this.#hasStalled(actor, stage.since)) {
      this.#refuse('timing', `${stage.what} is late`);
    } else {
      if (this.#sim.now - stage.since > LATE_MICROS)
        this.#report(actor.name, `has waited long for ${stage.what}`);
      stage.isDone = true;
      stage.proceed();
    }
  }

  #withhold(actor: HeldActor, count: number): void {
    if (!this.#mayCrash(actor, { isPermanent: !this.#rulesOf(actor).mayRestart })) return;
    const own = [...this.#links.values()].flat().filter(({ envelope, link }) => {
      return envelope.from === actor.name && !link.isReliable;
    });
    const unsent = own.sort((a, b) => a.id - b.id).slice(Math.max(0, own.length - count));
    if (!unsent.every(isPending)) return void this.#refuse('misfit', 'the message has arrived');
    this.#report(actor.name, 'is about to crash');
    actor.crashingSince = this.#sim.now;
    for (const message of unsent) this.#lose(message, 'will not leave');
    for (const [key, all] of this.#links)
      this.#links.set(
        key,
        all.filter((it) => !unsent.includes(it)),
      );
  }

  #crash(held: HeldActor, kind: 'crash' | 'permanentCrash' | 'restart'): void {
    if (!this.#mayCrash(held, { isPermanent: kind === 'permanentCrash' })) return;
    const actor = this.#sim.actor(held.name);
    this.#report(held.name, kind === 'permanentCrash' ? 'is about to crash permanently' : '');
    held.crashingSince = undefined;
    if (actor.isAlive) actor.kill();
    if (kind === 'restart') actor.start();
  }

  #mayCrash(actor: HeldActor, { isPermanent }: { isPermanent: boolean }): boolean {
    const { mayRestart, mayStayDown } = this.#rulesOf(actor);
    const isAllowed = isPermanent
      ? mayStayDown && (this.#lost ?? actor) === actor
      : mayRestart && this.#lost !== actor;
    if (!isAllowed) this.#refuse('misfit', `'faults' do not allow this crash of ${actor.name}`);
    else if (isPermanent) this.#lost = actor;
    return isAllowed;
  }

  /**
   * The faults stop. Links with `loss` lose their messages, and the simulator runs by itself. An
   * actor that has crashed permanently no longer sends the reliable messages that it has stored.
   */
  #recover(): void {
    const sim = this.#sim;
    const pending = [...this.#links.values()].flat().filter(isPending);
    for (const message of pending) {
      if (message.link.loses) this.#lose(message, 'is lost');
      if (!message.link.isReliable || message.envelope.from !== this.#lost?.name) continue;
      message.fate = 'lost';
      sim.narrate('', `${textOf(message)} never arrives, because its sender stays down`);
    }
    this.#isCalm = true;
    this.#recovery.begin(sim.now);
    sim.network.setAll({ ...PLAIN_LINK, delay: CALM_DELAY });
    for (const held of this.#actors) {
      const actor = sim.actor(held.name);
      if (held.crashingSince !== undefined) actor.kill();
      actor.disk.setFaults(GOOD_DISK);
      held.release();
      if (!actor.isAlive && held !== this.#lost) actor.start();
    }
    for (const message of pending.filter(isPending)) message.arrive();
  }

  /** A slow message can be the cause, so a row before the last move lists those in flight. */
  #listPending(): void {
    const all = [...this.#links.values()].flat();
    const newest = Math.max(...all.map(({ id, fate }) => (fate === 'delivered' ? id : -1)));
    const isSlow = ({ id, sentAt, link }: HeldMessage): boolean => {
      return id < newest || this.#sim.now - sentAt > link.microsMax;
    };
    const texts = all.filter((it) => isPending(it) && isSlow(it)).map(textOf);
    if (this.#next < this.#path.length || texts.length === 0) return;
    this.#sim.narrate('', `still in flight: ${[...new Set(texts)].join('; ')}`);
  }

  /** Time has passed. Whatever is late now must be allowed to be late, or to be lost. */
  #checkLateness(): void {
    const sim = this.#sim;
    for (const message of [...this.#links.values()].flat().filter(isPending)) {
      if (!this.#isLate(message)) continue;
      if (message.link.loses) this.#lose(message, 'is lost');
      else if (sim.actor(message.envelope.to).isAlive)
        this.#refuse('timing', `${textOf(message)} is late`);
      else this.#deliverWhileDown(message);
    }
    for (const actor of this.#actors.filter(({ name }) => sim.actor(name).isAlive)) {
      const { name, timers, stages, members, crashingSince = sim.now } = actor;
      const { isTimely } = this.#rulesOf(actor);
      const waiting = stages.filter((it) => !it.isDone && !it.isAbandoned());
      const starts = [
        crashingSince,
        ...waiting.map(({ since }) => since),
        ...(members?.stored.values() ?? []),
      ];
      if (starts.some((since) => this.#hasStalled(actor, since))) {
        this.#refuse('timing', `${name} stalls`);
      }
      for (const timer of timers.values()) {
        const text = `timer (${eventName(timer.name.replace(/#[^#]*$/, ''))})`;
        const late = sim.now - timer.due;
        if (isTimely && late > timer.slack && !timer.mayStartLate)
          this.#refuse('timing', `the ${text} of ${timer.instance} is late`);
        if (late <= LATE_MICROS || timer.isReportedLate) continue;
        timer.isReportedLate = true;
        const cause = timer.mayStartLate ? 'starts an attempt late' : 'stalls';
        this.#report(timer.instance, `${cause}, so its ${text} is late`);
      }
    }
  }

  #deliverWhileDown(message: HeldMessage): void {
    message.fate = 'lost';
    message.arrive();
  }

  #lose(message: HeldMessage, outcome: string): void {
    message.fate = 'lost';
    this.#report('', `${textOf(message)} ${outcome}`);
    this.#sim.dropMessage(message.id);
    message.pass();
  }

  /** Whether the message is later than its link allows. */
  #isLate(message: HeldMessage): boolean {
    return message.link.isTimely && this.#microsInFlight(message) > message.link.microsMax;
  }

  /** A reliable message waits while an end is down, so its time counts from their last restart. */
  #microsInFlight({ envelope, link, sentAt }: HeldMessage): Micros {
    const sim = this.#sim;
    if (!link.isReliable) return sim.now - sentAt;
    const ends = this.#actors.filter(({ name }) => name === envelope.from || name === envelope.to);
    if (ends.some(({ name }) => !sim.actor(name).isAlive)) return 0;
    return sim.now - Math.max(sentAt, ...ends.map(({ startedAt }) => startedAt));
  }

  /** Whether a stub or a crash has been pending for longer than the actor allows. */
  #hasStalled(actor: HeldActor, since: Micros): boolean {
    const { isTimely, stubMicrosMax } = this.#rulesOf(actor);
    return isTimely && this.#sim.now - since > stubMicrosMax;
  }

  #rulesOf(actor: HeldActor) {
    return this.#rules.actor(this.#actors.indexOf(actor));
  }

  #report(actor: Address, text: string): void {
    this.#sim.kernel.choices.require('fault', actor, text);
  }

  #refuse(kind: keyof typeof REFUSALS, reason: string): void {
    const problem = kind === 'timing' ? `${reason}, which 'faults' do not allow` : reason;
    this.run.violate(REFUSALS[kind], `at move ${this.#next}, ${problem}`);
  }
}

function isPending({ fate }: HeldMessage): boolean {
  return fate === 'pending';
}

function textOf({ envelope }: HeldMessage): string {
  const { from, to } = endsOf(envelope);
  return `${messageText(envelope.payload)} from ${from} to ${to}`;
}
