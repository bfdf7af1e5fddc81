/** The simulated process of a remote client or of a relay. */
import type { Micros } from '../../../../../actors/ports.js';
import type { Prng } from '../../../../runtime/random/prng.js';
import type { Timer } from '../../../../runtime/support/event-loop.js';
import type { RemotePorts } from '../../../../store/remote/remote-ports.js';
import type { Simulation } from '../../simulation.js';
import { SimThread } from '../sim-thread.js';

/** Until these times, the bytes to and from a machine or a socket stall without an error. */
export interface Silence {
  deafUntil: Micros;
  muteUntil: Micros;
}

export class RemoteProcess extends SimThread {
  readonly name: string;
  readonly silence: Silence;
  readonly ports: RemotePorts;
  /** The pending timers, which would keep a real process alive. */
  readonly timeouts = new Set<Timer | undefined>();
  readonly intervals = new Set<Timer | undefined>();
  /** Set while the process has a reason of its own to close its connections. */
  mayDisconnect = false;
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
    // Tests also call clients from promise callbacks, which run between two turns.
    if (this.#isInTurn) super.gather(run);
    else this.soon(run);
  }

  override after(delayMs: number, run: () => void): Timer {
    const timer = super.after(delayMs, () => {
      this.timeouts.delete(timer);
      run();
    });
    this.timeouts.add(timer);
    return timer;
  }

  override every(periodMs: number, run: () => void): Timer {
    const timer = super.every(periodMs, run);
    this.intervals.add(timer);
    return timer;
  }

  override cancel(timer: Timer | undefined): void {
    this.timeouts.delete(timer);
    this.intervals.delete(timer);
    super.cancel(timer);
  }

  /** Schedules a turn for the scenario. It does not count as a timer of the process. */
  later(delayMicros: Micros, run: () => void): void {
    this.#sim.after(delayMicros, () => this.turn(run));
  }
}
