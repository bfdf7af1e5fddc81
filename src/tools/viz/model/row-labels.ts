/** Chooses the labels for the rows of the space–time diagram, so that no two labels overlap. */
import { groupPrefix, groupTitle, isReplicaOfStore, shortName } from './groups.js';

/** The smallest distance between two readable labels, in pixels. */
export const LABEL_PIXELS_MIN = 10;

/** A label for the rows from `first` to `last`. It is centred on these rows. */
export interface RowLabel {
  readonly text: string;
  readonly first: number;
  readonly last: number;
}

/**
 * Labels each row if the rows are far enough apart. Otherwise the replicas of a group share a
 * label, and so do the clients. A label that would still overlap the previous one is left out.
 */
export function rowLabels(
  rows: readonly string[],
  clients: ReadonlySet<string>,
  rowPixels: number,
  nameOf = shortName,
): RowLabel[] {
  const sharedText = (name: string): string | undefined => {
    if (rowPixels >= LABEL_PIXELS_MIN) return undefined;
    if (clients.has(name)) return 'clients';
    return isReplicaOfStore(name) ? groupTitle(groupPrefix(name)) : undefined;
  };
  const labels: RowLabel[] = [];
  for (let first = 0, last = 0; first < rows.length; first = ++last) {
    const name = rows[first] as string;
    const shared = sharedText(name);
    while (shared && last + 1 < rows.length && sharedText(rows[last + 1] as string) === shared) {
      last++;
    }
    const previous = labels.at(-1);
    const rowsApart = previous ? (first + last - previous.first - previous.last) / 2 : Infinity;
    if (rowsApart * rowPixels < LABEL_PIXELS_MIN) continue;
    labels.push({ text: shared && last > first ? shared : nameOf(name), first, last });
  }
  return labels;
}
