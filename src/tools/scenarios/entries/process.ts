/**
 * One incarnation of a client process. Its clerks are the production ones, down to the endpoint,
 * and get their promises, timers and clocks from a simulated thread.
 */
import { bytesOf, stringOf } from '../../../../actors/codec/byte-strings.js';
import type { Prng } from '../../../runtime/random/prng.js';
import type { EventLoop, Timer } from '../../../runtime/support/event-loop.js';
import type { Value } from '../../../services/kv/arguments.js';
import { ClerkFactory, type ClerkStore } from '../../../services/kv/clerk-factory.js';
import type { ClerkRuntime } from '../../../services/kv/clerk-runtime.js';
import { type Coroutine, waitFor } from '../coroutine.js';
import { promiseClassOf } from '../sim-promise.js';
import { SimThread } from '../sim-thread.js';
import { CheckedClerk } from './checked-clerk.js';
import { StoreConnection } from './connection.js';
import { MILLI } from './plan.js';
import { BINARY, fromUtf8, toUtf8 } from './text.js';
import type { EntriesWorld } from './world.js';

/** A value starts with one of these. A byte order mark is part of the value. */
const VALUE_STARTS = ['', '', '', toUtf8('é'), toUtf8('\ufeff'), BINARY];
/** The machine was suspended earlier, so the clerk's two clocks differ. */
const SUSPENDED_MS = 60_000;
/** A late reply often exceeds this timeout of a clerk. */
const SHORT_TIMEOUT_MS = 80;

/** The clerks' view of their thread. It tracks their timers. */
class ClerkTimers implements EventLoop {
  readonly pending = new Set<Timer | undefined>();
  readonly #thread: SimThread;

  constructor(thread: SimThread) {
    this.#thread = thread;
  }

  readonly unixMs = (): number => this.#thread.unixMs();
  readonly elapsedMs = (): number => this.#thread.elapsedMs();
  readonly random = (): number => this.#thread.random();
  readonly soon = (run: () => void): void => this.#thread.soon(run);
  readonly gather = (run: () => void): void => this.#thread.gather(run);

  after(delayMs: number, run: () => void): Timer {
    const timer = this.#thread.after(delayMs, () => {
      this.pending.delete(timer);
      run();
    });
    this.pending.add(timer);
    return timer;
  }

  every(periodMs: number, run: () => void): Timer {
    const timer = this.#thread.every(periodMs, run);
    this.pending.add(timer);
    return timer;
  }

  cancel(timer: Timer | undefined): void {
    this.pending.delete(timer);
    this.#thread.cancel(timer);
  }
}

export class ClientProcess {
  readonly name: string;
  readonly world: EntriesWorld;
  readonly random: Prng;
  readonly loop: SimThread;
  isStopping = false;
  readonly #incarnation: number;
  readonly #timers: ClerkTimers;
  readonly #runtime: ClerkRuntime;
  readonly #factory: ClerkFactory;
  /** The first is shared. The others belong to clerks with their own endpoint. */
  readonly #connections: StoreConnection[] = [];
  readonly #listeners: ((text: string) => void)[] = [];
  readonly #clerks: CheckedClerk[];
  #valueCount = 0;

  constructor(name: string, incarnation: number, world: EntriesWorld) {
    this.name = name;
    this.world = world;
    this.random = world.sim.stream(`client.${name}.${incarnation}`);
    this.loop = new SimThread(world.sim, { random: this.random, roundMicros: 100 });
    this.#incarnation = incarnation;
    this.#timers = new ClerkTimers(this.loop);
    this.#runtime = {
      Promise: promiseClassOf(this.loop),
      loop: this.#timers,
      elapsedMs: () => this.loop.elapsedMs() + SUSPENDED_MS,
      suspendedMs: () => SUSPENDED_MS,
      onResume: () => () => {},
      randomUUID: () => this.uniqueName(),
    };
    this.#factory = new ClerkFactory(this.#store(), this.#runtime, world.bug?.hub);
    this.#clerks = [0, 1].map((slot) => this.#newClerk(slot));
  }

  /** One of the open clerks. There is always one, until the process is stopping. */
  pickClerk(): CheckedClerk {
    return this.random.pick(this.#clerks.filter(({ isClosed }) => !isClosed));
  }

  /** Closes a clerk, whose calls may be pending. The other clerk must be unaffected. */
  *replaceClerk(): Coroutine {
    const slot = this.random.below(this.#clerks.length);
    yield* (this.#clerks[slot] as CheckedClerk).close();
    if (!this.isStopping) this.#clerks[slot] = this.#newClerk(slot);
  }

  /** Closes the clerks. A timer that remains would keep a real process from exiting. */
  *shutDown(): Coroutine {
    this.isStopping = true;
    for (const clerk of this.#clerks) yield* clerk.close();
    yield (resume) => this.loop.soon(resume);
    this.world.sim.sometimes('entries: a client shut down');
    const { size } = this.#timers.pending;
    if (size > 0) this.world.timeline.fail('L12', `the closed clerks of ${this.name} have timers`);
  }

  crash(): void {
    this.loop.die();
    for (const connection of this.#connections) connection.abandon();
  }

  uniqueName(): string {
    return `${this.name}.${this.#incarnation}.${++this.#valueCount}`;
  }

  /** Returns a byte string. */
  uniqueValue(): string {
    const length = this.random.below(this.random.pick([1, 1, 20, 100]));
    return this.random.pick(VALUE_STARTS) + this.uniqueName().padEnd(length, '-');
  }

  /** A byte string as the argument of a write, which takes text or bytes. */
  argumentOf(value: string): Value {
    return value.includes(BINARY) || this.random.bernoulli(1, 3) ? bytesOf(value) : fromUtf8(value);
  }

  /** At least one of the keys, in random order. */
  someOf(keys: readonly string[]): string[] {
    return this.random.shuffle(keys).slice(0, this.random.uniform(1, keys.length));
  }

  sleep(meanMicros: number): Coroutine {
    return waitFor((resume) =>
      this.loop.after(this.random.exponential(meanMicros) / MILLI, resume),
    );
  }

  #newClerk(slot: number): CheckedClerk {
    const { plan } = this.world;
    const timeoutMs = this.random.pick([
      plan.timeoutMs,
      plan.timeoutMs,
      SHORT_TIMEOUT_MS,
      undefined,
    ]);
    const reads = this.random.pick(['index', 'index', 'log'] as const);
    const ownEndpoint = slot === 1 && this.random.bernoulli(1, 2);
    const clerk = this.#factory.clerk({ ...(timeoutMs && { timeoutMs }), reads, ownEndpoint });
    return new CheckedClerk(this, clerk, timeoutMs ?? Infinity);
  }

  #store(): ClerkStore {
    const { plan } = this.world;
    return {
      shards: plan.store.shards,
      isCluster: plan.isCluster,
      assertCapacity: () => {},
      listen: (_, listener) => {
        this.#listeners.push(listener);
        return this.name;
      },
      client: () => {
        const name = this.#connections.length === 0 ? this.name : `${this.name}-own`;
        const connection = new StoreConnection(this, name, this.#runtime.Promise, (payload) => {
          for (const listener of this.#listeners) listener(stringOf(payload));
        });
        this.#connections.push(connection);
        return connection;
      },
    };
  }
}
