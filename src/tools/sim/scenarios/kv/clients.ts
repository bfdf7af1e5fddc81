/**
 * The workload of the simulated store. Clients run concurrent operations, often in bursts, abandon
 * some of them, and report their results to the checker.
 */
import type { Client } from '../../../../../actors/client/client.js';
import type { ClientSettings, Call as NetworkCall } from '../../../../../actors/client/host.js';
import type { Outcome } from '../../../../../actors/rsm/requests.js';
import { answerIn } from '../../../../../actors/rsm/wire.js';
import type { Prng } from '../../../../runtime/random/prng.js';
import type { HistoryOperation } from '../../history.js';
import type { Simulation } from '../../simulation.js';
import { connectClient, interceptCalls, type MakeClient } from '../sim-client.js';
import {
  type Call,
  type ClientChecker,
  Operations,
  type OperationsPlan,
  type Result,
} from './operations.js';

const MILLI = 1000;
const NANOS = 1000;

export interface ClientPlan extends OperationsPlan {
  /** Operations, or bursts of them, under way at a time. */
  readonly slots: number;
  /** Mean time between an answer and the next operation of a slot. */
  readonly thinkMicros: number;
  /** So many of a hundred times a slot has a burst of operations that leave together. */
  readonly burstsPercent: number;
  /** A request on the network is given up after that. */
  readonly requestMicros: number;
  /** An operation is given up after that; 0: never. */
  readonly timeoutMicros: number;
}

/** Soon, so that a run has not to wait for it. */
const LAST_LOCK_MICROS = 100 * MILLI;
const CLOSE_MICROS = 4000 * MILLI;
/** In a burst. */
const BURST_MAX = 6;

export interface ClientWorld {
  readonly sim: Simulation;
  readonly checker: ClientChecker;
  readonly settings: ClientSettings;
  readonly makeClient: MakeClient;
}

export class KvSimClient {
  readonly name: string;
  readonly histories: Record<'kv' | 'versioned-kv', HistoryOperation[]> = {
    kv: [],
    'versioned-kv': [],
  };
  /** Operations answered, and given up. */
  done = 0;
  unknown = 0;
  readonly #world: ClientWorld;
  readonly #plan: ClientPlan;
  readonly #random: Prng;
  readonly #operations: Operations;
  readonly #client: Client;
  #isOver = false;
  #isClosed = false;
  #open = 0;

  constructor(name: string, world: ClientWorld, plan: ClientPlan) {
    this.name = name;
    this.#world = world;
    this.#plan = plan;
    const { sim, settings } = world;
    this.#random = sim.stream(`client.${name}`);
    this.#operations = new Operations(name, world, plan, this.#random);
    this.#client = connectClient(sim, name, {
      settings,
      requestMicros: plan.requestMicros,
      flushMicros: () => this.#random.below(3),
      makeClient: (given, host) =>
        world.makeClient(
          given,
          interceptCalls(host, (call) => this.#checkCall(call)),
        ),
    }).client;
    for (let slot = 1; slot <= plan.slots; slot++) this.#scheduleNext(`${name}.${slot}`, 1);
  }

  get pendingCount(): number {
    return this.#open;
  }

  /** Ends the load; operations that are out still end. */
  stop(): void {
    this.#isOver = true;
  }

  /** In some seeds its user closes it in the midst of things: all who wait are told at once. */
  closeSometime(): void {
    const { sim } = this.#world;
    const random = sim.stream(`client.${this.name}.close`);
    if (!random.chance(1, 3)) return;
    sim.after(1 + random.exponential(CLOSE_MICROS), () => {
      this.stop();
      this.#isClosed = true;
      if (this.#open > 0) sim.sometimes('kv: a client closed while some waited');
      this.#client.close();
      this.sendFinalRequests();
      if (this.#open > 0) this.#fail(`is closed, and ${this.#open} wait`);
    });
  }

  /** What must be answered: it is never given up. And a lock, which must end. */
  sendFinalRequests(): void {
    this.#call(`${this.name}.last`, this.#operations.acquire(LAST_LOCK_MICROS), 0);
    this.#call(`${this.name}.last`, this.#operations.append(), 0);
    this.#call(`${this.name}.last`, this.#operations.get(), 0);
  }

  /** What somebody asks for by hand; it is never given up. */
  perform(op: 'get' | 'put' | 'append', key: string, done: (result: Result) => void): void {
    this.#call(this.name, this.#operations[op](key), 0, done);
  }

  /** S51: a closed client sends nothing, and a client follows the leader hint of its target. */
  #checkCall(call: NetworkCall): Partial<NetworkCall> {
    if (this.#isClosed) this.#fail(`is closed, and asks ${call.to}`);
    const isProbe = call.encode().length === 0;
    const answered = (from: string, payload: Uint8Array): void => {
      const answer = answerIn(payload);
      const isFromTarget = !isProbe && from === this.#client.target;
      const hint = isFromTarget && answer?.status === 'notLeader' ? answer.leader : null;
      call.answered(from, payload);
      const { target } = this.#client;
      if (hint === null || hint === from || target === hint || target.startsWith(`${hint}@`))
        return;
      this.#fail(`was redirected from ${from} to ${hint}, and asks ${target}`);
    };
    return { answered };
  }

  #fail(wrong: string): void {
    this.#world.sim.violate('kv.S51', `${this.name} ${wrong}`);
  }

  /** After a burst as long as after so many single operations: the load stays the same. */
  #scheduleNext(slot: string, after: number): void {
    const { thinkMicros } = this.#plan;
    this.#world.sim.after(1 + this.#random.exponential(after * thinkMicros), () => {
      if (!this.#isOver) this.#act(slot);
    });
  }

  #act(slot: string): void {
    const random = this.#random;
    const { burstsPercent, timeoutMicros } = this.#plan;
    if (random.below(100) >= burstsPercent) {
      this.#call(slot, this.#operations.randomOperation(), timeoutMicros, () => this.#scheduleNext(slot, 1));
      return;
    }
    const count = random.uniform(2, BURST_MAX);
    let open = count;
    const ended = (): void => {
      open--;
      if (open === 0) this.#scheduleNext(slot, count);
    };
    const isReading = random.below(100) < this.#plan.readsPercent;
    const hasShortTimeouts = random.chance(1, 2);
    for (let at = 1; at <= count; at++) {
      const call = isReading ? this.#operations.randomOperation() : this.#operations.randomWrite();
      const limitMicros = hasShortTimeouts && random.chance(1, 3) ? this.#shortTimeoutMicros() : timeoutMicros;
      this.#call(`${slot}.${at}`, call, limitMicros, ended);
    }
  }

  /** Some of a burst are given up about when the others are sent again. */
  #shortTimeoutMicros(): number {
    return 1 + this.#random.below(Math.ceil(1.5 * this.#plan.requestMicros));
  }

  #call(slot: string, call: Call, timeoutMicros: number, then?: (result: Result) => void): void {
    const { sim, checker } = this.#world;
    const [calledAt, logLength] = [sim.now, checker.length];
    this.#open++;
    const request = this.#client.ask(call.kind, call.bytes, (outcome) => {
      this.#open--;
      const result = this.#check(call, outcome, logLength);
      if (result === null) this.unknown++;
      else this.done++;
      this.#record(slot, call, { result, calledAt });
      if (call.next !== undefined) this.#askLater(slot, call.next);
      then?.(result);
    });
    if (timeoutMicros === 0) return;
    sim.after(timeoutMicros, () => this.#client.giveUp(request));
  }

  #askLater(slot: string, { afterMicros, call }: NonNullable<Call['next']>): void {
    this.#world.sim.after(afterMicros, () => {
      if (!this.#isOver) this.#call(`${slot}.next`, call, this.#plan.timeoutMicros);
    });
  }

  #record(
    client: string,
    { history, model = 'kv' }: Call,
    { result, calledAt }: { result: Result; calledAt: number },
  ): void {
    if (history === undefined) return;
    const call = calledAt * NANOS;
    const end = result === null ? null : this.#world.sim.now * NANOS;
    this.histories[model].push({ client, ...history, result, call, return: end });
  }

  #check(call: Call, outcome: Outcome, calledAt: number): Result {
    const { sim, checker } = this.#world;
    if (outcome.ok) return call.check({ ...outcome, calledAt });
    const isTrue = (outcome.error === 'closed') === this.#isClosed && outcome.error !== 'tooLarge';
    if (!isTrue) this.#fail(`is told '${outcome.error}'`);
    sim.sometimes(`kv: outcome ${outcome.error}`);
    if (!outcome.isUnknown && call.value !== undefined) checker.refused(this.name, call.value);
    return outcome.isUnknown ? null : { ok: false, error: outcome.error };
  }
}

/** Time-outs of a client that suit a network whose hops take about a millisecond. */
export const CLIENT_PAUSES = { pauseMicrosMin: 10 * MILLI, pauseMicrosMax: 200 * MILLI } as const;
