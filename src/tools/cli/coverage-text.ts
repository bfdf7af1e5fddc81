/** Prints the report of `conclave sim --coverage` as text. */
import { formatCount, plural } from '../../runtime/support/counts.js';
import type { ChartTransition } from '../sim/coverage.js';
import { hanging } from './hanging.js';
import type { Output } from './output.js';
import { tally } from './quantities.js';
import type { CountedTransition, CoverageReport, UncoveredTransition } from './sim-coverage.js';

/** Prints uncovered code and transitions last, so that they stay visible in the terminal. */
export function printCoverage(report: CoverageReport, seeds: string, output: Output): void {
  printTransitions(report, seeds, output);
  printCode(report, output);
  printUncovered(report, output);
  const { ways, litWays, dark, code } = report;
  const open = dark.filter(({ reason }) => reason === null);
  const openCode = code.filter(({ reason }) => reason === null);
  const sum =
    `${formatCount(litWays)} of ${plural(ways, 'outcome')} of transitions covered; not ` +
    `covered: ${plural(open.length, 'transition')}, ` +
    `${plural(openCode.length, 'code block')}; unreachable: ` +
    `${plural(dark.length - open.length, 'transition')}`;
  output.print(`\n${hanging('', `${seeds}: ${sum}`, output.columns)}`);
}

/** Formats a transition as `event [guard] → target`, or with its actions if it has no target. */
export function describeTransition({ event, guard, target, actions }: ChartTransition): string {
  const words = [event ?? 'always'];
  if (guard !== null) words.push(`[${guard}]`);
  if (target !== null) words.push(`→ ${target}`);
  else if (actions.length > 0) words.push(`/ ${actions.join(', ')}`);
  return words.join(' ');
}

export function placeOf({ chart, state }: ChartTransition): string {
  return state === '' ? chart : `${chart}, ${state}`;
}

function printTransitions(
  { idleCharts, transitions }: CoverageReport,
  seeds: string,
  output: Output,
) {
  const ways = transitions.filter(({ chart }) => !idleCharts.includes(chart));
  if (ways.length === 0) return;
  output.narrate(
    `${seeds}: seeds that took each transition, and seeds in which its guard refused it`,
  );
  let place = '';
  for (const way of ways) {
    const next = placeOf(way);
    if (next !== place) output.narrate(`\n  taken refused  ${output.colours.bold(next)}`);
    place = next;
    output.narrate(countedLine(way, output));
  }
}

function countedLine(way: CountedTransition, { colours }: Output): string {
  const cell = (count: number | null): string => {
    const text = count === null ? '' : String(count);
    return count === 0 ? colours.yellow(text.padStart(7)) : text.padStart(7);
  };
  return `${cell(way.taken)} ${cell(way.refused)}  ${describeTransition(way)}`;
}

function printCode({ code, idleFiles }: CoverageReport, output: Output): void {
  const { colours, columns } = output;
  const open = code.filter(({ reason }) => reason === null);
  if (open.length > 0) output.print('\nCode that no seed ran:\n');
  for (const { file, line, lines, text, within } of open) {
    const place = `${file}:${line}  `;
    const more = lines > 1 ? ` (${lines} lines)` : '';
    const available = Math.max(20, columns - place.length - more.length);
    const piece = cut(text, available);
    const rest = within === null ? '' : cut(`  in  ${within}`, available - piece.length);
    output.print(`${colours.dim(place)}${piece}${colours.dim(rest + more)}`);
  }
  const reasons = tally(code.flatMap(({ reason }) => reason ?? []));
  if (reasons.size > 0) output.print('');
  for (const [reason, count] of reasons) {
    output.print(`${plural(count, 'code block')} excluded: ${reason}`);
  }
  if (idleFiles.length === 0) return;
  output.print(`\n${hanging('Files not run: ', byFolder(idleFiles), columns)}`);
}

/** Counts files per folder: `actors/kv (3 files), machines/raft (1 file)`. */
export function byFolder(files: readonly string[]): string {
  const folders = tally(files.map((file) => file.slice(0, file.lastIndexOf('/'))));
  return [...folders].map(([name, count]) => `${name} (${plural(count, 'file')})`).join(', ');
}

/** Truncates `text` to `available` columns. Returns '' if too little of it would be left. */
function cut(text: string, available: number): string {
  if (text.length <= available) return text;
  return available < 12 ? '' : `${text.slice(0, available - 1)}…`;
}

function printUncovered({ dark, idleCharts }: CoverageReport, output: Output): void {
  const line = (way: UncoveredTransition): void => {
    const reason = way.reason === null ? '' : ` (${way.reason})`;
    const what = `${placeOf(way)}: ${describeTransition(way)}${reason}`;
    output.print(hanging(`never ${way.side.padEnd(8)} `, what, output.columns));
  };
  const open = dark.filter(({ reason }) => reason === null);
  const closed = dark.filter(({ reason }) => reason !== null);
  if (closed.length > 0) output.print('\nTransitions known to be unreachable:\n');
  closed.forEach(line);
  if (open.length > 0) output.print('\nTransitions that no seed covered:\n');
  open.forEach(line);
  if (idleCharts.length === 0) return;
  output.print(`\n${hanging('Charts not run: ', idleCharts.join(', '), output.columns)}`);
}
