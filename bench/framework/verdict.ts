/**
 * Decides whether the trials show that one system is faster. The terminal, the report and the
 * README all use this rule, which docs/start/benchmarks.md states.
 */
import type { ReportedRow } from './runner.js';
import { formatMedian, type Summary, summarise } from './statistics.js';

export const TRIALS_MIN = 5;
/** The two-sided 99% quantile of the normal distribution. */
const Z_99 = 2.576;

export type Verdict = 'faster' | 'slower' | 'no clear winner' | 'too few trials';

/** The system whose own figure a row has, in lower case. Undefined for a ratio or a count. */
export function systemOf({ cell }: ReportedRow): string | undefined {
  if (cell === undefined || cell.ratio !== undefined) return undefined;
  return /^(conclave|tuned etcd|etcd|redis)/i.exec(cell.group ?? cell.column)?.[1]?.toLowerCase();
}

/** The Mann–Whitney U test, which compares each of our times with each of theirs. */
export function verdictOf(ours: readonly number[], theirs: readonly number[]): Verdict {
  if (Math.min(ours.length, theirs.length) < TRIALS_MIN) return 'too few trials';
  const pairs = ours.flatMap((own) => theirs.map((other) => Math.sign(other - own)));
  // For equal systems, our wins minus our losses have the mean 0 and this deviation.
  const deviation = Math.sqrt((pairs.length * (ours.length + theirs.length + 1)) / 3);
  const lead = pairs.reduce((sum, it) => sum + it, 0);
  if (Math.abs(lead) < Z_99 * deviation) return 'no clear winner';
  return lead > 0 ? 'faster' : 'slower';
}

export interface Rating {
  readonly verdict: Verdict;
  /** Such as `17× faster` or `too few trials`. For rates, it is only the factor: `2.3× etcd`. */
  readonly text: string;
}

/** The number at the start of a printed figure. A factor must agree with what the reader sees. */
export const printedValue = (text: string): number => Number.parseFloat(text.replaceAll(',', ''));

export const formatFactor = (value: number): string => formatMedian(summarise([value]), 2);

/** Formats a figure from which a factor is computed, so that the factor is the same everywhere. */
export const formatFigure = (summary: Summary): string =>
  formatMedian(summary, summary.median < 100 ? 2 : 3);

/** Rates Conclave for a ratio's row. The trials are in the first row of each system in its case. */
export function ratingOf(ratio: ReportedRow, rows: readonly ReportedRow[]): Rating {
  const { case: label, column: peer = '', ratio: kind } = ratio.cell ?? {};
  const [ours, theirs] = ['conclave', peer.toLowerCase()].map((system) => {
    return rows.find((it) => it.cell?.case === label && systemOf(it) === system);
  });
  // A higher rate is a shorter time.
  const timesOf = (row?: ReportedRow) => row?.samples?.map((it) => (kind === 'rates' ? -it : it));
  const verdict = verdictOf(timesOf(ours) ?? [], timesOf(theirs) ?? []);
  if (!ours || !theirs) return { verdict, text: verdict };
  const factor = printedValue(formatFigure(ours)) / printedValue(formatFigure(theirs));
  if (kind === 'rates') {
    // Several runs give a range, because each has its own ratio.
    const { min, max } = summarise([factor, ...(ratio.values.length > 1 ? ratio.values : [])]);
    return { verdict, text: `${[...new Set([min, max].map(formatFactor))].join('–')}× ${peer}` };
  }
  if (verdict !== 'faster' && verdict !== 'slower') return { verdict, text: verdict };
  return { verdict, text: `${formatFactor(Math.max(factor, 1 / factor))}× ${verdict}` };
}
