/**
 * Detects an unresponsive peer. TCP alone can take 15 minutes to do that. This module counts ticks
 * instead of elapsed time. After a pause of this process, the data that arrived during the pause is
 * therefore read before any peer is declared dead.
 */

/** The interval between a gateway's ticks. */
export const TICK_MS = 350;
/**
 * A peer counts as dead after this many ticks without data. Detection takes at most one more tick,
 * which is under 2 s in total.
 */
export const SILENT_TICKS = 4;

/** `ping`: everything has been acknowledged, so the caller should send a ping to test the link. */
export type Verdict = 'ping' | 'waiting' | 'silent';

/** The dialling side, which sends data and receives acknowledgements. */
export class SenderWatch {
  #arrivedBytes = 0;
  #hasCome = false;
  #missed = 0;

  /** The number of consecutive ticks at which the peer had acknowledged nothing new. */
  get missed(): number {
    return this.#missed;
  }

  /** Records the number of bytes that the peer has acknowledged. A busy peer repeats the number. */
  arrived(bytes: number): void {
    this.#arrivedBytes = bytes;
    this.#hasCome = true;
  }

  tick(sentBytes: number): Verdict {
    const hasCome = this.#hasCome;
    this.#hasCome = false;
    this.#missed = hasCome || this.#arrivedBytes >= sentBytes ? 0 : this.#missed + 1;
    if (this.#missed >= SILENT_TICKS) return 'silent';
    return this.#arrivedBytes >= sentBytes ? 'ping' : 'waiting';
  }
}

/** The accepting side, which receives a ping on the control lane at each tick of its peer. */
export class ReceiverWatch {
  #receivedAtTick = 0;
  #missed = 0;

  /** Call once per tick. Returns true if nothing has been received for too long. */
  isSilent(receivedBytes: number): boolean {
    this.#missed = receivedBytes > this.#receivedAtTick ? 0 : this.#missed + 1;
    this.#receivedAtTick = receivedBytes;
    return this.#missed > SILENT_TICKS;
  }
}
