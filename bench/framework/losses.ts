/**
 * Finds every result in which another system beats Conclave. Each benchmark declares its rivals,
 * and every cell of theirs is compared, so a new case cannot be left out.
 */
import { type Figure, figureOf, quantity, type Rival, rivalOf } from './headlines.js';
import type { BenchmarkReport, ReportedRow } from './runner.js';
import { groupBy } from './table.js';
import { formatFactor, printedValue, ratingOf } from './verdict.js';

/** Conclave loses if it is behind by more than this factor, even without a verdict. */
const LOSS_FACTOR = 1.1;

/** The usual cases in words. Other cases keep their label from the table. */
const PHRASES: readonly (readonly [rowName: RegExp, phrase: string])[] = [
  [/^conclave: SET, (\d+ clients?), pipeline 1.*/, 'writes, $1'],
  [/^conclave: GET, (\d+ clients?), pipeline 1.*/, 'reads, $1'],
  [/^conclave: SET, cold start.*/, 'first writes after a start'],
  [/^conclave: SET, (\d+\/s).*/, 'writes at $1'],
  [/^conclave: idle, (.*)/, 'idle $1'],
  [/^conclave: SIGKILL, .*/, 'failover after a kill'],
  [/^conclave: SIGKILL when busy, .*/, 'failover after a kill on a busy machine'],
  [/^conclave: SIGTERM, .*/, 'failover after a planned stop'],
  [/^conclave: SIGSTOP, .*/, 'failover after a freeze'],
  [/^conclave: SIGSTOP when busy, .*/, 'failover after a freeze on a busy machine'],
  [/^conclave: SIGSTOP again, .*/, 'failover when each new leader freezes'],
  [/^conclave: SIGSTOP after a short freeze, .*/, 'failover 1 s after a short freeze'],
  [/^conclave: SIGSTOP after a (.*), .*/, 'failover after a $1 and a freeze'],
  [/^conclave: SIGKILL election, .*/, 'election time after a kill'],
  [/^conclave: SIGSTOP election, .*/, 'election time after a freeze'],
  [/^conclave: full load, .*/, 'needless elections'],
  [/^Conclave: (put|transfer), (.*)/, "clerks' $1s on $2"],
  [/^Conclave: write to (.*), (.* connections?)$/, 'a write to $1 on $2'],
  [/^Conclave: write to (.*)/, 'a write to $1'],
  [/^Conclave: list (.*)/, 'a list of $1'],
  [/^conclave serve, 0 keys$/, 'the start of an empty server'],
  [/^conclave serve, (\d+) keys$/, 'a restart with $1 keys'],
  [/^conclave: (no|all) keys$/, 'memory with $1 keys'],
  [/^conclave: after a restart$/, 'memory after a restart'],
  [/^conclave mapreduce(.*): processor$/, 'MapReduce$1, CPU time'],
  [/^conclave mapreduce(.*): memory$/, 'MapReduce$1, memory'],
  [/^conclave mapreduce/, 'MapReduce'],
];

export interface Loss extends Figure {
  readonly rivals: readonly [Rival];
  /** The title without a percentile. The worst trial is a subject of its own. */
  readonly subject: string;
  readonly isPercentile: boolean;
}

/** The same measurement of Conclave and of a rival. */
export interface Pair {
  readonly ours: ReportedRow;
  readonly theirs: ReportedRow;
  /** The rival's name in the benchmark's declaration. */
  readonly rival: string;
  /** Undefined if the declaration lacks the unit. */
  readonly better: 'higher' | 'lower' | undefined;
}

/** Returns a row's place in the tables without its system, or undefined for another's row. */
function placeOf({ cell, unit }: ReportedRow, system: string): string | undefined {
  if (cell === undefined || cell.ratio !== undefined) return undefined;
  const parts = [cell.group?.replace(/ [\d.]+$/, ''), cell.column, cell.case];
  return parts.includes(system) ? [...parts.filter((it) => it !== system), unit].join() : undefined;
}

export function pairsOf({ rows, rivalries = [] }: BenchmarkReport): Pair[] {
  return rivalries.flatMap(({ ours: system, rivals, better }) =>
    rivals.flatMap((rival) =>
      rows.flatMap((ours) => {
        const place = placeOf(ours, system);
        const theirs = place && rows.find((row) => placeOf(row, rival) === place);
        return theirs ? [{ ours, theirs, rival, better: better[ours.unit] }] : [];
      }),
    ),
  );
}

/** The statistic of a row, such as `p99`. It is empty if the column only names the system. */
const statisticOf = ({ cell }: ReportedRow): string => (cell?.group ? cell.column : '');

const isWorstTrial = (row: ReportedRow): boolean => statisticOf(row) === 'worst';

function subjectOf(row: ReportedRow, benchmark: string): string {
  const known = PHRASES.find(([pattern]) => pattern.test(row.name));
  if (known === undefined) return `${benchmark} "${row.cell?.case}"`;
  return row.name.replace(...known).replace(/\d{4,}/, (it) => Number(it).toLocaleString('en-US'));
}

function isLost(ratio: ReportedRow, rows: readonly ReportedRow[]): boolean {
  return ratio.median < 1 / LOSS_FACTOR || ratingOf(ratio, rows).verdict === 'slower';
}

function isBehind({ ours, theirs, better }: Pair): boolean {
  if (better === 'higher') return theirs.median > LOSS_FACTOR * ours.median;
  return better === 'lower' && ours.median > LOSS_FACTOR * theirs.median;
}

/** A figure without trials, such as a p99 or the memory, is compared by its plain factor. */
function lossOf(pair: Pair, { name, rows }: BenchmarkReport): Loss {
  const { ours, theirs, better } = pair;
  const own = quantity('Conclave', ours, ours.unit);
  const rival = rivalOf(theirs, rows, pair.rival);
  const factor = printedValue(own.text) / printedValue(rival.text);
  const cost = /^[mµ]?s$/.test(ours.unit) ? 'as long' : 'as much';
  const word = better === 'higher' ? rival.label : cost;
  const text = Number.isFinite(factor) ? `${formatFactor(factor)}× ${word}` : 'more';
  const rating = rival.rating ?? { verdict: 'too few trials', text };
  const statistic = statisticOf(ours);
  const phrase = subjectOf(ours, name).replace(/^./, (first) => first.toUpperCase());
  const subject = isWorstTrial(ours) ? `${phrase}, worst` : phrase;
  const isPercentile = /^p\d/.test(statistic);
  const title = isPercentile ? `${subject}, ${statistic}` : subject;
  return { title, subject, isPercentile, ours: own, rivals: [{ ...rival, rating }] };
}

/**
 * Returns the losses to one rival in one line of a table. A lost ratio stands for the whole line,
 * except for the worst trial, which a median does not show. Otherwise each figure counts.
 */
function lostPairs(line: readonly Pair[], { rows }: BenchmarkReport): readonly Pair[] {
  const first = line[0] as Pair;
  const ratio = rows.find(({ cell }) => {
    return cell?.ratio && cell.case === first.ours.cell?.case && cell.column === first.rival;
  });
  const behind = line.filter(isBehind);
  if (!ratio || !(isLost(ratio, rows) || isBehind(first))) return behind;
  return [first, ...behind.filter((pair) => pair !== first && isWorstTrial(pair.ours))];
}

function lossesIn(report: BenchmarkReport): Loss[] {
  const lines = groupBy(pairsOf(report), ({ ours, rival }) => [ours.cell?.case, rival].join());
  return lines.flatMap((line) => lostPairs(line, report)).map((pair) => lossOf(pair, report));
}

export function sizeOf({ ours, rivals: [rival] }: Loss): number {
  return Math.abs(Math.log(ours.value / rival.value));
}

/** Returns all losses. Those to one system are sorted by size, so a cut list keeps the largest. */
export function lossesOf(reports: readonly BenchmarkReport[]): Loss[] {
  const byRival = groupBy(reports.flatMap(lossesIn), ({ rivals }) => rivals[0].label);
  return byRival.flatMap((losses) => losses.sort((a, b) => sizeOf(b) - sizeOf(a)));
}

export function remarksOn(losses: readonly Loss[]): string[] {
  const hasRedis = losses.some(({ rivals }) => rivals[0].label === 'Redis');
  return hasRedis ? ['Redis keeps only one copy.'] : [];
}

const UNMEASURED_FAILOVER =
  "This run omits Conclave's slowest failover, in which a leader freezes twice within 14 s: its " +
  'followers then wait several times as long. The benchmark "failover" measures that case.';

/** Names the slowest failover if the run has only the quicker cases, as the overview does. */
export function unmeasuredLossesOf(reports: readonly BenchmarkReport[]): string[] {
  const rows = reports.find(({ name }) => name === 'failover')?.rows;
  const isMeasured = rows?.some(({ name }) => name.startsWith('conclave: SIGSTOP again,'));
  return isMeasured === false ? [UNMEASURED_FAILOVER] : [];
}

/** If no other system ran, returns the figures in which Conclave usually loses. */
export function costsOf(reports: readonly BenchmarkReport[]): Figure[] {
  const report = reports.find(({ name }) => name === 'throughput');
  if (!report || pairsOf(report).length > 0) return [];
  return [
    ...figureOf(report, 'Writes, 1 client', 'SET, 1 client, pipeline 1'),
    ...figureOf(report, 'First writes after a start', 'SET, cold start'),
    ...figureOf(report, 'Idle memory', 'idle, memory'),
  ];
}
