/**
 * Chooses the members that a partition evicts, with the second-chance algorithm. Unlike an exact
 * LRU order, that costs a call only one flag.
 */
import { Fifo } from '../../../../actors/fifo.js';
import { limit } from '../../../../machines/limits.js';
import { MachineInstance } from '../instance.js';
import type { Summary } from '../storage/rows.js';

/** A partition evicts members while it has more loaded ones, or their records are larger. */
const LOADED_MEMBERS_MAX = limit('families.loadedMembers', 4096, [0, 2]);
const LOADED_BYTES_MAX = limit('families.loadedBytes', 16 * 1024 * 1024, [1, 1024]);
/** Each load and each write lets a turn examine this many members, so that eviction keeps up. */
const EXAMINED_PER_USE = 4;

/** A loaded member. */
export class Member extends MachineInstance {
  /** The summary in its row. */
  summary: Summary | undefined;
  /** See `Summary.birth`. */
  birth = 0;
  /** See `Summary`. */
  createdMs = 0;
  updatedMs = 0;
  /** Whether a message or a read has reached it since the eviction last examined it. */
  isUsed = false;
  /** The size of its record, as the eviction has last counted it. */
  countedBytes = 0;
}

export interface EvictionParts {
  /** Returns false if the member must stay loaded. */
  evict(member: Member): boolean;
  /** See `PartitionHost.evictsEarly`. */
  readonly evictsEarly: (() => boolean) | undefined;
}

export class Eviction {
  readonly #parts: EvictionParts;
  /** The loaded members, and removed ones that have yet to reach the front. */
  readonly #queue = new Fifo<Member>();
  #bytes = 0;
  #uses = 0;

  constructor(parts: EvictionParts) {
    this.#parts = parts;
  }

  /** Eviction keeps up with calls, so most of this many members cannot be evicted. */
  get isCrowded(): boolean {
    return this.#exceeds(2);
  }

  add(member: Member): void {
    this.#queue.push(member);
    this.onWrite(member);
  }

  /** A write may have ended the work that kept a member loaded. */
  onWrite(member: Member): void {
    this.#count(member, member.record?.length ?? 0);
    this.#uses++;
  }

  /** Call this when a member is evicted or removed. */
  onDrop(member: Member): void {
    this.#count(member, 0);
    this.#uses++;
  }

  /** Call this between steps, at the end of a turn. */
  run(): void {
    const queue = this.#queue;
    const examinedMax = Math.min(queue.length, 1 + EXAMINED_PER_USE * this.#uses);
    this.#uses = 0;
    for (let left = examinedMax; left > 0; left--) {
      const isEarly = this.#parts.evictsEarly?.() === true;
      if (!isEarly && !this.#exceeds(1)) return;
      const member = queue.shift() as Member;
      const isSpared = member.isUsed && !isEarly;
      member.isUsed = false;
      if (member.stage.name === 'stopped') continue;
      if (isSpared || !this.#parts.evict(member)) queue.push(member);
    }
  }

  #exceeds(factor: number): boolean {
    const isMany = this.#queue.length > factor * LOADED_MEMBERS_MAX();
    return isMany || this.#bytes > factor * LOADED_BYTES_MAX();
  }

  #count(member: Member, bytes: number): void {
    this.#bytes += bytes - member.countedBytes;
    member.countedBytes = bytes;
  }
}
