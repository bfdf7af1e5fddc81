/**
 * A simulated CPU for one actor, used by benchmarks in virtual time. While the CPU is busy, new
 * inputs wait. Most runs configure no costs, and then work takes no time.
 */
import type { Micros } from '../../../actors/ports.js';
import { payloadBytes } from '../../runtime/router/payload.js';
import type { Kernel } from './kernel.js';

/** CPU costs, which may be fractional. A turn's messages are sent at the start of the turn. */
export interface WorkCosts {
  /** The cost of one wake-up by messages, a timer or a completed sync. */
  readonly turnMicros: Micros;
  /** The cost of sending or receiving one message. */
  readonly messageMicros: Micros;
  /** The cost of each KiB that is sent, received or written. */
  readonly kibibyteMicros: Micros;
}

export class Processor {
  readonly #kernel: Kernel;
  readonly #costs: WorkCosts | undefined;
  readonly #free: () => void;
  /** CPU time that has been charged but has not yet elapsed in virtual time. */
  #owedMicros = 0;
  isBusy = false;

  /** `free` is called whenever the CPU becomes idle. */
  constructor(kernel: Kernel, costs: WorkCosts | undefined, free: () => void) {
    this.#kernel = kernel;
    this.#costs = costs;
    this.#free = free;
  }

  message(payload: Uint8Array | readonly Uint8Array[]): void {
    if (this.#costs === undefined) return;
    this.#owedMicros += this.#costs.messageMicros;
    this.bytes(payload);
  }

  bytes(bytes: Uint8Array | readonly Uint8Array[]): void {
    if (this.#costs === undefined) return;
    this.#owedMicros += (payloadBytes(bytes) / 1024) * this.#costs.kibibyteMicros;
  }

  /** Charges a finished turn, and keeps the CPU busy for the accumulated cost. */
  turnTaken(): void {
    if (this.#costs === undefined) return;
    this.#owedMicros += this.#costs.turnMicros;
    const micros = Math.floor(this.#owedMicros);
    this.#owedMicros -= micros;
    this.isBusy = true;
    this.#kernel.after(micros, () => {
      this.isBusy = false;
      this.#free();
    });
  }
}
