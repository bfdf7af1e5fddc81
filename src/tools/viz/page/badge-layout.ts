/** Arranges the badges inside one state of a chart. Sizes are in SVG units. */
import type { Size } from '../../charts/geometry.js';
import type { OverviewLayoutOptions } from '../../charts/overview-layout.js';

export const BADGE_HEIGHT = 16;
const GAP = 3;
const ROW_GAP = 2;

export interface Labelled {
  readonly label: string;
  readonly isSelected: boolean;
}

export interface PlacedBadge<T> {
  /** Undefined for the badge that counts the instances which did not fit. */
  readonly of: T | undefined;
  readonly text: string;
  readonly x: number;
  readonly y: number;
  readonly width: number;
}

/** The size that an overview aims for on a phone, or next to a story. */
const NARROW: Size = { width: 350, height: 400 };

/** Returns the options for laying out a chart's overview, with space for badges in each state. */
export function layoutOptionsOf(chart: string, isNarrow: boolean): OverviewLayoutOptions {
  if (!isNarrow) return { badges: badgeAreaOf(chart), size: { width: 640, height: 380 } };
  const badges = { width: chart === 'task' ? 90 : 84, height: chart === 'shard' ? 16 : 34 };
  return { badges, size: NARROW };
}

/** Returns the space that each state of a wide overview reserves for badges. */
export function badgeAreaOf(chart: string): Size {
  if (chart === 'task') return { width: 130, height: 34 };
  return chart === 'shard' ? { width: 76, height: 16 } : { width: 112, height: 34 };
}

/** Returns a space for these labels, of at most two rows. */
export function badgeAreaFor(labels: readonly string[]): Size {
  const widths = labels.map(widthOf);
  const row = widths.reduce((sum, width) => sum + width + GAP, 0);
  const usual = badgeAreaOf('');
  if (row <= usual.width) return { width: row, height: BADGE_HEIGHT };
  return { ...usual, width: Math.max(usual.width, ...widths) };
}

/**
 * Places the badges in centred rows. If they do not fit, the labels are shortened to their numbers.
 * If they still do not fit, the last badge counts the rest. A selected badge is always shown.
 */
export function layoutBadges<T extends Labelled>(all: readonly T[], area: Size): PlacedBadge<T>[] {
  const whole = rowsOf(
    all.map((of) => ({ of, text: of.label })),
    area,
  );
  if (whole !== undefined) return whole;
  const numbers = all.map((of) => ({ of, text: /\d+$/.exec(of.label)?.[0] ?? of.label }));
  const isDistinct = new Set(numbers.map(({ text }) => text)).size === all.length;
  const short = isDistinct ? rowsOf(numbers, area) : undefined;
  if (short !== undefined) return short;
  const ranked = all.toSorted((a, b) => Number(b.isSelected) - Number(a.isSelected));
  let best: PlacedBadge<T>[] = [];
  for (let count = 0; count < all.length; count++) {
    const kept = ranked.slice(0, count);
    const shown = all.filter((it) => kept.includes(it)).map((of) => ({ of, text: of.label }));
    const placed = rowsOf<T>([...shown, { of: undefined, text: `+${all.length - count}` }], area);
    if (placed === undefined) break;
    best = placed;
  }
  return best;
}

/** Returns undefined if the badges need more rows than the area has. */
function rowsOf<T>(
  badges: readonly Pick<PlacedBadge<T>, 'of' | 'text'>[],
  area: Size,
): PlacedBadge<T>[] | undefined {
  const rows: PlacedBadge<T>[][] = [];
  let x = Number.POSITIVE_INFINITY;
  for (const badge of badges) {
    const width = Math.min(area.width, widthOf(badge.text));
    if (x + width > area.width) {
      rows.push([]);
      x = 0;
    }
    const y = (rows.length - 1) * (BADGE_HEIGHT + ROW_GAP);
    if (y + BADGE_HEIGHT > area.height) return undefined;
    rows.at(-1)?.push({ ...badge, x, y, width });
    x += width + GAP;
  }
  return rows.flatMap((row) => {
    const last = row.at(-1) as PlacedBadge<T>;
    const indent = (area.width - last.x - last.width) / 2;
    return row.map((badge) => ({ ...badge, x: badge.x + indent }));
  });
}

/** Estimates the width of a badge with text of 12 units. */
function widthOf(text: string): number {
  const wide = text.match(/[mwMW]/g)?.length ?? 0;
  return Math.max(14, 8 + 7.6 * text.length + 3 * wide);
}
