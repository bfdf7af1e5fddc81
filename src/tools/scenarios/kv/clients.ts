/**
 * The workload of the simulated store. Clients run concurrent operations, often in bursts, abandon
 * some of them, and report their results to the checker.
 */

import type { Client } from '../../../../actors/client/client.js';
import type { ClientSettings } from '../../../../actors/client/host.js';
import { MalformedMessage } from '../../../../actors/codec/fields.js';
import type { Outcome } from '../../../../actors/rsm/requests.js';
import type { Prng } from '../../../runtime/random/prng.js';
import type { HistoryOperation } from '../../sim/history.js';
import type { Simulation } from '../../sim/simulation.js';
import { connectClient, interceptCalls, type MakeClient } from '../sim-client.js';
import type { NeverEarlyChecker } from './never-early.js';
import { type Call, Operations, type OperationsPlan, type Result } from './operations.js';
import type { StoreChecker } from './store-checker.js';

const MILLI = 1000;
const NANOS = 1000;

export interface ClientPlan extends OperationsPlan {
  /** The number of concurrent operations or bursts. */
  readonly slots: number;
  /** The mean time between a reply and the slot's next operation. */
  readonly thinkMicros: number;
  /** How often a slot sends a burst instead of a single operation. */
  readonly burstsPercent: number;
  /** The most operations in a burst; default 6. */
  readonly burstMax?: number;
  /** The time between the operations of a burst. By default they start in one turn. */
  readonly burstGapMicros?: number;
  /** The timeout of one network request, which is then retried. */
  readonly requestMicros: number;
  /** The timeout of an operation, including its retries. 0 means no timeout. */
  readonly timeoutMicros: number;
}

/** The TTL of a client's final lock. It is short, because the run waits for the expiry. */
const LAST_LOCK_MICROS = 100 * MILLI;
const CLOSE_MICROS = 4000 * MILLI;
const BURST_MAX = 6;

export interface ClientWorld {
  readonly sim: Simulation;
  readonly checker: StoreChecker;
  readonly settings: ClientSettings;
  readonly makeClient: MakeClient;
  readonly time?: NeverEarlyChecker | undefined;
}

export class KvSimClient {
  readonly name: string;
  readonly histories: Record<'kv' | 'versioned-kv', HistoryOperation[]> = {
    kv: [],
    'versioned-kv': [],
  };
  /** The numbers of operations with a known and with an unknown outcome. */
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
          interceptCalls(host, ({ to }) => {
            if (this.#isClosed) this.#report(`sent a request to ${to} after it was closed`);
            return {};
          }),
        ),
    }).client;
    for (let slot = 1; slot <= plan.slots; slot++) this.#scheduleNext(`${name}.${slot}`, 1);
  }

  get pendingCount(): number {
    return this.#open;
  }

  /** Starts no more operations. Pending operations still finish. */
  stop(): void {
    this.#isOver = true;
  }

  /** In a third of the seeds, closes the client mid-run. Pending requests must fail at once. */
  closeSometime(): void {
    const { sim } = this.#world;
    const random = sim.stream(`client.${this.name}.close`);
    if (!random.bernoulli(1, 3)) return;
    sim.after(1 + random.exponential(CLOSE_MICROS), () => {
      this.stop();
      this.#isClosed = true;
      if (this.#open > 0) sim.sometimes('kv: a client closed while some waited');
      this.#client.close();
      this.sendFinalRequests();
      if (this.#open > 0) this.#report(`has ${this.#open} pending requests after closing, not 0`);
    });
  }

  /** Sends requests that must get replies, and takes a lock that must expire. */
  sendFinalRequests(): void {
    this.#call(`${this.name}.last`, this.#operations.acquire(LAST_LOCK_MICROS), 0);
    this.#call(`${this.name}.last`, this.#operations.append(), 0);
    this.#call(`${this.name}.last`, this.#operations.get(), 0);
  }

  /** Performs one operation without a timeout. */
  perform(op: 'get' | 'put' | 'append', key: string, done: (result: Result) => void): void {
    this.#call(this.name, this.#operations[op](key), 0, done);
  }

  /** Puts a value that the user has chosen, and may have written before. */
  put(key: string, value: string, done: (result: Result) => void): void {
    this.#world.checker.expectWrite(value);
    this.#call(this.name, this.#operations.put(key, value), 0, done);
  }

  /** Like `put`, but appends the value. */
  append(key: string, value: string, done: (result: Result) => void): void {
    this.#world.checker.expectWrite(value);
    this.#call(this.name, this.#operations.append(key, value), 0, done);
  }

  /** Reports whether the lock was granted. */
  tryLock(name: string, ttlMicros: number, done: (isGranted: boolean) => void): void {
    const { next: _, ...call } = this.#operations.acquire(ttlMicros, name);
    this.#call(this.name, call, 0, (result) => done(result?.ok === true));
  }

  /** Sends the next requests to this node first. */
  preferNode(node: string): void {
    this.#client.leaderElected(node);
  }

  /** A client replaces its session at half the TTL, so only a slow request can see it expire. */
  #checkExpiry(waitedMicros: number): void {
    const { sessionTtlMicros } = this.#world.settings;
    // A clock jump can end any session, so this check leaves out the TTLs of an hour.
    if (waitedMicros >= sessionTtlMicros / 3 || sessionTtlMicros > 60_000 * MILLI) return;
    // A restarted leader may count a wall clock step as downtime, which ends sessions early.
    const { sim, time } = this.#world;
    const usedSince = sim.now - waitedMicros - sessionTtlMicros / 2;
    if (time !== undefined && time.jumpAllowedAt >= usedSince) return;
    this.#report(
      `got 'expired' after ${waitedMicros} µs, but sessions last ${sessionTtlMicros} µs`,
    );
  }

  #report(wrong: string): void {
    this.#world.sim.violate('kv.S51', `${this.name} ${wrong}`);
  }

  /** The pause grows with the size of the last burst, which keeps the load constant. */
  #scheduleNext(slot: string, after: number): void {
    const { thinkMicros } = this.#plan;
    this.#world.sim.after(1 + this.#random.exponential(after * thinkMicros), () => {
      if (!this.#isOver) this.#act(slot);
    });
  }

  #act(slot: string): void {
    const random = this.#random;
    const { burstsPercent, burstMax = BURST_MAX, burstGapMicros, timeoutMicros } = this.#plan;
    if (random.below(100) >= burstsPercent) {
      this.#call(slot, this.#operations.randomOperation(), timeoutMicros, () =>
        this.#scheduleNext(slot, 1),
      );
      return;
    }
    const count = random.uniform(2, burstMax);
    let open = count;
    const ended = (): void => {
      open--;
      if (open === 0) this.#scheduleNext(slot, count);
    };
    const isReading = random.below(100) < this.#plan.readsPercent;
    const hasShortTimeouts = random.bernoulli(1, 2);
    const start = (at: number): void => {
      if (this.#isOver) return;
      const call = isReading ? this.#operations.randomOperation() : this.#operations.randomWrite();
      const limitMicros =
        hasShortTimeouts && random.bernoulli(1, 3) ? this.#shortTimeoutMicros() : timeoutMicros;
      this.#call(`${slot}.${at}`, call, limitMicros, ended);
    };
    for (let at = 1; at <= count; at++) {
      if (burstGapMicros === undefined) start(at);
      else this.#world.sim.after(at * burstGapMicros, () => start(at));
    }
  }

  /** Makes some operations of a burst time out at about the time that the others are retried. */
  #shortTimeoutMicros(): number {
    return 1 + this.#random.below(Math.ceil(1.5 * this.#plan.requestMicros));
  }

  #call(slot: string, call: Call, timeoutMicros: number, then?: (result: Result) => void): void {
    const { sim, checker } = this.#world;
    const { op = call.text ?? 'write', key = '', value } = call.history ?? {};
    const text = `${op} ${key} ${value?.slice(0, 20) ?? ''}`.trim();
    // The callers of `perform` and `tryLock` depend on their results.
    if (slot === this.name) sim.kernel.choices.require('operation', this.name, `calls ${text}`);
    else if (
      !sim.allowsOperation(this.#isOver ? 'last-call' : this.name, this.name, `calls ${text}`)
    ) {
      then?.(null);
      return;
    }
    const [calledAt, logLength] = [sim.now, checker.length];
    this.#open++;
    const request = this.#client.ask(call.kind, call.bytes, (outcome) => {
      this.#open--;
      if (!outcome.ok && outcome.error === 'expired') this.#checkExpiry(sim.now - calledAt);
      const result = this.#check(call, outcome, logLength);
      sim.kernel.narrator?.say(
        this.name,
        `ends ${text}: ${result === null ? 'unknown' : JSON.stringify(result)}`,
      );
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
    if (outcome.ok) {
      try {
        return call.check({ ...outcome, calledAt });
      } catch (error) {
        if (!(error instanceof MalformedMessage)) throw error;
        checker.fail(
          'S14',
          `${this.name} got a reply that does not fit its request: ${error.message}`,
        );
        return null;
      }
    }
    // The workload has no large command or result.
    const isAboutSize = outcome.error === 'tooLarge' || outcome.error === 'replyTooLarge';
    const isTrue = (outcome.error === 'closed') === this.#isClosed && !isAboutSize;
    if (!isTrue) this.#report(`got '${outcome.error}' while ${this.#isClosed ? 'closed' : 'open'}`);
    sim.sometimes(`kv: outcome ${outcome.error}`);
    if (!outcome.isUnknown && call.value !== undefined) checker.refused(this.name, call.value);
    return outcome.isUnknown ? null : { ok: false, error: outcome.error };
  }
}

/** The retry backoff for a network with a latency of about 1 ms. */
export const CLIENT_PAUSES = { pauseMicrosMin: 10 * MILLI, pauseMicrosMax: 200 * MILLI } as const;
