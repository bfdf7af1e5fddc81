/** The simulated process of a remote client or of a relay. */
import type { Micros } from '../../../../actors/ports.js';
import type { Prng } from '../../../runtime/random/prng.js';
import type { Timer } from '../../../runtime/support/event-loop.js';
import type { RemotePorts } from '../../../store/remote/remote-ports.js';
import type { Simulation } from '../../sim/simulation.js';
import { SimThread } from '../sim-thread.js';

/** Until these times, the bytes to and from a machine or a socket stall without an error. */
export interface Silence {
  deafUntil: Micros;
  muteUntil: Micros;
}

export const FAST_LINK = { latencyMicros: 0, packetBytes: Infinity };

export class RemoteProcess extends SimThread {
  readonly name: string;
  readonly silence: Silence;
  readonly ports: RemotePorts;
  /** The pending timers, which would keep a real process alive. */
  readonly timeouts = new Set<Timer | undefined>();
  readonly intervals = new Set<Timer | undefined>();
  /** Set while the process has a reason of its own to close its connections. */
  mayDisconnect = false;
  /** The machine's link adds this latency to each packet, and limits the packet's size. */
  link = FAST_LINK;
  /** A busy process handles the bytes that arrive within this time as one turn. */
  busyMicros = 0;
  /** While the process is frozen: the timers that have become due. */
  #overdue: Map<Timer | undefined, () => void> | undefined;
  readonly #sim: Simulation;
  #isInTurn = false;

  constructor(sim: Simulation, name: string, random: Prng, silence: Silence) {
    super(sim, { random, roundMicros: 100 });
    this.#sim = sim;
    this.name = name;
    this.silence = silence;
    this.ports = {
      loop: this,
      newSecret: () => `${name}-${random.uint32()}`,
      hashSecret: (secret) => secret,
      randomSessionId: () => random.uint32() * 2 ** 20 + random.below(2 ** 20),
      warn: (_, message) => sim.violate('remote.S51', `${name} warned without cause: ${message}`),
    };
  }

  override turn(work: () => void): void {
    this.#isInTurn = true;
    super.turn(work);
    this.#isInTurn = false;
  }

  override gather(run: () => void): void {
    if (this.busyMicros > 0) this.later(this.busyMicros, run);
    // Tests also call clients from promise callbacks, which run between two turns.
    else if (this.#isInTurn) super.gather(run);
    else this.soon(run);
  }

  override after(delayMs: number, run: () => void): Timer {
    const fire = (): void => {
      this.timeouts.delete(timer);
      run();
    };
    const timer: Timer = super.after(delayMs, () => this.#fire(timer, fire));
    this.timeouts.add(timer);
    return timer;
  }

  override every(periodMs: number, run: () => void): Timer {
    const timer: Timer = super.every(periodMs, () => this.#fire(timer, run));
    this.intervals.add(timer);
    return timer;
  }

  override cancel(timer: Timer | undefined): void {
    this.timeouts.delete(timer);
    this.intervals.delete(timer);
    this.#overdue?.delete(timer);
    super.cancel(timer);
  }

  /** Stops the timers and the sockets. As in Node.js, the timers resume first. */
  freeze(micros: Micros): void {
    const overdue = new Map<Timer | undefined, () => void>();
    const until = this.#sim.now + micros + 1;
    this.#overdue = overdue;
    Object.assign(this.silence, { deafUntil: until, muteUntil: until });
    this.#sim.after(micros, () => {
      for (const run of overdue.values()) this.turn(run);
      this.#overdue = undefined;
    });
  }

  #fire(timer: Timer, run: () => void): void {
    if (this.#overdue === undefined) run();
    else this.#overdue.set(timer, run);
  }

  /** Schedules a turn for the scenario. It does not count as a timer of the process. */
  later(delayMicros: Micros, run: () => void): void {
    this.#sim.after(delayMicros, () => this.turn(run));
  }
}
