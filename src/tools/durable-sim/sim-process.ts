/** One incarnation of a simulated process: the real host, with simulated ports and stubbed jobs. */

import type { AnyEventObject } from 'xstate';
import type { Prng } from '../../runtime/random/prng.js';
import { hasCode, messageOf } from '../../runtime/support/errors.js';
import type { EventLoop } from '../../runtime/support/event-loop.js';
import type { Job, RunningJob } from '../../services/durable/definition.js';
import { Host } from '../../services/durable/host/host.js';
import type { HostPorts, HostSettings } from '../../services/durable/ports.js';
import { show } from '../replicated-sim/values.js';
import type { Simulation } from '../sim/simulation.js';
import { inSandbox } from '../sim/user-steps.js';
import type { SimStore } from './sim-store.js';
import type { VirtualClock } from './virtual-clock.js';
import type { Stub } from './workflow.js';

const LATENCY_MICROS = 2_000;
/** One message in `SLOW_ONE_IN` has a longer mean latency, so messages overtake each other. */
const SLOW_ONE_IN = 20;
const SLOW_MICROS = 100_000;
/** The mean time that the stub of a promise takes. */
const PROMISE_MS = 500;

export interface ProcessWorld {
  readonly sim: Simulation;
  readonly random: Prng;
  readonly clock: VirtualClock;
  readonly store: SimStore;
  readonly settings: HostSettings;
  /** By address, the settings of the processes that run another deploy than `settings`. */
  readonly deployedSettings: ReadonlyMap<string, HostSettings>;
  readonly stubs: Readonly<Record<string, Stub>>;
  /** Whether the store is between two leaders. */
  readonly isStoreDown: boolean;
  /** Lets a test inject a bug. */
  wrapPorts(ports: HostPorts): HostPorts;
  /** Whether another process is running the job. */
  isRunning(idempotencyKey: string): boolean;
  fail(invariant: string, detail: string): void;
}

export class SimProcess {
  readonly address: string;
  readonly host: Host;
  /** The idempotency keys of the jobs that the host has started and not stopped. */
  readonly jobs = new Set<string>();
  /** Called when the process dies. */
  readonly deathListeners = new Set<() => void>();
  isAlive = true;
  isCutOff = false;
  isClosing = false;
  requestsInFlight = 0;
  readonly #world: ProcessWorld;
  /** The messages that wait for a partition or a failover to end. The real client retries them. */
  readonly #held: (() => void)[] = [];

  constructor(world: ProcessWorld, address: string) {
    this.address = address;
    this.#world = world;
    const ports: HostPorts = {
      loop: this.#loop(),
      address,
      shards: world.store.shards,
      request: (shard, kind, bytes, done) => {
        this.requestsInFlight++;
        this.#transmit(() => {
          const result = world.store.execute(shard, kind, bytes);
          this.#transmit(() => {
            this.requestsInFlight--;
            if (this.isAlive) done({ ok: true, result, isRepeated: false });
          });
        });
      },
      startJob: (job) => this.#startJob(job),
      onError: ({ code, message, cause }) => {
        // The instance of a stored call may be missing, or that call may not have been storable.
        if (code === 'NOT_FOUND') world.sim.sometimes('durable.lostCalls');
        else if (hasCode(cause, 'INTERRUPTED')) world.sim.sometimes('durable.undoneCalls');
        // A partition may cost a process its lock, and with it the event of a callback.
        else if (code === 'TIMEOUT') world.sim.sometimes('durable.lostLocks');
        else if (code === 'INCOMPATIBLE' && world.deployedSettings.size > 0) {
          world.sim.sometimes('durable.deployReports');
        }
        // A step that throws reports its own error before it suspends the instance.
        else if (code !== 'SUSPENDED') world.fail('durable.error', message);
      },
    };
    const settings = world.deployedSettings.get(address) ?? world.settings;
    this.host = new Host(world.wrapPorts(ports), settings);
  }

  /** The requests that the process has sent may still execute. */
  kill(): void {
    this.isAlive = false;
    this.jobs.clear();
    for (const listener of this.deathListeners) listener();
  }

  /** Resends the held messages, after a partition or a failover. */
  retry(): void {
    for (const deliver of this.#held.splice(0)) this.#transmit(deliver);
  }

  /** Delivers a leader's hint, unless the network loses it. */
  notify(shard: number): void {
    const { sim, random } = this.#world;
    if (this.isCutOff) return;
    if (random.bernoulli(1, 10) && sim.allowsFault('loss', this.address, 'misses a notification'))
      return;
    this.#after(LATENCY_MICROS, () => this.host.notified(shard));
  }

  #transmit(deliver: () => void): void {
    const { sim, clock, random } = this.#world;
    const isSlow =
      random.bernoulli(1, SLOW_ONE_IN) &&
      sim.allowsFault('delay', this.address, 'has a message delayed');
    const meanMicros = isSlow ? SLOW_MICROS : LATENCY_MICROS;
    clock.after(Math.ceil(random.exponential(meanMicros)), () => {
      if (this.isCutOff || this.#world.isStoreDown) this.#held.push(deliver);
      else deliver();
    });
  }

  #after(delayMicros: number, run: () => void): void {
    this.#world.clock.after(Math.ceil(delayMicros), () => this.isAlive && run());
  }

  #loop(): EventLoop {
    const { sim, clock, random } = this.#world;
    const cancelled = new WeakSet<object>();
    const start = (delayMs: number, run: () => void, repeats: boolean, timer = {}): object => {
      this.#after(1000 * delayMs, () => {
        if (cancelled.has(timer)) return;
        if (repeats) start(delayMs, run, true, timer);
        run();
      });
      return timer;
    };
    return {
      unixMs: () => clock.nowMicros / 1000,
      // This clock leaves out the skipped time, during which the host's heartbeats kept its leases.
      elapsedMs: () => sim.now / 1000,
      random: () => random.uint32(),
      after: (delayMs, run) => start(delayMs, run, false),
      every: (periodMs, run) => start(periodMs, run, true),
      cancel: (timer) => void cancelled.add(timer ?? {}),
      soon: (run) => this.#after(0, run),
      gather: (run) => this.#after(0, run),
    };
  }

  #startJob(job: Job): RunningJob {
    const world = this.#world;
    const { idempotencyKey, isPromise } = job;
    if (!isPromise && world.isRunning(idempotencyKey)) {
      world.fail('durable.oneCallback', `two processes run the callback ${idempotencyKey}`);
    }
    world.sim.sometimes('durable.jobsStarted');
    this.jobs.add(idempotencyKey);
    const cancels: (() => void)[] = [];
    const stop = (): void => {
      this.jobs.delete(idempotencyKey);
      this.deathListeners.delete(stop);
      for (const cancel of cancels) cancel();
    };
    this.deathListeners.add(stop);
    this.#runStub(job, (delayMs, run) => cancels.push(world.clock.alarm(delayMs, run)));
    return { send: () => {}, stop };
  }

  #runStub(job: Job, later: (delayMs: number, run: () => void) => void): void {
    const world = this.#world;
    const { idempotencyKey, input, isPromise, src, id } = job;
    const [key, stub] = Object.entries(world.stubs).find(([it]) => it === src || it === id) ?? [];
    if (stub === undefined) {
      const name = /^xstate\.|#\d+$/.test(src) && !/^x:\d+$/.test(id) ? id : src;
      if (isPromise) world.fail('durable.stub', missingStub(name, Object.keys(world.stubs)));
      return;
    }
    world.sim.kernel.narrator?.say(
      this.address,
      `runs ${key}(${show(input)}) with the key ${idempotencyKey}`,
    );
    const delayMs = world.random.exponential(PROMISE_MS);
    try {
      const sendBack = (event: AnyEventObject, afterMs = 0): void => {
        later(afterMs, () => job.sendBack(event));
      };
      const tools = { input, idempotencyKey, random: world.clock.random, sendBack };
      const output = inSandbox(undefined, () => stub(tools));
      if (output instanceof Promise) {
        output.catch(() => {});
        const problem = `the stub '${key}' returned a promise, which cannot run in virtual time`;
        world.fail(
          'durable.stub',
          `${problem}; remove its 'async', and return the result or throw`,
        );
      } else if (isPromise) later(delayMs, () => job.resolve(output));
    } catch (error) {
      world.sim.narrate(this.address, `sees ${key} throw: ${messageOf(error)}`);
      later(delayMs, () => job.reject(error));
    }
  }
}

function missingStub(name: string, stubs: readonly string[]): string {
  const given = stubs.length === 0 ? '' : ` ('stubs' has only '${stubs.join("', '")}')`;
  const problem = `the promise '${name}' has no stub${given}, and real promises are not simulated`;
  return `${problem}; add one, such as stubs = { '${name}': () => 'result' }`;
}
