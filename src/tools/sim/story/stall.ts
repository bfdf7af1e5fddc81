/** Summarizes the end of a run in which the nodes repeat one exchange and make no progress. */
import { getOrAdd } from '../../../../actors/get-or-add.js';
import { type Row, shapeOf, WEIGHT } from './diagram.js';

/** A step that occurs less often is a part of the story, and not of the stall. */
const REPEATS_MIN = 3;

/**
 * Replaces the light steps that repeat after the last crash or change of the links with their last
 * occurrence and a count. Such a step changes little, but it shows why the run has stalled.
 */
export function foldStall(rows: readonly Row[]): Row[] {
  const start = rows.findLastIndex(({ actor, symbol }) => actor === '' || symbol === 'X') + 1;
  const stall = rows.slice(start);
  const keyOf = (row: Row): string => `${row.actor} ${row.from} ${shapeOf(row)}`;
  const similar = new Map<string, Row[]>();
  for (const row of stall) getOrAdd(similar, keyOf(row), () => []).push(row);
  const folded = stall.flatMap((row): Row[] => {
    const all = similar.get(keyOf(row)) as Row[];
    if (all.length < REPEATS_MIN || row.weight >= WEIGHT.major) return [row];
    if (row !== all.at(-1)) return [];
    const count = all.every(({ text }) => text === row.text) ? 'times' : 'similar steps';
    const weight = Math.min(row.weight + WEIGHT.major, WEIGHT.fault);
    return [{ ...row, text: `${row.text} (${all.length} ${count})`, weight, isFolded: true }];
  });
  return [...rows.slice(0, start), ...folded];
}
