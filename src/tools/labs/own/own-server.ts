/**
 * One incarnation of one server of a user's Raft. Each message, timer and call is one step: the
 * user's code runs, the checker reads the new state, and the server performs the step's effects.
 */
import type { AnyActorRef, InspectionEvent } from 'xstate';
import type { Envelope, Input, Micros } from '../../../../actors/ports.js';
import type { Program, ProgramHost } from '../../sim/program.js';
import { KINDS } from '../lab-network.js';
import type { Command, Raft } from './interface.js';
import { placeOf, problemOf } from './misuse.js';
import type { ScopeOwner } from './module-scope.js';
import { INITIAL_STATE, isCount, type OwnSnapshot, readState } from './own-state.js';
import { brief, isUnchanged, typeOf } from './plain-data.js';
import type { RaftModule } from './raft-module.js';
import { ReplyDetector } from './reply-detector.js';
import { type Effect, type HostContext, ServerHost, type Timer } from './server-host.js';

export type StartResult = ReturnType<Raft['start']>;

/** The reason for a step. */
export type Cause =
  | { readonly kind: 'boot'; readonly isRestart: boolean }
  | {
      readonly kind: 'message';
      readonly from: string;
      readonly message: unknown;
      readonly isReply: boolean;
    }
  | { readonly kind: 'timer'; readonly micros: Micros }
  /** In Go, `more` further calls may follow in the same step. */
  | { readonly kind: 'start'; readonly command: Command; more?: number; result?: StartResult }
  | { readonly kind: 'snapshot'; readonly index: number; readonly snapshot: string }
  /** A cause that only a Raft in Go has. The text continues a sentence about the server. */
  | { readonly kind: 'other'; readonly text: string };

/** A call from the tester or from the service. */
export type Call = Extract<Cause, { kind: 'start' | 'snapshot' }>;
export type ApplyEffect = Extract<Effect, { type: 'apply' | 'install' }>;

export interface ServerContext extends HostContext {
  readonly module: RaftModule;
  fail(detail: string): void;
  stepped(cause: Cause, before: OwnSnapshot, after: OwnSnapshot): void;
  /** Returns the service's call of `snapshot()`, if one is due. */
  apply(effect: ApplyEffect): Call | undefined;
}

const ENCODER = new TextEncoder();
const DECODER = new TextDecoder();
/** A timer up to this length is a periodic tick, and not an election timeout. */
const TICK_MICROS_MAX = 100_000;
const TRANSITIONS_MAX = 20_000;
/** Longer output of one step is dropped. */
const LOGS_MAX = 1000;

export function decodeOwnMessage(payload: Uint8Array): unknown {
  return JSON.parse(DECODER.decode(payload));
}

export class OwnServer implements Program {
  state: OwnSnapshot;
  readonly #sim: ProgramHost;
  readonly #context: ServerContext;
  readonly #host: ServerHost;
  readonly #replies = new ReplyDetector();
  #raft!: Raft;
  /** The first actor with a statechart that the user's code has created. */
  #actor: AnyActorRef | undefined;
  /** The statechart's transitions in this step, and the last event that took an arrow. */
  #transitions = 0;
  #chartEvent: string | undefined;
  #alarm: Micros | undefined;

  constructor(sim: ProgramHost, context: ServerContext) {
    this.#sim = sim;
    this.#context = context;
    this.#host = new ServerHost(sim, context);
    const { name, servers } = context;
    this.state = { ownRaft: INITIAL_STATE, name, servers, value: 'starting' };
  }

  start({ incarnation }: { readonly incarnation: number }): void {
    this.#step({ kind: 'boot', isRestart: incarnation > 1 }, () => {
      this.#raft = this.#context.module.create(this.#host.api, this.#scopeOwner());
    });
    this.turn([]);
  }

  /** Queues a call behind the messages that have arrived. */
  post(call: Call): void {
    this.#sim.post({ type: 'completed', port: 'tester', event: call });
  }

  turn(inputs: readonly Input[]): void {
    for (const input of inputs) {
      if (input.type === 'message') this.#receive(input.envelope);
      else if (input.type === 'completed') this.#call(input.event as Call);
    }
    let next = this.#nextTimer();
    for (
      ;
      next !== undefined && next[1].deadline <= this.#sim.clock.now();
      next = this.#nextTimer()
    ) {
      const [id, { micros, callback }] = next;
      this.#host.timers.delete(id);
      this.#step({ kind: 'timer', micros }, callback);
    }
    if (next?.[1].deadline === this.#alarm) return;
    this.#alarm = next?.[1].deadline;
    this.#sim.wakeAt(this.#alarm);
  }

  #nextTimer(): [id: number, timer: Timer] | undefined {
    let next: [number, Timer] | undefined;
    for (const it of this.#host.timers) if (!next || it[1].deadline < next[1].deadline) next = it;
    return next;
  }

  #receive({ from, kind, payload }: Envelope): void {
    const message = decodeOwnMessage(payload);
    this.#context.votes?.received(this.#context.name, from);
    if (kind === KINDS.request) this.#replies.requested(from, this.#context.now());
    // The receiver may change its copy, and a story must show the message as it arrived.
    const given = this.#sim.observe === undefined ? message : decodeOwnMessage(payload);
    this.#step({ kind: 'message', from, message, isReply: kind === KINDS.reply }, () => {
      this.#raft.receive(from, given);
    });
  }

  #call(call: Call): void {
    this.#step(call, () => {
      if (typeof this.#raft[call.kind] !== 'function') {
        const advice = call.kind in this.#raft ? '. A field has that name: rename the field' : '';
        this.#host.refuse(
          `has no method ${call.kind}(), which this part of the lab needs${advice}`,
        );
      }
      if (call.kind === 'snapshot') this.#raft.snapshot?.(call.index, call.snapshot);
      else call.result = this.#checked(this.#raft.start(call.command));
    });
  }

  #checked(result: StartResult): StartResult {
    const { index, term, isLeader } = Object(result);
    const isValid =
      isLeader === true ? isCount(term) && isCount(index) && index > 0 : isLeader === false;
    if (isValid) return { index, term, isLeader };
    return this.#host.refuse(
      `returned ${brief(result)} from start(). ` +
        'Return { index, term, isLeader }; the first index is 1',
    );
  }

  #step(cause: Cause, run: () => void): void {
    const context = this.#context;
    if (context.hasFailed()) return;
    const host = this.#host;
    const before = this.state;
    this.#transitions = 0;
    this.#chartEvent = undefined;
    try {
      run();
      host.checkSentMessages();
      if (host.failure === undefined) this.state = this.#snapshot();
    } catch (error) {
      host.fail(error);
    }
    const effects = host.takeEffects();
    this.#observe(cause, before, effects);
    if (host.failure !== undefined) {
      const { error } = host.failure;
      context.fail(`${context.name}, ${causeText(cause)}${placeOf(error)}, ${problemOf(error)}`);
      return;
    }
    context.stepped(cause, before, this.state);
    for (const call of this.#perform(cause, effects)) this.#call(call);
  }

  #observe(cause: Cause, before: OwnSnapshot, effects: readonly Effect[]): void {
    const { observe, clock, ports } = this.#sim;
    if (observe === undefined) return;
    const type =
      this.#chartEvent ?? (cause.kind === 'message' ? typeOf(cause.message) : cause.kind);
    observe({
      now: clock.now(),
      before: cause.kind === 'boot' ? undefined : before,
      event: { ...cause, type },
      after: this.state,
      effects,
    });
    for (const it of effects) if (it.type === 'log') ports.logger.log('info', it.text);
  }

  /** Returns the service's calls. */
  #perform(cause: Cause, effects: readonly Effect[]): Call[] {
    const context = this.#context;
    const calls: Call[] = [];
    for (const effect of effects) {
      if (context.hasFailed()) break;
      try {
        if (effect.type === 'send') {
          const { to, message } = effect;
          const isReply = this.#replies.isReply(to, typeOf(message), context.now(), cause);
          const kind = isReply ? KINDS.reply : KINDS.request;
          context.votes?.sent(context.name, to);
          this.#sim.ports.router.send({
            to,
            kind,
            payload: ENCODER.encode(JSON.stringify(message)),
          });
        } else if (effect.type === 'persist') {
          this.#sim.failpoint();
          if (context.votes && !isUnchanged(effect.disk.state, context.disk.state))
            context.votes.persisted(context.name);
          Object.assign(context.disk, effect.disk);
        } else if (effect.type !== 'log') {
          const call = context.apply(effect);
          if (call !== undefined) calls.push(call);
        }
      } catch (crash) {
        const target = effect.type === 'send' ? ` to ${effect.to}` : '';
        context.narrate(`loses power in that step, just before host.${effect.type}${target}`);
        throw crash;
      }
    }
    return calls;
  }

  #snapshot(): OwnSnapshot {
    const { name, servers, module } = this.#context;
    const chart = this.#actor?.getSnapshot();
    const ownRaft = readState(this.#raft, chart?.value, this.state.ownRaft);
    const state = { ownRaft, name, servers, value: chart?.value ?? ownRaft.role ?? 'not leader' };
    if (this.#sim.observe === undefined) return state;
    module.machine ??= chart?.machine;
    const variables = Object.entries(chart?.context ?? this.#raft)
      .filter(([, it]) => it !== this.#host.api && typeof it !== 'function')
      .map(([key, it]) => [key, brief(it)]);
    const timers = [...this.#host.timers.values()].filter((it) => it.micros > TICK_MICROS_MAX);
    const [timer] = timers.sort((a, b) => b.micros - a.micros);
    return { ...state, machine: module.machine, context: Object.fromEntries(variables), timer };
  }

  #scopeOwner(): ScopeOwner {
    const host = this.#host;
    const { setTimeout, clearTimeout, random } = host.api;
    return {
      setTimeout,
      clearTimeout,
      random,
      log: (text) => {
        if (host.effects.length < LOGS_MAX) host.effects.push({ type: 'log', text });
      },
      refuse: (problem) => host.refuse(problem),
      fail: (error) => host.fail(error),
      actorCreated: (actor) => {
        if (actor.getSnapshot()?.machine !== undefined) this.#actor ??= actor;
      },
      inspect: (event) => this.#inspect(event),
    };
  }

  #inspect(inspected: InspectionEvent): void {
    if (inspected.type !== '@xstate.microstep') return;
    const { actorRef, event, _transitions: taken } = inspected;
    if (actorRef === this.#actor && taken.some((it) => it.target)) this.#chartEvent = event.type;
    if (++this.#transitions <= TRANSITIONS_MAX) return;
    this.#host.refuse(
      `is in an endless loop of transitions, most recently ` +
        `'${taken[0]?.eventType || 'always'}' in the state ${taken[0]?.source.key}. ` +
        'Look for a guard that stays true, or an event that raises itself',
    );
  }
}

function causeText(cause: Cause): string {
  switch (cause.kind) {
    case 'boot':
      return cause.isRestart ? 'while restarting' : 'while starting';
    case 'message':
      return `while handling ${typeOf(cause.message)} from ${cause.from}`;
    case 'timer':
      return 'while handling a timer';
    case 'start':
      return `in start(${brief(cause.command)})`;
    case 'snapshot':
      return `in snapshot(${cause.index})`;
    case 'other':
      return `when it ${cause.text}`;
  }
}
