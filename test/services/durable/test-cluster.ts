/** Real hosts and a real shard in one thread, with real jobs and a clock that the test advances. */

import { setImmediate } from 'node:timers/promises';
import type { AnyStateMachine } from 'xstate';
import { keyOf } from '../../../actors/durable/protocol.js';
import type { ConclaveError } from '../../../src/runtime/support/errors.js';
import type { EventLoop } from '../../../src/runtime/support/event-loop.js';
import type { InstanceCounts } from '../../../src/services/durable/api/counts.js';
import { DurableRef } from '../../../src/services/durable/api/durable-ref.js';
import { countsOf } from '../../../src/services/durable/api/queries.js';
import { DURABLE_CONTENT } from '../../../src/services/durable/durable-content.js';
import { type Backend, call } from '../../../src/services/durable/host/calls.js';
import { Host } from '../../../src/services/durable/host/host.js';
import { Sweeper } from '../../../src/services/durable/host/sweeper.js';
import { type MachineOptions, settingsOf } from '../../../src/services/durable/options.js';
import type { HostPorts } from '../../../src/services/durable/ports.js';
import { SimStore, type SimStoreOptions } from '../../../src/tools/durable-sim/sim-store.js';
import { withLimitValues } from '../../limit-values.js';

interface Timer {
  readonly owner: object;
  readonly run: () => void;
  readonly periodMs?: number;
  atMs: number;
}

const LOST = { ok: false, error: 'expired', isUnknown: true } as const;

export interface TestProcess {
  readonly backend: Backend;
  get(id: string, machine?: string): DurableRef;
  create(id: string, input?: unknown, machine?: string): Promise<DurableRef>;
  count(isIndexStale?: boolean): Promise<InstanceCounts>;
  /** Stops the host without any cleanup, like `kill -9`. */
  kill(): void;
  /** Holds the process's requests to one shard, or to all, back until `reconnect`. */
  disconnect(shard?: number): void;
  reconnect(): void;
  close(): Promise<void>;
}

export class TestCluster {
  readonly errors: ConclaveError[] = [];
  readonly requests = { once: 0, read: 0 };
  /** The next request with this code executes, but fails as if its session had expired. */
  loseReplyOf: number | undefined;
  onLostReply = (): void => {};
  onCommit: SimStoreOptions['committed'] = () => {};
  /** Hosts then fetch their notices only with their heartbeats. */
  dropsHints = false;
  /** Whether new processes upgrade instances in the background. */
  sweeps = false;
  isFull = false;
  /** This shard answers no request. */
  unavailableShard: number | undefined;
  /** The time that passes between the execution of a request and its reply. */
  replyDelayMs = 0;
  /** Other values for the size limits that shards and batches read, by name. */
  limits: Readonly<Record<string, number>> = {};
  /** The hosts' random numbers count up from this one. */
  lastRandom = 0;
  readonly store: SimStore;
  readonly #hosts = new Map<string, Host>();
  readonly #timers = new Set<Timer>();
  #nowMs = 1;

  constructor(shards = 1, clusterVersion?: number) {
    this.store = new SimStore({
      shards,
      clusterVersion,
      nowMicros: () => 1000 * this.#nowMs,
      notify: (name, shard) => {
        if (!this.dropsHints) queueMicrotask(() => this.#hosts.get(name)?.notified(shard));
      },
      committed: (commit) => this.onCommit(commit),
    });
  }

  get nowMs(): number {
    return this.#nowMs;
  }

  /** Starts a process. Its machine is named `m`, unless the options name other machines. */
  start(
    machine: AnyStateMachine,
    options: Partial<MachineOptions> = {},
    address = 'test',
    ports: Partial<HostPorts> = {},
  ): TestProcess {
    const settings = settingsOf({ machines: { m: machine }, ...options });
    const incarnation = { isOver: false };
    let held: (() => void)[] | undefined;
    let heldShard: number | undefined;
    const host: Host = new Host(
      {
        loop: this.#loop(incarnation),
        address,
        shards: this.store.shards,
        request: (shard, kind, bytes, done) => {
          if (incarnation.isOver || shard === this.unavailableShard) return;
          const isHeld = shard === (heldShard ?? shard);
          if (isHeld && held?.push(() => host.ports.request(shard, kind, bytes, done))) return;
          // Any host may be a remote client, whose requests a server validates.
          DURABLE_CONTENT.check(bytes, { address, shard, shards: this.store.shards });
          this.requests[kind]++;
          const result = withLimitValues(this.limits, () => this.store.execute(shard, kind, bytes));
          this.stall(this.replyDelayMs);
          const isLost = bytes[0] === this.loseReplyOf;
          if (isLost) {
            this.loseReplyOf = undefined;
            this.onLostReply();
          }
          this.#soon(() => {
            if (!incarnation.isOver) done(isLost ? LOST : { ok: true, result, isRepeated: false });
          });
        },
        assertCapacity: () => {
          if (this.isFull) throw new Error('the store is full');
        },
        startJob: (job, checkLease) => job.start(checkLease),
        onError: (error) => this.errors.push(error),
        ...ports,
      },
      settings,
    );
    this.#hosts.set(host.name, host);
    const backend = { host, timeoutMs: undefined, assertCapacity: () => {} };
    if (this.sweeps) new Sweeper(backend, settings);
    const get = (id: string, name = 'm') => new DurableRef(backend, keyOf(name, id));
    return {
      backend,
      get,
      count: (isIndexStale = false) =>
        countsOf({ backend, machine: 'm', options: {}, isIndexStale }),
      create: async (id, input, name = 'm') => {
        await call(backend, keyOf(name, id), undefined, () => ({ type: 'create', input }));
        return get(id, name);
      },
      disconnect: (shard) => {
        heldShard = shard;
        held ??= [];
      },
      reconnect: () => {
        const requests = held ?? [];
        held = undefined;
        for (const send of requests) send();
      },
      kill: () => {
        incarnation.isOver = true;
        for (const timer of this.#timers)
          if (timer.owner === incarnation) this.#timers.delete(timer);
      },
      close: () => new Promise((resolve) => host.close(resolve)),
    };
  }

  /** Runs everything that happens within this time. */
  async advance(ms = 0): Promise<void> {
    const endMs = this.#nowMs + ms;
    for (;;) {
      await setImmediate();
      const [timer] = [...this.#timers].sort((a, b) => a.atMs - b.atMs);
      if (timer === undefined || timer.atMs > endMs) break;
      this.#nowMs = Math.max(this.#nowMs, timer.atMs);
      if (timer.periodMs === undefined) this.#timers.delete(timer);
      else timer.atMs += timer.periodMs;
      timer.run();
    }
    this.#nowMs = endMs;
  }

  /** Lets time pass without running the processes' timers, like a blocked event loop. */
  stall(ms: number): void {
    this.#nowMs += ms;
  }

  readonly #soon = (run: () => void): void => {
    queueMicrotask(() => withLimitValues(this.limits, run));
  };

  #loop(owner: object): EventLoop {
    const add = (timer: Timer): Timer => {
      this.#timers.add(timer);
      return timer;
    };
    return {
      unixMs: () => this.#nowMs,
      elapsedMs: () => this.#nowMs,
      random: () => ++this.lastRandom,
      after: (delayMs, run) => add({ owner, run, atMs: this.#nowMs + delayMs }),
      every: (periodMs, run) => add({ owner, run, periodMs, atMs: this.#nowMs + periodMs }),
      cancel: (timer) => void this.#timers.delete(timer as Timer),
      soon: this.#soon,
      gather: this.#soon,
    };
  }
}
