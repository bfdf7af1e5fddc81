/**
 * A bump allocator for variable-length records. Records are packed into slabs, so they need no
 * object or buffer of their own. A large record gets a dedicated slab.
 *
 * Freeing a record leaves a gap. When gaps reach an eighth of the used space, the owner compacts
 * the slab with the most gaps (see `worst`). Records that a running walk (a snapshot) still needs
 * are held, and are freed when all walks have ended.
 */

import { limit } from '../../../../../machines/limits.js';
import type { WarmMemory } from './warm-memory.js';

export interface Slab {
  readonly id: number;
  /** True if the slab is dedicated to one large record. */
  readonly isOwn: boolean;
  words: Uint32Array;
  /** A byte view of the same memory as `words`. */
  bytes: Uint8Array;
  /** The number of units allocated so far. `gaps` counts those that have been freed. */
  used: number;
  gaps: number;
  /** The units of obsolete records that are held for running walks. */
  held: number;
  /** The number of walks that had been started when the slab was created. */
  readonly era: number;
}

/** Records are aligned to this size, and their lengths are multiples of it. */
export const UNIT_BYTES = 8;
const WORD_BYTES = 4;
export const UNIT_WORDS = UNIT_BYTES / WORD_BYTES;

/** The null address. */
export const NOTHING = 0;

/** An address is `slab id × UNITS_PER_SLAB + unit offset`. */
const UNITS_PER_SLAB = 2 ** 15;
/** Slightly below 256 KiB, so that the system allocator's header does not cost an extra page. */
const SLAB_UNITS = UNITS_PER_SLAB - 8;
/** The first slab starts this small, because most keyspaces in a simulation hold few keys. */
const SLAB_UNITS_FIRST = 64;
/** A record with more units than this gets a dedicated slab. */
const SHARED_UNITS_MAX = limit('redis.sharedSlabUnits', 2048, [4, 16]);

const GAPS_SHARE_MAX = 1 / 8;

export class Slabs {
  /** The slabs by ID. IDs start at 1, so that no record has the null address. */
  readonly #slabs: (Slab | undefined)[] = [undefined];
  readonly #freeIds: number[] = [];
  readonly #warm: WarmMemory | undefined;
  /** The slab that receives new records. */
  #open: Slab | undefined;
  /** The buffer of a freed slab, kept for reuse. */
  #spare: Uint8Array | undefined;
  #era = 0;
  /** The totals over all shared slabs, in units. */
  #used = 0;
  #gaps = 0;
  /**
   * If a search finds no slab to compact, the next search waits until the gaps reach this total.
   */
  #gapsSeen = 0;

  /** `warm` supplies pre-faulted memory for large records. */
  constructor(warm?: WarmMemory) {
    this.#warm = warm;
  }

  get sizeBytes(): number {
    return this.#slabs.reduce((sum, slab) => sum + (slab?.bytes.length ?? 0), 0);
  }

  slabOf(address: number): Slab {
    return this.#slabs[Math.floor(address / UNITS_PER_SLAB)] as Slab;
  }

  /**
   * Allocates uninitialized memory and returns its address. A large record gets `spare` additional
   * units.
   */
  allocate(units: number, spare = 0): number {
    if (units > SHARED_UNITS_MAX()) {
      const sizeBytes = (units + spare) * UNIT_BYTES;
      const slab = this.#add(this.#warm?.take(sizeBytes) ?? new Uint8Array(sizeBytes), true);
      slab.used = units + spare;
      return slab.id * UNITS_PER_SLAB;
    }
    const slab = this.#openFor(units);
    const address = slab.id * UNITS_PER_SLAB + slab.used;
    slab.used += units;
    this.#used += units;
    return address;
  }

  /** Frees a record. */
  free(address: number, units: number): void {
    const slab = this.slabOf(address);
    if (slab.isOwn) {
      this.drop(slab);
      return;
    }
    slab.gaps += units;
    this.#gaps += units;
    this.#dropIfEmpty(slab);
  }

  /** Marks a record as obsolete but still needed by a walk. `endWalks` frees it. */
  hold(address: number, units: number): void {
    const slab = this.slabOf(address);
    slab.held += slab.isOwn ? slab.used : units;
  }

  /** Starts a walk. Existing slabs are not compacted until it ends. */
  beginWalk(): number {
    return ++this.#era;
  }

  /** Frees the held records. Called when the last walk has ended. */
  endWalks(): void {
    for (const slab of this.#slabs) {
      if (slab === undefined || slab.held === 0) continue;
      slab.gaps += slab.held;
      if (!slab.isOwn) this.#gaps += slab.held;
      slab.held = 0;
      this.#dropIfEmpty(slab);
    }
    this.#gapsSeen = 0;
  }

  /**
   * Returns the slab to compact, if there are too many gaps in total. The caller moves its live
   * records and then calls `drop`. With `isWalked`, skips the slabs that a walk may read.
   */
  worst(isWalked: boolean): Slab | undefined {
    const enough = Math.max(SLAB_UNITS, GAPS_SHARE_MAX * this.#used);
    if (this.#gaps < enough || this.#gaps < this.#gapsSeen) return undefined;
    let worst: Slab | undefined;
    for (const slab of this.#slabs) {
      if (slab === undefined || slab === this.#open || slab.isOwn) continue;
      if (isWalked && slab.era < this.#era) continue;
      if (slab.gaps > (worst?.gaps ?? 0)) worst = slab;
    }
    // If walks pin every candidate, do not search again until many more gaps have appeared.
    this.#gapsSeen = worst === undefined ? this.#gaps + SLAB_UNITS : 0;
    return worst;
  }

  /** Copies a record to a new allocation and returns its address. */
  copy({ bytes }: Slab, unit: number, units: number): number {
    const address = this.allocate(units);
    const start = unit * UNIT_BYTES;
    const record = bytes.subarray(start, start + units * UNIT_BYTES);
    this.slabOf(address).bytes.set(record, unitAt(address) * UNIT_BYTES);
    return address;
  }

  #openFor(units: number): Slab {
    const slab = this.#open;
    if (slab !== undefined) {
      const needed = slab.used + units;
      if (needed * UNIT_BYTES <= slab.bytes.length) return slab;
      if (needed <= SLAB_UNITS && slab.bytes.length < SLAB_UNITS * UNIT_BYTES) {
        return grown(slab, needed);
      }
    }
    const isFirst = this.#used === 0;
    const size = isFirst ? sizeFor(units) : SLAB_UNITS;
    this.#open = this.#add(this.#spare ?? new Uint8Array(UNIT_BYTES * size), false);
    this.#spare = undefined;
    return this.#open;
  }

  #add(bytes: Uint8Array, isOwn: boolean): Slab {
    const id = this.#freeIds.pop() ?? this.#slabs.length;
    const words = new Uint32Array(bytes.buffer);
    const slab = { id, isOwn, words, bytes, used: 0, gaps: 0, held: 0, era: this.#era };
    this.#slabs[id] = slab;
    return slab;
  }

  #dropIfEmpty(slab: Slab): void {
    if (slab.gaps < slab.used) return;
    if (slab !== this.#open) {
      this.drop(slab);
      return;
    }
    this.#used -= slab.used;
    this.#gaps -= slab.gaps;
    slab.used = 0;
    slab.gaps = 0;
  }

  /** Frees a slab that has no live records. */
  drop(slab: Slab): void {
    this.#slabs[slab.id] = undefined;
    this.#freeIds.push(slab.id);
    if (slab.isOwn) return;
    this.#used -= slab.used;
    this.#gaps -= slab.gaps;
    if (slab.bytes.length === SLAB_UNITS * UNIT_BYTES) this.#spare = slab.bytes;
  }
}

/** Enlarges a slab. Its records keep their addresses. */
function grown(slab: Slab, needed: number): Slab {
  const bytes = new Uint8Array(sizeFor(needed) * UNIT_BYTES);
  bytes.set(slab.bytes);
  slab.bytes = bytes;
  slab.words = new Uint32Array(bytes.buffer);
  return slab;
}

function sizeFor(units: number): number {
  let size = SLAB_UNITS_FIRST;
  while (size < units) size *= 2;
  return Math.min(size, SLAB_UNITS);
}

/** Returns the address of the record that starts at this unit of the slab. */
export function addressIn({ id }: Slab, unit: number): number {
  return id * UNITS_PER_SLAB + unit;
}

export function unitAt(address: number): number {
  return address % UNITS_PER_SLAB;
}
