/**
 * The numeric ids that represent names in frames and shared tables. An id combines a directory slot
 * with that slot's generation. Reusing a slot for another name increments the generation, so a
 * stale id never refers to the new name. Ids stay below 2^30, so V8 stores them as small integers
 * without allocating.
 */

export const SLOT_BITS = 12;
const GENERATION_BITS = 18;
/** The maximum number of slots in a directory. */
export const SLOTS_MAX = 2 ** SLOT_BITS;
/** Generations wrap around at this value. No message stays in flight for that many reuses. */
export const GENERATIONS = 2 ** GENERATION_BITS;
/** Code that runs for each message applies this mask itself, to save the call of `slotOf`. */
export const SLOT_MASK = SLOTS_MAX - 1;

export function idOfSlot(slot: number, generation: number): number {
  return generation * SLOTS_MAX + slot;
}

export function slotOf(id: number): number {
  return id & SLOT_MASK;
}

export function generationOf(id: number): number {
  return id >>> SLOT_BITS;
}
