/**
 * The remote callers that a system knows now, in shared memory. The relay writes this table
 * (`cluster/calls/caller-registry.ts`), and the drivers read it.
 *
 * A remote caller's id, slot and correlation numbers are negative, which tells them from those of
 * the servers. The id is random. It determines the slot, which no other live caller has, and the
 * slot is the high part of each correlation number.
 */

const SLOTS = 2 ** 14;
/** A caller's correlation numbers wrap around in a range of this size. */
export const CORRELATIONS_PER_CALLER = 2 ** 39;
/** Each slot has the id of its caller or 0, and then the time of `CallerTable.confirmedMs`. */
export const CALLER_CELLS = 2 * SLOTS;

export function slotOfCaller(id: number): number {
  return -1 - (-id % SLOTS);
}

/**
 * Moves a caller's own correlation number into its slot. The result also depends on the rest of
 * the id, so that a late reply to the slot's previous caller matches no call of this one.
 */
export function slottedCorrelation(id: number, own: number): number {
  const offset = Math.floor(-id / SLOTS);
  return slotOfCaller(id) * CORRELATIONS_PER_CALLER + ((own + offset) % CORRELATIONS_PER_CALLER);
}

export class CallerTable {
  /** The clock of `confirmedMs`. */
  readonly elapsedMs: () => number;
  readonly #cells: Float64Array;

  constructor(cells: Float64Array, elapsedMs: () => number) {
    this.#cells = cells;
    this.elapsedMs = elapsedMs;
  }

  /** False once the end of this caller is stored. It will never repeat a call. */
  has(id: number): boolean {
    return this.idIn(slotOfCaller(id)) === id;
  }

  /** Returns 0 for a free slot. */
  idIn(slot: number): number {
    return this.#cells[cellOf(slot)] as number;
  }

  /** The caller of this slot needs no reply that a driver has sent before this time. */
  confirmedMs(slot: number): number {
    return this.idIn(slot) === 0 ? Infinity : (this.#cells[cellOf(slot) + 1] as number);
  }

  add(id: number): void {
    this.confirm(id, -Infinity);
    this.#cells[cellOf(slotOfCaller(id))] = id;
  }

  confirm(id: number, timeMs: number): void {
    this.#cells[cellOf(slotOfCaller(id)) + 1] = timeMs;
  }

  delete(id: number): void {
    this.#cells[cellOf(slotOfCaller(id))] = 0;
  }
}

function cellOf(slot: number): number {
  return 2 * (-1 - slot);
}
