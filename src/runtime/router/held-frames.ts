/**
 * Delayed frames, held by the receiver until they are due. The order of an ordered link is enforced
 * here as well as at the sender. A delay is relative to the moment of sending, but frames sent at
 * different moments can arrive in one buffer, so delays alone would let a later frame overtake an
 * earlier one.
 */

import { BinaryHeap } from '../../../actors/binary-heap.js';
import type { Micros } from '../../../actors/ports.js';
import { SLOTS_MAX, slotOf } from './address-id.js';
import type { FrameHeader } from './frame.js';

export interface Frame {
  readonly header: FrameHeader;
  readonly payload: Uint8Array;
}

interface HeldFrame extends Frame {
  readonly deadline: Micros;
  readonly sequence: number;
}

/** Beyond this many held frames, new ones are dropped, as by a switch with full buffers. */
export const HELD_FRAMES_MAX = 262_144;

/** `now`: deliver the frame. `held`: `takeDue` returns it when it is due. `full`: it is dropped. */
export type Admission = 'now' | 'held' | 'full';

export class HeldFrames {
  /** The time at which the next frame is due. Infinity if no frame is held. */
  dueAt: Micros = Number.POSITIVE_INFINITY;
  readonly #heap = new BinaryHeap<HeldFrame>(isBefore);
  /** The last ordered frame of each link, keyed by slots. Cleared when no frames are held. */
  readonly #lastInOrder = new Map<number, HeldFrame>();
  readonly #limit: number;
  #sequence = 0;

  constructor(limit = HELD_FRAMES_MAX) {
    this.#limit = limit;
  }

  /** Accepts a frame that arrives at `now`. The caller must first take all frames due by then. */
  admit(header: FrameHeader, payload: Uint8Array, now: Micros): Admission {
    const { from, to, delayMicros, inOrder } = header;
    if (this.dueAt === Number.POSITIVE_INFINITY) {
      if (delayMicros === 0) return 'now';
      this.#lastInOrder.clear();
    }
    const link = slotOf(from) * SLOTS_MAX + slotOf(to);
    const last = inOrder ? this.#lastInOrder.get(link) : undefined;
    const isBehind = last !== undefined && last.header.from === from && last.header.to === to;
    const deadline = Math.max(now + delayMicros, isBehind ? last.deadline : now);
    if (deadline <= now) return 'now';
    if (this.#heap.size >= this.#limit) return 'full';
    const held = { header, payload, deadline, sequence: this.#sequence++ };
    if (inOrder) this.#lastInOrder.set(link, held);
    this.#heap.push(held);
    this.dueAt = Math.min(this.dueAt, deadline);
    return 'held';
  }

  get isEmpty(): boolean {
    return this.dueAt === Number.POSITIVE_INFINITY;
  }

  /** The time at which the next frame is due, if any. */
  nextDeadline(): Micros | undefined {
    return this.dueAt === Number.POSITIVE_INFINITY ? undefined : this.dueAt;
  }

  /** Removes and returns the next frame that is due at `now`, if any. */
  takeDue(now: Micros): Frame | undefined {
    if (this.dueAt > now) return undefined;
    const frame = this.#heap.pop();
    this.dueAt = this.#heap.peek()?.deadline ?? Number.POSITIVE_INFINITY;
    return frame;
  }
}

function isBefore(a: HeldFrame, b: HeldFrame): boolean {
  return a.deadline < b.deadline || (a.deadline === b.deadline && a.sequence < b.sequence);
}
