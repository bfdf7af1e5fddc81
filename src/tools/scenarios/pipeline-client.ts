/** A client of the `pipeline` scenario. It proposes one operation at a time and retries each. */
import { decode, encode } from '../../../actors/codec/positional.js';
import type { Address, Input } from '../../../actors/ports.js';
import type { Prng } from '../../runtime/random/prng.js';
import type { Endpoint, Simulation } from '../sim/simulation.js';

const TIMEOUT_MICROS = 500_000;
const THINK_MICROS_MAX = 400_000;

export class ProposingClient {
  readonly #sim: Simulation;
  readonly #name: Address;
  readonly #leader: Address;
  readonly #random: Prng;
  readonly #endpoint: Endpoint;
  readonly #onAcknowledged: (index: number, value: string) => void;
  #doneCount = 0;
  #correlation = 0;
  #goal = Number.POSITIVE_INFINITY;

  constructor(
    sim: Simulation,
    name: Address,
    leader: Address,
    onAcknowledged: (index: number, value: string) => void,
  ) {
    this.#sim = sim;
    this.#name = name;
    this.#leader = leader;
    this.#onAcknowledged = onAcknowledged;
    this.#random = sim.stream(`client.${name}`);
    this.#endpoint = sim.endpoint(name, (input) => this.#receive(input));
  }

  /** Encodes a replica's reply for an operation that it applied at `index`. */
  static answer(index: number): Uint8Array {
    return encode([index]);
  }

  get isDone(): boolean {
    return this.#doneCount >= this.#goal;
  }

  start(): void {
    this.#propose();
  }

  /** Stops after `count` more operations are acknowledged. */
  finishAfter(count: number): void {
    this.#goal = this.#doneCount + count;
  }

  describe(): string {
    return `${this.#name} had ${this.#doneCount} of ${this.#goal} answers`;
  }

  /** A retry gets a new entry, because the log does not deduplicate operations. */
  #propose(): void {
    const text = `proposes ${this.#value()}`;
    // The liveness check needs the operations after the faults.
    if (Number.isFinite(this.#goal))
      this.#sim.kernel.choices.require('operation', this.#name, text);
    else if (!this.#sim.allowsOperation('command', this.#name, text)) {
      this.#sim.after(this.#random.uniform(1, THINK_MICROS_MAX), () => this.#propose());
      return;
    }
    this.#endpoint.send({
      to: this.#leader,
      kind: 'propose',
      rpc: 'request',
      correlation: ++this.#correlation,
      timeoutMicros: TIMEOUT_MICROS,
      payload: encode([this.#value()]),
    });
  }

  #value(): string {
    return `${this.#name}:${this.#doneCount + 1}`;
  }

  #receive(input: Input): void {
    if (input.type !== 'message') {
      this.#propose();
      return;
    }
    const [index] = decode(input.envelope.payload) as [number];
    this.#sim.narrate(this.#name, `learns that ${this.#value()} is entry ${index}`);
    this.#onAcknowledged(index, this.#value());
    this.#doneCount++;
    if (!this.isDone)
      this.#sim.after(this.#random.uniform(0, THINK_MICROS_MAX), () => this.#propose());
  }
}
