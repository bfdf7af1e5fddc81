/**
 * One incarnation of one server of a Raft in Go. Each message, timer and call is one step: the
 * goroutines run until all of them wait, and the server then performs the step's effects in order.
 */
import type { Input, Micros } from '../../../../actors/ports.js';
import type { Prng } from '../../../runtime/random/prng.js';
import type { Program, ProgramHost } from '../../sim/program.js';
import type { GoModule } from '../go/go-module.js';
import { GoProcess } from '../go/go-process.js';
import { RpcEndpoint, type RpcOptions } from '../go/go-rpc.js';
import { readGob } from '../go/gob.js';
import type { Crash, Goroutine } from '../go/traceback.js';
import type { Command } from '../own/interface.js';
import type { StartResult } from '../own/own-server.js';
import { INITIAL_STATE, type OwnSnapshot, type OwnState } from '../own/own-state.js';
import type { UserServerContext } from '../own/user-servers.js';
import {
  DECODERS,
  type GoCause,
  type GoDisk,
  type GoEffect,
  type GoEvent,
  lastCallFirst,
  type Resume,
  type TesterCall,
} from './go-events.js';
import type { GoPauses } from './go-pauses.js';
import { causeText, observationOf, siteText, withLog } from './go-story.js';
import type { SavedLogs } from './saved-logs.js';

export type ServiceEffect = Extract<GoEffect, { type: 'apply' | 'install' | 'snapshotDue' }>;

export interface GoServerContext extends RpcOptions, UserServerContext<GoDisk> {
  readonly module: GoModule;
  readonly pauses: GoPauses | undefined;
  readonly logs: SavedLogs;
  readonly random: Prng;
  /** More values for `conclave.Setting`. */
  readonly settings: object;
  /** See `Program.ignoresLoss`. */
  readonly ignoresLoss: boolean;
  appliedIndex(): number;
  fail(detail: string, crash: Crash): void;
  printed(text: string): void;
  /** `state` is undefined if `GetState` is blocked. `started` has the results of `Start`. */
  stepped(state: OwnState | undefined, started: readonly StartResult[]): void;
  serve(effect: ServiceEffect): void;
}

/** The id of the call of `GetState` with which the server reads the state after a step. */
const PROBE = 0;
const SECOND = 1_000_000;
/** More calls than this from one server within a second are a flood. */
const CALLS_MAX = 20_000;
/** A step that passes this many sites may be spinning until a paused goroutine continues. */
const SPIN_SITES = 1000;

export class GoServer implements Program {
  state: OwnSnapshot;
  readonly ignoresLoss: boolean;
  /** The time at which `GetState` was called, if it has not returned. `state` is then stale. */
  blockedSince: Micros | undefined;
  readonly #sim: ProgramHost;
  readonly #context: GoServerContext;
  readonly #process: GoProcess<GoEvent>;
  readonly #rpc: RpcEndpoint;
  /** The tester's calls that have not returned, by id. */
  readonly #calls = new Map<number, { call: TesterCall; command: Command | undefined }>();
  /** The last answer of `GetState`. Unlike `state`, it never has the log. */
  #probed = INITIAL_STATE;
  #isProbing = false;
  readonly #paused = new Set<Resume>();
  #sitesInStep = 0;
  #lastPause = 0;
  #lastCall = PROBE;
  #alarm: Micros | undefined;
  #window = { startedAt: 0, calls: 0 };

  constructor(sim: ProgramHost, context: GoServerContext) {
    const { name, servers, module, disk, settings } = context;
    this.#sim = sim;
    this.#context = context;
    this.ignoresLoss = context.ignoresLoss;
    const ownRaft = { ...INITIAL_STATE, isUnknown: true };
    this.state = { ownRaft, name, servers, value: 'starting' };
    this.#rpc = new RpcEndpoint(context);
    this.#process = new GoProcess<GoEvent>(module, {
      now: () => sim.clock.now(),
      random: context.random,
      settings: {
        ...settings,
        ...disk,
        me: servers.indexOf(name),
        servers: servers.length,
        requestPause: context.pauses && this.#requestPause.bind(this),
      },
      decoders: DECODERS,
    });
  }

  /** Whether a goroutine sleeps or waits for a timer. */
  get hasTimer(): boolean {
    return this.#alarm !== undefined;
  }

  /** A paused goroutine may have changed the state, and not yet have published it to `GetState`. */
  get hasPause(): boolean {
    return this.#paused.size > 0;
  }

  /** Call this only after the end of a run, because it runs Go code. */
  goroutines(): Goroutine[] {
    return this.#process.goroutines();
  }

  start({ incarnation }: { readonly incarnation: number }): void {
    this.#step({ kind: 'boot', isRestart: incarnation > 1 }, () => this.#process.start());
    this.turn([]);
  }

  /** Queues a call behind the messages that have arrived. */
  post(call: TesterCall | Resume): void {
    this.#sim.post({ type: 'completed', port: 'tester', event: call });
  }

  turn(inputs: readonly Input[]): void {
    const go = this.#process;
    for (const input of inputs) {
      if (input.type === 'message') {
        const { envelope } = input;
        this.#context.votes?.received(this.#context.name, envelope.from);
        this.#step({ kind: 'message', envelope }, () => go.send(...this.#rpc.received(envelope)));
      } else if (input.type === 'noReply') {
        const [rpc, delivery] = this.#rpc.lost(input);
        this.#step({ kind: 'lost', rpc, to: input.to }, () => go.send(...delivery));
      } else if (input.type === 'completed') {
        const call = input.event as TesterCall | Resume;
        if (call.kind !== 'resume') this.#call(call);
        else if (call.isYield || this.#paused.delete(call))
          this.#step(call, () => go.send('resume', call.id));
      }
    }
    if ((go.deadline ?? Infinity) <= this.#sim.clock.now())
      this.#step({ kind: 'wake' }, () => go.wake());
    if (go.deadline === this.#alarm) return;
    this.#alarm = go.deadline;
    this.#sim.wakeAt(this.#alarm);
  }

  #call(call: TesterCall): void {
    const commands = call.kind === 'start' ? call.commands : [undefined];
    const first = this.#lastCall + 1;
    for (const command of commands) this.#calls.set(++this.#lastCall, { call, command });
    this.#step(call, () => this.#process.send(call.kind, first, ...commands));
  }

  /** See `shims/conclave/pause.go`. The probe is not a part of the test, and causes no pause. */
  #requestPause(site: string, ordinal: number): number {
    const { pauses, name, now } = this.#context;
    const resume: Resume = { kind: 'resume', id: ++this.#lastPause, site, pausedAt: now() };
    if (++this.#sitesInStep > SPIN_SITES && this.hasPause) {
      for (const it of [...this.#paused, { ...resume, isYield: true }]) this.post(it);
      return resume.id;
    }
    if (this.#isProbing || !pauses?.request(name, site, ordinal, () => this.post(resume))) return 0;
    this.#paused.add(resume);
    return resume.id;
  }

  #step(cause: GoCause, run: () => void): void {
    const context = this.#context;
    if (context.hasFailed()) return;
    const go = this.#process;
    const before = this.state;
    const countChange = context.pauses?.changeCounter(context.name);
    this.#sitesInStep = 0;
    run();
    // Most timers only poll, and most lost calls are ignored. A call of `GetState` after each would
    // keep restarting the timers of a Raft that serves it from a `select` with `time.After`.
    const isIdle =
      (cause.kind === 'wake' || cause.kind === 'lost') &&
      go.events.every(({ type }) => type === 'print');
    if (cause.kind === 'wake' && go.events.length === 0 && go.crash === undefined) return;
    const events = go.events.splice(0);
    const hasLateAnswer = this.#takeState(events);
    if (!isIdle && (hasLateAnswer || this.blockedSince === undefined))
      events.push(...this.#probe());
    const ordered = cause.kind === 'start' ? lastCallFirst(events) : events;
    const effects = ordered.map((it) => this.#effectOf(it));
    const started = cause.kind === 'start' ? this.#answersTo(cause, events) : [];
    this.#observe(cause, before, effects, started[0]);
    if (go.crash !== undefined) {
      const { place, problem } = go.crash;
      context.fail(`${context.name}, ${causeText(cause)}${place}, ${problem}`, go.crash);
      return;
    }
    const isKnown = !isIdle && this.blockedSince === undefined;
    context.stepped(isKnown ? this.#probed : undefined, started);
    if (cause.kind === 'message') countChange?.('message');
    const saved = effects.findLast((it) => it.type === 'save');
    if (saved) countChange?.('save');
    if (saved && countChange && readGob(saved.snapshot) !== readGob(context.disk.snapshot))
      countChange('snapshot');
    if (this.#probed.term !== before.ownRaft.term) countChange?.('term');
    for (const effect of effects) if (!context.hasFailed()) this.#perform(effect);
    for (const effect of effects) {
      if (effect.type === 'snapshotDue')
        this.#step({ kind: 'snapshot', index: effect.index }, () => go.send('snapshot'));
    }
  }

  #answersTo(call: TesterCall, events: readonly GoEvent[]): StartResult[] {
    return events.flatMap((it) => {
      return it.type === 'answer' && this.#calls.get(it.id)?.call === call ? it.result : [];
    });
  }

  /** Calls `GetState`, and returns the events that it causes, apart from its own output. */
  #probe(): GoEvent[] {
    this.blockedSince = this.#context.now();
    this.#isProbing = true;
    this.#process.send('getState', PROBE);
    this.#isProbing = false;
    const events = this.#process.events.splice(0);
    this.#takeState(events);
    return events.filter(({ type }) => type !== 'print');
  }

  /** Returns true if the events have the answer to the probe. */
  #takeState(events: readonly GoEvent[]): boolean {
    const answer = events.find((it) => it.type === 'answer' && it.id === PROBE);
    if (answer?.type !== 'answer') return false;
    this.blockedSince = undefined;
    const { term, isLeader } = answer.result;
    const role = isLeader ? 'leader' : undefined;
    this.#probed = { term, isLeader, role, view: undefined };
    this.state = { ...this.state, ownRaft: this.#probed, value: role ?? 'not leader' };
    return true;
  }

  #effectOf(event: GoEvent): GoEffect {
    if (event.type !== 'call' && event.type !== 'reply') return event;
    if (event.type === 'call') this.#countCall(event.method);
    return { type: 'send', message: this.#rpc.outgoing(event) };
  }

  #countCall(method: string): void {
    const now = this.#context.now();
    if (now >= this.#window.startedAt + SECOND) this.#window = { startedAt: now, calls: 0 };
    if (++this.#window.calls <= CALLS_MAX) return;
    this.#process.crash ??= {
      place: '',
      problem:
        `floods the network: it has made 20,000 calls in a second, most recently ${method}. ` +
        'Look for retries that never end. The course has no such limit, but would be very slow',
      isLimit: true,
    };
  }

  #observe(cause: GoCause, before: OwnSnapshot, effects: GoEffect[], started?: StartResult): void {
    const { observe, clock, ports } = this.#sim;
    if (observe === undefined) return;
    const shownBefore = this.#showLogs(cause, before, effects);
    const step = observationOf(cause, effects, started, this.#context.disk);
    const isSame =
      before.value === this.state.value && before.ownRaft.term === this.state.ownRaft.term;
    if (cause.kind === 'getState' && step.effects.length === 0 && isSame) return;
    const isBoot = cause.kind === 'boot';
    observe({
      ...step,
      now: clock.now(),
      before: isBoot ? undefined : shownBefore,
      after: this.state,
    });
    for (const it of step.effects) if (it.type === 'log') ports.logger.log('info', it.text);
  }

  /** Adds the saved log to `state`. Returns `before` with its log, which may only now be known. */
  #showLogs(cause: GoCause, before: OwnSnapshot, effects: readonly GoEffect[]): OwnSnapshot {
    const { logs, disk, appliedIndex } = this.#context;
    if (cause.kind === 'start') for (const command of cause.commands) logs.starting(command);
    for (const { id, result } of effects.filter((it) => it.type === 'answer')) {
      const command = this.#calls.get(id)?.command;
      if (command !== undefined) logs.started(command, result);
    }
    for (const it of effects) if (it.type === 'apply') logs.applied(it.index, it.command);
    const saved = effects.findLast((it) => it.type === 'save') ?? disk;
    const applied = effects.findLast((it) => it.type === 'apply' || it.type === 'install');
    this.state = withLog(this.state, logs.logOn(saved), applied?.index ?? appliedIndex());
    return withLog(before, logs.logOn(disk), appliedIndex());
  }

  #perform(effect: GoEffect): void {
    const context = this.#context;
    try {
      if (effect.type === 'send') {
        context.votes?.sent(context.name, effect.message.to);
        this.#sim.ports.router.send(effect.message);
      } else if (effect.type === 'save') {
        this.#sim.failpoint();
        const { state } = context.disk;
        if (state.length !== effect.state.length || state.some((it, at) => it !== effect.state[at]))
          context.votes?.persisted(context.name);
        context.disk.state = effect.state;
        context.disk.snapshot = effect.snapshot;
      } else if (effect.type === 'answer') {
        this.#calls.get(effect.id)?.call.answer(effect.result);
        this.#calls.delete(effect.id);
      } else if (effect.type === 'print') context.printed(effect.text);
      else if (effect.type === 'paused')
        context.narrate(`pauses a goroutine ${siteText(effect.site)}`);
      else context.serve(effect);
    } catch (crash) {
      const action = effect.type === 'send' ? `sends to ${effect.message.to}` : 'persists';
      context.narrate(`loses power in that step, just before it ${action}`);
      throw crash;
    }
  }
}
