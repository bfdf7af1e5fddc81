/**
 * A simulated thread for code that is not an actor, such as a client or the Redis front end: its
 * event loop, clocks, randomness and network endpoint. After a crash, no pending callback runs.
 */
import type { Envelope, Input, Micros, Outgoing } from '../../../actors/ports.js';
import type { Prng } from '../../runtime/random/prng.js';
import type { RequestNumbers } from '../../runtime/router/request-numbers.js';
import { ConclaveError, messageOf } from '../../runtime/support/errors.js';
import type { EventLoop, Timer } from '../../runtime/support/event-loop.js';
import type { CallingEndpoint } from '../../store/clients/rsm-endpoint.js';
import type { ScheduledEvent } from '../sim/kernel.js';
import type { Endpoint, Simulation } from '../sim/simulation.js';
import { EPOCH_MICROS } from './kv/options.js';

const MILLI = 1000;

class SimTimer {
  event: ScheduledEvent | undefined;
}

export interface ThreadOptions {
  readonly random: Prng;
  /** The maximum delay of a `soon` callback. */
  readonly roundMicros: Micros;
}

export class SimThread implements EventLoop {
  readonly #sim: Simulation;
  readonly #options: ThreadOptions;
  #isOver = false;
  #gathered: (() => void)[] = [];
  #soon: (() => void)[] = [];

  constructor(sim: Simulation, options: ThreadOptions) {
    this.#sim = sim;
    this.#options = options;
  }

  /** Runs `work`, and then the callbacks that it has passed to `gather`. */
  turn(work: () => void): void {
    if (this.#isOver) return;
    try {
      work();
      while (this.#gathered.length > 0) {
        const runs = this.#gathered;
        this.#gathered = [];
        for (const run of runs) run();
      }
    } catch (error) {
      // An uncaught exception would end a real thread.
      this.#isOver = true;
      this.#sim.violate('port.S28', `the server threw '${messageOf(error)}'`);
    }
  }

  die(): void {
    this.#isOver = true;
  }

  get isOver(): boolean {
    return this.#isOver;
  }

  // ---- as an event loop

  unixMs(): number {
    return Math.floor((EPOCH_MICROS + this.#sim.now) / MILLI);
  }

  elapsedMs(): number {
    return this.#sim.now / MILLI;
  }

  random(): number {
    return this.#options.random.uint32();
  }

  after(delayMs: number, run: () => void): Timer {
    const timer = new SimTimer();
    this.#set(timer, delayMs, run);
    return timer;
  }

  every(periodMs: number, run: () => void): Timer {
    const timer = new SimTimer();
    const again = (): void => {
      this.#set(timer, periodMs, again);
      run();
    };
    this.#set(timer, periodMs, again);
    return timer;
  }

  cancel(timer: Timer | undefined): void {
    const { event } = (timer ?? {}) as Partial<SimTimer>;
    if (event !== undefined) event.run = undefined;
  }

  /** Callbacks run in order. Those that they schedule run in the next round. */
  soon(run: () => void): void {
    this.#soon.push(run);
    if (this.#soon.length > 1) return;
    this.#sim.after(this.#options.random.below(this.#options.roundMicros), () => {
      const runs = this.#soon;
      this.#soon = [];
      for (const it of runs) this.turn(it);
    });
  }

  gather(run: () => void): void {
    this.#gathered.push(run);
  }

  #set(timer: SimTimer, delayMs: number, run: () => void): void {
    const delayMicros = Math.max(1, Math.ceil(delayMs * MILLI));
    // A frozen thread postpones the turn, and may cancel the timer before it.
    const event = this.#sim.kernel.after(delayMicros, () => this.turn(() => event.run && run()));
    timer.event = event;
  }
}

type Waiter = Parameters<CallingEndpoint['call']>[1];

const TIMEOUT_MS = 5_000;

/** The simulated equivalent of `src/runtime/host/endpoint.ts`. */
export class SimEndpoint implements CallingEndpoint {
  /** Returns the reply to a request from an actor. */
  onRequest: (() => Pick<Outgoing, 'kind' | 'payload'>) | undefined;
  /** Receives a leader's notifications for watchers and for the waiters of locks. */
  onNotification: ((payload: Uint8Array) => void) | undefined;
  /** Receives the disk reports of other servers. */
  onShortageReport: ((report: Envelope) => void) | undefined;
  readonly #endpoint: Endpoint;
  readonly #waiters = new Map<number, { readonly to: string; readonly waiter: Waiter }>();
  readonly #numbers: RequestNumbers;
  #callCount = 0;

  constructor(sim: Simulation, thread: SimThread, name: string, numbers: RequestNumbers) {
    this.#numbers = numbers;
    this.#endpoint = sim.endpoint(name, (input) => thread.turn(() => this.#receive(input)));
  }

  call(...[request, waiter]: Parameters<CallingEndpoint['call']>): void {
    const { to, kind, payload, timeoutMs = TIMEOUT_MS } = request;
    const correlation = this.#numbers.toWire(++this.#callCount);
    this.#waiters.set(correlation, { to, waiter });
    const timeoutMicros = Math.round(timeoutMs * MILLI);
    this.#endpoint.send({ to, kind, payload, rpc: 'request', correlation, timeoutMicros });
  }

  send(message: Pick<Outgoing, 'to' | 'kind' | 'payload'>): void {
    this.#endpoint.send(message);
  }

  get openCount(): number {
    return this.#waiters.size;
  }

  nodeDied(node: string): void {
    for (const [correlation, { to, waiter }] of [...this.#waiters]) {
      if (to !== node) continue;
      this.#waiters.delete(correlation);
      waiter.reject(new ConclaveError('TIMEOUT', `'${node}' has died`));
    }
  }

  /** Closes the endpoint after a crash, without rejecting the pending calls. */
  abandon(): void {
    this.#endpoint.close();
  }

  close(): void {
    this.#endpoint.close();
    const waiting = [...this.#waiters.values()];
    this.#waiters.clear();
    for (const { waiter } of waiting) waiter.reject(new ConclaveError('CLOSED', 'it is closed'));
  }

  #receive(input: Input): void {
    if (input.type === 'message' && input.envelope.rpc === 'request' && this.onRequest) {
      const { from: to, correlation } = input.envelope;
      this.#endpoint.send({ ...this.onRequest(), to, rpc: 'reply', correlation });
    } else if (input.type === 'message' && input.envelope.kind === 'lockWake') {
      this.onNotification?.(input.envelope.payload);
    } else if (input.type === 'message' && input.envelope.kind === 'rsmShortage') {
      this.onShortageReport?.(input.envelope);
    } else if (input.type === 'message') this.#take(input.envelope)?.resolve(input.envelope);
    else if (input.type === 'noReply') {
      this.#take(input)?.reject(new ConclaveError('TIMEOUT', `no reply from '${input.to}'`));
    }
  }

  #take({ correlation }: Pick<Envelope, 'correlation'>): Waiter | undefined {
    const waiting = this.#waiters.get(correlation);
    this.#waiters.delete(correlation);
    return waiting?.waiter;
  }
}
