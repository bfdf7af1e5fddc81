/** A typical failover trial, as a picture that shows how election time and failover relate. */
import type { BenchmarkReport } from './runner.js';

/** One of the two times of a trial. Both start with the kill. */
export interface Span {
  readonly title: string;
  readonly ms: number;
  /** The event that ends the span. */
  readonly end: string;
}

export const TIMELINE_TITLE = 'A typical trial';
/** The width of a line of the text picture, without its bar. */
const TEXT_COLUMNS = 60;
const BAR_COLUMNS_MAX = 30;

/** Returns Conclave's kill that is closest to both medians, or no spans without such trials. */
export function typicalTrial(reports: readonly BenchmarkReport[]): Span[] {
  const rows = reports.find(({ name }) => name === 'failover')?.rows ?? [];
  const election = rows.find(({ name }) => name === 'conclave: SIGKILL election, median');
  const gap = rows.find(({ name }) => name === 'conclave: SIGKILL, median');
  // The samples pair up only if every trial has both times.
  if (!election?.samples || election.samples.length !== gap?.samples?.length) return [];
  const trials = election.samples.map((electionMs, at) => {
    const gapMs = gap.samples?.[at] as number;
    const distance = Math.hypot(electionMs - election.median, gapMs - gap.median);
    return { electionMs, gapMs, distance };
  });
  const { electionMs, gapMs } = trials.reduce((a, b) => (b.distance < a.distance ? b : a));
  return [
    { title: 'election time', ms: electionMs, end: 'new leader' },
    { title: 'failover', ms: gapMs, end: 'first write' },
  ];
}

export function labelOf({ title, ms }: Span): string {
  return `${title}, ${Math.round(ms).toLocaleString('en-US')} ms`;
}

/** Draws a line per span, such as `kill ━━━━━━ first write (failover, 47 ms)`. */
export function timelineLines(spans: readonly Span[], columns: number): string[] {
  const longestMs = Math.max(...spans.map(({ ms }) => ms));
  const barColumns = Math.min(BAR_COLUMNS_MAX, columns - TEXT_COLUMNS);
  if (barColumns <= 0) return [];
  return spans.map((span, at) => {
    const { ms, end } = span;
    const bar = '━'.repeat(Math.ceil((barColumns * ms) / longestMs));
    const heading = at === 0 ? `${TIMELINE_TITLE}:` : '';
    return `${heading.padEnd(TIMELINE_TITLE.length + 3)}kill ${bar} ${end} (${labelOf(span)})`;
  });
}
