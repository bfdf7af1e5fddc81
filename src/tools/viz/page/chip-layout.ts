/** Arranges the shard chips at the foot of a group's frame, so that every number is readable. */

const MARGIN = 5;
const ONE_ROW = { step: 31, stepMin: 22, height: 20, top: 2 } as const;
const TWO_ROWS = { stepMin: 15.5, height: 14, top: 0 } as const;
/** The number of places that the `+12` label takes. */
const MORE_PLACES = 2;

export interface ChipPlace {
  /** The offset from the left edge of the frame. */
  readonly x: number;
  /** The offset from the top of the frame's foot. */
  readonly y: number;
  readonly width: number;
  readonly height: number;
}

export interface ChipLayout {
  /** Has fewer items than there are shards if two rows cannot hold them all. */
  readonly places: readonly ChipPlace[];
  /** The place of the label that counts the shards without a chip. */
  readonly more: ChipPlace | undefined;
}

/** `digits` is the length of the largest shard number. */
export function layoutChips(count: number, digits: number, frameWidth: number): ChipLayout {
  const available = frameWidth - 2 * MARGIN;
  const extra = Math.max(0, digits - 2) * 7;
  const isOneRow = count * (ONE_ROW.stepMin + extra) <= available;
  const { height, top, stepMin } = isOneRow ? ONE_ROW : TWO_ROWS;
  const columnsMax = Math.max(MORE_PLACES, Math.floor(available / (stepMin + extra)));
  const columns = isOneRow ? count : Math.min(columnsMax, Math.ceil(count / 2));
  const step = Math.min(ONE_ROW.step + extra, available / Math.max(1, columns));
  const gap = step > 24 ? 4 : 1.5;
  const left = (frameWidth - columns * step + gap) / 2;
  const placeOf = (at: number): ChipPlace => {
    const y = top + Math.floor(at / columns) * (height + 1.5);
    return { x: left + (at % columns) * step, y, width: step - gap, height };
  };
  const shown = count <= 2 * columns ? count : 2 * columns - MORE_PLACES;
  const places = Array.from({ length: shown }, (_, at) => placeOf(at));
  return { places, more: shown < count ? { ...placeOf(shown), width: 2 * step } : undefined };
}
