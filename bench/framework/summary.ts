/** The output of `npm run bench`: one table and its settings, in a terminal of 80 × 24. */
import { hanging } from '../../src/tools/cli/hanging.js';
import { figureTable, headlinesOf, setupsOf } from './headlines.js';
import { costsOf, type Loss, lossesOf, remarksOn } from './losses.js';
import type { BenchmarkReport } from './runner.js';
import { renderTable } from './table.js';
import { timelineLines, typicalTrial } from './timeline.js';

export const SUMMARY_COLUMNS = 80;
/** The header and the name of the report take the other two lines. */
const LINES_MAX = 22;

function omissionOf(losses: readonly Loss[]): string[] {
  const { length } = losses;
  if (length === 0) return [];
  const toRedis = losses.filter(({ rivals }) => rivals[0].label === 'Redis').length;
  const share = length === 1 ? '' : `, ${toRedis === length ? 'all' : toRedis} of them`;
  const redis = toRedis === 0 ? '' : `${share} against one unreplicated Redis`;
  return [`The report lists ${length} more ${length > 1 ? 'losses' : 'loss'}${redis}.`];
}

/** Renders the headline figures, then a typical trial and as many losses as fit. */
export function summaryText(reports: readonly BenchmarkReport[], columns: number): string {
  const headlines = headlinesOf(reports);
  const shown = headlines.flatMap(({ rivals }) => rivals.map(({ rowName }) => rowName));
  const losses = lossesOf(reports).filter(({ rivals }) => !shown.includes(rivals[0].rowName));
  const wrap = (text: string): string[] => hanging('', text, columns).split('\n');
  const picture = timelineLines(typicalTrial(reports), columns);
  const setups = setupsOf(reports).flatMap(wrap);
  for (let count = losses.length; ; count--) {
    const figures = [...headlines, ...costsOf(reports), ...losses.slice(0, count)];
    const remarks = [...omissionOf(losses.slice(count)), ...remarksOn(losses.slice(0, count))];
    const table = [
      ...renderTable(figureTable(figures), columns),
      ...(remarks.length > 0 ? wrap(remarks.join(' ')) : []),
    ];
    const lines = [...table, ...picture, ...setups];
    if (lines.length <= LINES_MAX) return lines.join('\n');
    if (count === 0) return [...table, ...setups].join('\n');
  }
}
