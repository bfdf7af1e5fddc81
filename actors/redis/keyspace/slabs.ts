/**
 * Memory for records of any length, one behind the other in slabs, so that none costs an object or
 * a buffer of its own. A large one has a slab for itself.
 *
 * What is let go leaves a gap. When gaps are an eighth of it all, the slab with the most of them is
 * to be emptied: its user moves what is still needed, and frees it (`worst`).
 *
 * A walk may need records as they were when it began: those are held, not freed, until it is over.
 */

import type { WarmMemory } from './warm-memory.js';

export interface Slab {
  readonly id: number;
  /** It has one record, which is large. */
  readonly isOwn: boolean;
  words: Uint32Array;
  /** The same memory. */
  bytes: Uint8Array;
  /** In units: from the beginning up to the last record; of them those that nobody needs. */
  used: number;
  gaps: number;
  /** Units of records that only walks need. */
  held: number;
  /** How many walks had been begun when it was made. */
  readonly era: number;
}

/** Records begin at multiples of so many bytes, and have as many. */
export const UNIT_BYTES = 8;
const WORD_BYTES = 4;
export const UNIT_WORDS = UNIT_BYTES / WORD_BYTES;

/** No record is there. */
export const NOTHING = 0;

/** An address is the slab's id times this, and the unit in it. */
const UNITS_PER_SLAB = 2 ** 15;
/** With what an allocator adds: some of them would take a page more each. */
const SLAB_UNITS = UNITS_PER_SLAB - 8;
/** The first slab begins with so many: most keyspaces of a simulated run have a few keys. */
const SLAB_UNITS_FIRST = 64;
/** A longer record has a slab for itself. */
const SHARED_UNITS_MAX = 2048;

const GAPS_SHARE_MAX = 1 / 8;

export class Slabs {
  /** By id, from 1 on. */
  readonly #slabs: (Slab | undefined)[] = [undefined];
  readonly #freeIds: number[] = [];
  readonly #warm: WarmMemory | undefined;
  /** Where the next record goes. */
  #open: Slab | undefined;
  /** Memory of a slab that was emptied. */
  #spare: Uint8Array | undefined;
  #era = 0;
  /** In slabs that records share. */
  #used = 0;
  #gaps = 0;
  /** It pays to look for the worst slab when there are more gaps than this. */
  #gapsSeen = 0;

  /** `warm`: for large records, if it has any. */
  constructor(warm?: WarmMemory) {
    this.#warm = warm;
  }

  get sizeBytes(): number {
    return this.#slabs.reduce((sum, slab) => sum + (slab?.bytes.length ?? 0), 0);
  }

  slabOf(address: number): Slab {
    return this.#slabs[Math.floor(address / UNITS_PER_SLAB)] as Slab;
  }

  /** Memory for so many units, not cleared. A large record gets `spare` units more. */
  allocate(units: number, spare = 0): number {
    if (units > SHARED_UNITS_MAX) {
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

  /** Nobody needs the record any more. */
  free(address: number, units: number): void {
    const slab = this.slabOf(address);
    if (slab.isOwn) {
      this.#drop(slab);
      return;
    }
    slab.gaps += units;
    this.#gaps += units;
    this.#dropIfEmpty(slab);
  }

  /** Only walks need the record. */
  hold(address: number, units: number): void {
    const slab = this.slabOf(address);
    slab.held += slab.isOwn ? slab.used : units;
  }

  /** A walk begins: what is there now is not moved before it has ended. */
  beginWalk(): number {
    return ++this.#era;
  }

  /** No walk is under way any more. */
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
   * The slab with the most gaps, when there are too many altogether: what is needed of it is to be
   * moved, and then it is to be freed. `isWalked`: only one that no walk reads.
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
    // All that is there may be read by a walk: another look is worth it when much has changed.
    this.#gapsSeen = worst === undefined ? this.#gaps + SLAB_UNITS : 0;
    return worst;
  }

  /** Puts a record elsewhere, and returns where. */
  copy({ bytes }: Slab, unit: number, units: number): number {
    const address = this.allocate(units);
    const start = unit * UNIT_BYTES;
    const record = bytes.subarray(start, start + units * UNIT_BYTES);
    this.slabOf(address).bytes.set(record, unitAt(address) * UNIT_BYTES);
    return address;
  }

  /** All that was needed has been moved. */
  empty(slab: Slab): void {
    this.#drop(slab);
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
      this.#drop(slab);
      return;
    }
    this.#used -= slab.used;
    this.#gaps -= slab.gaps;
    slab.used = 0;
    slab.gaps = 0;
  }

  #drop(slab: Slab): void {
    this.#slabs[slab.id] = undefined;
    this.#freeIds.push(slab.id);
    if (slab.isOwn) return;
    this.#used -= slab.used;
    this.#gaps -= slab.gaps;
    if (slab.bytes.length === SLAB_UNITS * UNIT_BYTES) this.#spare = slab.bytes;
  }
}

/** Records keep their addresses. */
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

/** Where the record is that begins at that unit of the slab. */
export function addressIn({ id }: Slab, unit: number): number {
  return id * UNITS_PER_SLAB + unit;
}

export function unitAt(address: number): number {
  return address % UNITS_PER_SLAB;
}
