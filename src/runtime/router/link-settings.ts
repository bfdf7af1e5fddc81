/** The settings of a network link, shared by the thread host and the simulator. */
import type { Micros } from '../../../actors/ports.js';

/**
 * The latency that a link adds to each message. All times are whole microseconds.
 *
 * @example
 * const delay: Delay = { kind: 'uniform', minMicros: 1_000, maxMicros: 5_000 };
 * system.network.setLink('a', 'b', { delay });
 */
export type Delay =
  | { readonly kind: 'none' }
  | { readonly kind: 'constant'; readonly micros: Micros }
  /** Both bounds are inclusive. */
  | { readonly kind: 'uniform'; readonly minMicros: Micros; readonly maxMicros: Micros }
  /** `minMicros` plus an exponentially distributed time with that mean, capped at `maxMicros`. */
  | {
      readonly kind: 'exponential';
      readonly minMicros: Micros;
      readonly meanMicros: Micros;
      readonly maxMicros: Micros;
    };

/**
 * The behaviour of the link from one actor to another. Probabilities are in parts per million.
 *
 * @example
 * // Lose 10% of the messages from a to b, and limit the link to 1 MB/s.
 * const settings: Partial<LinkSettings> = { dropPpm: 100_000, bytesPerSecond: 1_000_000 };
 * system.network.setLink('a', 'b', settings);
 */
export interface LinkSettings {
  /** The probability that a message is lost. */
  readonly dropPpm: number;
  /** The probability that a message is delivered twice. */
  readonly duplicatePpm: number;
  /** A duplicate gets its own sample of `delay`, plus a random time of up to this much. */
  readonly duplicateSpreadMicros: Micros;
  readonly delay: Delay;
  /** The share of messages that get an extra, uniformly random delay of up to `tailMicros`. */
  readonly tailPpm: number;
  readonly tailMicros: Micros;
  /** If false, messages other than duplicates arrive in the order sent, as over TCP. */
  readonly reorder: boolean;
  /** The bandwidth. Messages queue when it is exceeded. 0 means unlimited. */
  readonly bytesPerSecond: number;
  /** Use the labs' network (`presets.ts`), which overrides all other settings but the bandwidth. */
  readonly lab: LabSettings | undefined;
}

/** The three switches of the labs' network, as in labrpc. */
export interface LabSettings {
  readonly unreliable: boolean;
  readonly longReordering: boolean;
  readonly longDelays: boolean;
}

/** A link without faults or delay. */
export const PLAIN_LINK: LinkSettings = Object.freeze({
  dropPpm: 0,
  duplicatePpm: 0,
  duplicateSpreadMicros: 0,
  delay: Object.freeze({ kind: 'none' }),
  tailPpm: 0,
  tailMicros: 0,
  reorder: false,
  bytesPerSecond: 0,
  lab: undefined,
} as const);
