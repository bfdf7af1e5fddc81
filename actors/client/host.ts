/** The settings of a `Client`, and the ports that a thread, an actor or the simulator gives it. */
import type { RsmClientOptions } from '../../machines/rsm/client.js';
import type { Shard } from '../../machines/shards/configuration.js';
import type { Address, Micros } from '../ports.js';
import type { Outcome, RequestKind } from '../rsm/requests.js';

/** `nodes` are the replicas of an unsharded group, or of a sharded store's controller. */
export interface ClientSettings extends RsmClientOptions {
  /**
   * How long the replicas keep an idle session. The client opens a new session once its current one
   * has been idle for half this time.
   */
  readonly sessionTtlMicros: number;
  /** The initial timeout of a call; default 2 s. It grows when replies take longer. */
  readonly callTimeoutMicros?: number;
}

export interface ClientHost {
  now(): Micros;
  send(call: Call): void;
  /** Calls `fire` after the delay. Replaces an earlier timer with the same callback. */
  setTimer(delayMicros: Micros, fire: () => void): void;
  /** Asks the host to call `Client.flush` soon. */
  wantFlush(): void;
  /** Called just before a request's callback, for statistics. */
  readonly requestEnded?: ((kind: RequestKind, outcome: Outcome, shard: Shard) => void) | undefined;
}

/** One network request. The host calls exactly one of `answered` and `noReply`, once. */
export interface Call {
  readonly to: Address;
  readonly kind: 'rsmSubmit' | 'rsmRead';
  readonly timeoutMicros: Micros;
  /** Returns the payload. Call it at the moment of sending. */
  encode(): Uint8Array;
  answered(from: Address, payload: Uint8Array): void;
  /** Reports that the request was lost or timed out, or that its node has died. */
  noReply(): void;
}
