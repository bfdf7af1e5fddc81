/**
 * Decides when a client sends its batch to a group. A lone request is sent immediately. While a
 * message is in flight, the decision depends on the distance of the group (`distance.ts`).
 *
 * If the group is distant, messages are pipelined, so that a request costs one round trip. Under a
 * high load they are spread over that round trip, and the requests in between share a message.
 *
 * Otherwise the time goes to the CPU and the disk. A message costs every replica a turn, and a
 * write also costs a sync, regardless of its size. Up to two messages may then be in flight, so
 * that the group has the next one ready. If replies are slow, only one may be, because a request
 * would otherwise wait for two syncs. If replies are very slow, the client also waits briefly for
 * the callers it has just answered: they usually send another request, which can share the sync.
 */
import { limit } from '../../machines/limits.js';
import type { Address, Micros } from '../ports.js';
import { Distance } from './distance.js';
import { COMMAND_COST_BYTES } from './shard-queue.js';

const MESSAGES_MAX = 2;
/** The limits on the messages in flight to a distant group. Further requests stay queued. */
const PIPELINE_MESSAGES_MAX = limit('client.pipelineMessages', 32, [2, 6]);
const PIPELINE_BYTES_MAX = limit('client.pipelineBytes', 4 * 1024 * 1024, [1024, 4096]);
/** The shortest average interval between pipelined messages. It bounds their CPU time. */
const SPACING_MICROS_MIN: Micros = 1_000;
const SLOW_MICROS: Micros = 1_000;
/** The time to wait for answered callers, as a fraction of the last reply's latency. */
const SHARE_FOR_OTHERS = 1 / 8;
/** A measurement ends after this multiple of the last reply's latency, if a message was lost. */
const MEASUREMENT_FACTOR = 4;
const MEASUREMENT_MICROS_MAX: Micros = 1_000_000;
/** Each reply reduces the expected size of replies to this share, unless it is larger. */
const REPLY_SHARE_KEPT = 31 / 32;
/** A reply slower than any call's timeout means that the process or the machine was paused. */
const PAUSED_MICROS: Micros = 10_000_000;
/** Shorter waits are skipped, because event loop timers have a resolution of 1 ms. */
export const WAIT_MICROS_MIN: Micros = 500;

export interface SentMessage {
  readonly to: Address;
  readonly sentAt: Micros;
  /** The number of requests in it, and their total size. */
  readonly count: number;
  readonly sizeBytes: number;
}

export interface PolicyHost {
  now(): Micros;
  /** Calls `fire` after the delay. Replaces an earlier timer with the same callback. */
  setTimer(delayMicros: Micros, fire: () => void): void;
  /** Sends an empty read, and reports whether the replica has executed it. */
  sendEmptyRead(to: Address, done: (isExecuted: boolean) => void): void;
  /** Called when a wait has ended, so that a queued batch may be able to leave. */
  onReady(): void;
}

/** The batching state for either the queries or the commands that a client sends to one group. */
export class BatchPolicy {
  readonly #host: PolicyHost;
  /** The replica that replied last, and the distance of the group through that replica. */
  #leader: Address | undefined;
  #distance = new Distance();
  /** The messages in flight, their requests, and the size of those. */
  #messages = 0;
  #requests = 0;
  #bytes = 0;
  /** The size of the largest recent reply. */
  #replyBytes = 0;
  #isSlow = false;
  /** The batch size to wait for, until the answered callers have had their time. */
  #expected = 0;
  /** The interval after the last pipelined message has not passed yet. */
  #isSpacing = false;
  /** Nothing leaves until the distance has been measured. */
  #isMeasuring = false;
  /** The next message retries an unanswered one, so it is sent without delay. */
  #isOwed = false;

  constructor(host: PolicyHost) {
    this.#host = host;
  }

  get isPipelining(): boolean {
    return this.#distance.isDistant;
  }

  /** Whether a batch of `gathered` requests may be sent to this replica now. */
  mayLeave(gathered: number, to: Address): boolean {
    if (gathered === 0) return false;
    if (this.#isOwed) return true;
    if (this.#isMeasuring && to === this.#leader) return false;
    if (this.#messages === 0) return gathered >= this.#expected;
    if (this.isPipelining) return this.#hasCapacity() && !(this.#isSpacing && this.#isBusy());
    // Sending a small message after a large one would only make the following batches smaller.
    return !this.#isSlow && this.#messages < MESSAGES_MAX && gathered >= this.#requests;
  }

  sent({ count, sizeBytes }: SentMessage): void {
    this.#messages++;
    this.#requests += count;
    this.#bytes += sizeBytes;
    this.#expected = 0;
    this.#isOwed = false;
    this.#isMeasuring = false;
    this.#isSpacing = this.isPipelining && this.#isBusy();
    if (this.#isSpacing) this.#host.setTimer(this.#spacingMicros(), this.#stopWaiting);
  }

  /** Records that a message will get no reply. Its requests may be resent immediately. */
  unanswered(message: SentMessage): void {
    this.#remove(message);
    this.#isOwed = true;
    this.#isMeasuring = false;
  }

  /** Records a reply of `replyBytes`, which arrived while `gathered` requests were queued. */
  answered(message: SentMessage, replyBytes: number, gathered: number): void {
    const now = this.#host.now();
    const tookMicros = now - message.sentAt;
    this.#remove(message);
    this.#replyBytes = Math.max(replyBytes, REPLY_SHARE_KEPT * this.#replyBytes);
    this.#isSlow = tookMicros >= SLOW_MICROS;
    if (tookMicros > PAUSED_MICROS) return;
    if (message.to !== this.#leader) this.#distance = new Distance();
    this.#leader = message.to;
    this.#distance.answered(tookMicros, now);
    // The distance makes no difference to a lone caller.
    const isShared = this.#messages + gathered > 0;
    if (isShared && !this.#isMeasuring && this.#distance.needsMeasurement) {
      this.#distance.beginMeasurement();
      this.#isMeasuring = true;
      const limitMicros = Math.min(MEASUREMENT_FACTOR * tookMicros, MEASUREMENT_MICROS_MAX);
      this.#host.setTimer(limitMicros, this.#stopMeasuring);
    }
    if (this.#isMeasuring && this.#messages === 0) this.#measure(message.to);
  }

  /** Gives the callers of an answered message some time to join the `gathered` requests. */
  waitForCallers({ sentAt, count }: SentMessage, gathered: number): void {
    const tookMicros = this.#host.now() - sentAt;
    const waitMicros = Math.floor(SHARE_FOR_OTHERS * tookMicros);
    if (waitMicros < WAIT_MICROS_MIN || tookMicros > PAUSED_MICROS || this.isPipelining) return;
    this.#expected = gathered + count;
    this.#host.setTimer(waitMicros, this.#stopWaiting);
  }

  #remove({ count, sizeBytes }: SentMessage): void {
    this.#messages--;
    this.#requests -= count;
    this.#bytes -= sizeBytes;
    this.#expected = 0;
  }

  /** The expected replies count too. */
  #hasCapacity(): boolean {
    const requestBytes = this.#bytes + COMMAND_COST_BYTES * this.#requests;
    const bytes = requestBytes + this.#messages * this.#replyBytes;
    return this.#messages < PIPELINE_MESSAGES_MAX() && bytes < PIPELINE_BYTES_MAX();
  }

  /**
   * Half of the pipeline is available at once, and the other half at this interval. A burst would
   * otherwise fill the pipeline, and the requests after it would wait for a whole round trip.
   */
  #spacingMicros(): Micros {
    const micros = (2 * this.#distance.networkMicros) / PIPELINE_MESSAGES_MAX();
    return Math.max(SPACING_MICROS_MIN, Math.ceil(micros));
  }

  /** Whether the messages in flight would fill a round trip at that interval. */
  #isBusy(): boolean {
    return this.#messages * this.#spacingMicros() >= this.#distance.networkMicros;
  }

  #measure(leader: Address): void {
    const sentAt = this.#host.now();
    const distance = this.#distance;
    this.#host.sendEmptyRead(leader, (isExecuted) => {
      if (isExecuted) distance.measured(this.#host.now() - sentAt);
      if (isExecuted && this.#isMeasuring && distance.needsAnotherRead) this.#measure(leader);
      else this.#stopMeasuring();
    });
  }

  readonly #stopMeasuring = (): void => {
    this.#isMeasuring = false;
    this.#host.onReady();
  };

  readonly #stopWaiting = (): void => {
    this.#expected = 0;
    this.#isSpacing = false;
    this.#host.onReady();
  };
}
