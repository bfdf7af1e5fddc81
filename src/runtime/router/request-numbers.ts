/**
 * Keeps a late reply to a dead incarnation from answering a request of the next one. Actors and
 * endpoints number their requests from 1 after every restart, and incarnations count from 1 in
 * every process. The host therefore adds an offset to the correlation number of each request, and
 * subtracts it from that of each reply. The receiver only echoes the number, so it may run any
 * release.
 *
 * A negative number belongs to a remote caller whose request an endpoint relays. It gets no offset.
 */
import type { Envelope, Outgoing } from '../../../actors/ports.js';

/** Correlation numbers have 53 bits, and the offset wraps around. */
const RANGE = 2 ** 53;
/** `RANGE` divided by the golden ratio. Its multiples are spread evenly over the range. */
const INCARNATION_STRIDE = 5_566_755_282_872_655n;

/**
 * Makes a process's offset from random 32-bit integers. It is random instead of stored, because a
 * restored or copied disk would repeat a stored one. A late reply then matches a given request with
 * a probability of 2^-53.
 */
export function processOffset(random: () => number): number {
  return (random() >>> 11) * 2 ** 32 + random();
}

/**
 * The correlation numbers of one incarnation of an actor or endpoint.
 *
 * @internal
 */
export class RequestNumbers {
  readonly #offset: number;

  /** `ofProcess` is a `processOffset`, or 0 if no message can outlive the process. */
  constructor(ofProcess: number, incarnation: number) {
    const sum = BigInt(ofProcess) + BigInt(incarnation - 1) * INCARNATION_STRIDE;
    this.#offset = Number(sum % BigInt(RANGE));
  }

  toWire(correlation: number): number {
    if (correlation < 0) return correlation;
    // The sum itself could exceed the range in which numbers are exact.
    const wrapped = correlation - (RANGE - this.#offset);
    return wrapped < 0 ? wrapped + RANGE : wrapped;
  }

  fromWire(correlation: number): number {
    if (correlation < 0) return correlation;
    const own = correlation - this.#offset;
    return own < 0 ? own + RANGE : own;
  }

  /** The message as the network carries it. */
  outgoing(message: Outgoing): Outgoing {
    if (this.#offset === 0 || message.rpc !== 'request') return message;
    return { ...message, correlation: this.toWire(message.correlation ?? 0) };
  }

  /** The message as its receiver gets it. */
  incoming(envelope: Envelope): Envelope {
    if (this.#offset === 0 || envelope.rpc !== 'reply') return envelope;
    return { ...envelope, correlation: this.fromWire(envelope.correlation) };
  }
}
