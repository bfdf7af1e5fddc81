/** Selects the most important rows of a story, and draws them as a sequence diagram. */
import type { Address, Micros } from '../../../../actors/ports.js';

/** How much a row matters, as a power of two. A long story leaves out the lightest rows. */
export const WEIGHT = { routine: 0, minor: 2, normal: 4, major: 6, fault: 8 } as const;

export interface Row {
  readonly atMicros: Micros;
  readonly actor: Address;
  /** The sender, if the row shows the arrival of a message. */
  readonly from?: Address | undefined;
  /** The symbol in the actor's column. */
  readonly symbol: string;
  readonly text: string;
  readonly weight: number;
}

/** The last rows of the run, and of each suspect, are shown even if they are routine. */
const LAST_ROWS = 4;
const COLUMNS_MAX = 7;
const COLUMN_CHARS = 5;
const TIME_CHARS = 7;

/**
 * Returns at most `count` rows, in order. It prefers heavy rows, recent rows and the rows of the
 * `suspects`, which are the actors that the violation names. Similar rows count less each time.
 */
export function selectRows(
  rows: readonly Row[],
  suspects: readonly Address[],
  count: number,
): Row[] {
  const repeats = new Map<string, number>();
  const laterRows = new Map<Address, number>();
  const scored: { row: Row; age: number; score: number }[] = [];
  let distance = 0;
  for (const [age, row] of rows.toReversed().entries()) {
    const isSuspect = suspects.includes(row.actor);
    const later = laterRows.get(row.actor) ?? 0;
    const isLast = age < LAST_ROWS || (isSuspect && later < LAST_ROWS);
    laterRows.set(row.actor, later + 1);
    const pattern = `${row.actor} ${row.from} ${row.text.replace(/\d+|\[.*?\]|\w+ message/g, '')}`;
    const repeated = repeats.get(pattern) ?? 0;
    repeats.set(pattern, repeated + 1);
    if (!isLast && row.weight <= WEIGHT.minor && repeated > row.weight) continue;
    distance++;
    const bonus = (isLast ? WEIGHT.fault : 0) + (isSuspect ? 1 : 0);
    const score = (1 << (row.weight + bonus)) / distance / (1 + repeated);
    scored.push({ row, age, score });
  }
  const chosen = scored.sort((a, b) => b.score - a.score).slice(0, count);
  return chosen.sort((a, b) => b.age - a.age).map(({ row }) => row);
}

/** Returns a heading and one line for each row. The most active `nodes` get a column. */
export function drawDiagram(rows: readonly Row[], nodes: readonly Address[]): string[] {
  const activity = (name: Address): number => {
    return rows.filter(({ actor, from }) => actor === name || from === name).length;
  };
  const active = nodes.toSorted((a, b) => activity(b) - activity(a)).slice(0, COLUMNS_MAX);
  const columns = nodes.filter((name) => active.includes(name));
  const join = (time: string, cell: (name: Address, width: number, at: number) => string) => {
    const cells = columns.map((name, at) =>
      cell(name, Math.max(COLUMN_CHARS, name.length + 1), at),
    );
    return `${time.padStart(TIME_CHARS)}  ${cells.join('')}`;
  };
  const lines = rows.map(({ atMicros, actor, from = '', symbol, text }) => {
    const [source, target] = [columns.indexOf(from), columns.indexOf(actor)];
    const [left, right] = [Math.min(source, target), Math.max(source, target)];
    const lifelines = join(String(Math.floor(atMicros / 1000)), (_, width, at) => {
      const own = at === target ? symbol : at === source && target >= 0 ? '+' : '|';
      if (left < 0 || at < left || at >= right) return own.padEnd(width);
      if (at === target) return `${own}<`.padEnd(width, '-');
      return (at === source ? own : '').padEnd(width - 1, '-') + (at + 1 === target ? '>' : '-');
    });
    return lifelines + text;
  });
  return [join('ms', (name, width) => name.padEnd(width)).trimEnd(), ...lines];
}
