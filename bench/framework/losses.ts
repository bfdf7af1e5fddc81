/**
 * Finds every result in which another system beats Conclave. The lists come from the tables
 * themselves, so a new benchmark or case cannot be left out.
 */
import { type Figure, figureOf, quantity, type Rival, rivalOf } from './headlines.js';
import type { BenchmarkReport, ReportedRow } from './runner.js';
import { formatFactor, printedValue, ratingOf, systemOf } from './verdict.js';

/** Conclave loses if it is behind by more than this factor, even without a verdict. */
const LOSS_FACTOR = 1.1;
/** The units of times and costs, where less is better. */
const COST_UNITS = ['ms', 's', 'MB', '%', 'elections'];

/** The usual cases in words. Other cases keep their label from the table. */
const PHRASES: readonly (readonly [rowName: RegExp, phrase: string])[] = [
  [/^conclave: SET, (\d+ clients?), pipeline 1.*/, 'writes, $1'],
  [/^conclave: GET, (\d+ clients?), pipeline 1.*/, 'reads, $1'],
  [/^conclave: SET, cold start.*/, 'first writes after a start'],
  [/^conclave: SET, (\d+\/s).*/, 'writes at $1'],
  [/^conclave: idle, (.*)/, 'idle $1'],
  [/^conclave: SIGKILL, .*/, 'failover after a kill'],
  [/^conclave: SIGTERM, .*/, 'failover after a planned stop'],
  [/^conclave: SIGSTOP, .*/, 'failover after a freeze'],
  [/^conclave: SIGSTOP again, .*/, 'failover 1 s after a short freeze'],
  [/^conclave: SIGSTOP after a (.*), .*/, 'failover after a $1 and a freeze'],
  [/^conclave: full load, .*/, 'needless elections'],
  [/^Conclave: (put|transfer), (.*)/, "clerks' $1s on $2"],
  [/^Conclave: write to (.*), (.* connections?)$/, 'a write to $1 on $2'],
  [/^Conclave: write to (.*)/, 'a write to $1'],
  [/^Conclave: list (.*)/, 'a list of $1'],
  [/^conclave serve, 0 keys$/, 'the start of an empty server'],
  [/^conclave serve, (\d+) keys$/, 'a restart with $1 keys'],
  [/^conclave: (no|all) keys$/, 'memory with $1 keys'],
  [/^conclave: after a restart$/, 'memory after a restart'],
];

/** Redis does not replicate and wins nearly everywhere, so its wins come after etcd's. */
const PEERS = ['etcd', 'tuned etcd', 'redis'];
/** The sorting programs are lines of one table, and not columns. */
const SORTERS = ['GNU sort', 'DuckDB, ORDER BY'];

export interface Loss extends Figure {
  readonly rivals: readonly [Rival];
}

interface Pair {
  readonly ours: ReportedRow;
  readonly theirs: ReportedRow;
}

/** The statistic of a row, such as `p99`. It is empty if the column only names the system. */
const statisticOf = ({ cell }: ReportedRow): string => (cell?.group ? cell.column : '');

function subjectOf(row: ReportedRow, benchmark: string): string {
  const known = PHRASES.find(([pattern]) => pattern.test(row.name));
  if (known === undefined) return `${benchmark} "${row.cell?.case}"`;
  return row.name.replace(...known).replace(/\d{4,}/, (it) => Number(it).toLocaleString('en-US'));
}

function isLost(ratio: ReportedRow, rows: readonly ReportedRow[]): boolean {
  return ratio.median < 1 / LOSS_FACTOR || ratingOf(ratio, rows).verdict === 'slower';
}

function isBehind({ ours, theirs }: Pair): boolean {
  if (ours.unit.endsWith('/s')) return theirs.median > LOSS_FACTOR * ours.median;
  return COST_UNITS.includes(ours.unit) && ours.median > LOSS_FACTOR * theirs.median;
}

/** A figure without trials, such as a p99 or the memory, is compared by its plain factor. */
function lossOf(subject: string, { ours, theirs }: Pair, rows: readonly ReportedRow[]): Loss {
  const own = quantity('Conclave', ours, ours.unit);
  const rival = rivalOf(theirs, rows);
  const factor = printedValue(own.text) / printedValue(rival.text);
  const word = ours.unit.endsWith('/s')
    ? rival.label
    : /^m?s$/.test(ours.unit)
      ? 'as long'
      : 'as much';
  const text = Number.isFinite(factor) ? `${formatFactor(factor)}× ${word}` : 'more';
  const rating = rival.rating ?? { verdict: 'too few trials', text };
  const title = subject.replace(/^./, (first) => first.toUpperCase());
  return { title, ours: own, rivals: [{ ...rival, rating }] };
}

/**
 * Returns the losses in one line of a table. A lost ratio stands for the whole line. Otherwise each
 * figure counts, such as a p99 or the worst trial.
 */
function lossesInCase(rows: readonly ReportedRow[], peer: string, benchmark: string): Loss[] {
  const pairs = rows
    .filter((row) => systemOf(row) === 'conclave')
    .flatMap((ours) => {
      const isSame = (it: ReportedRow) =>
        it.unit === ours.unit && statisticOf(it) === statisticOf(ours);
      const theirs = rows.find((row) => systemOf(row) === peer && isSame(row));
      return theirs === undefined ? [] : [{ ours, theirs }];
    });
  const ratio = rows.find(({ cell }) => cell?.ratio && cell.column.toLowerCase() === peer);
  const [first] = pairs;
  const isWholeLine = first && ratio && (isLost(ratio, rows) || isBehind(first));
  return (isWholeLine ? [first] : pairs.filter(isBehind)).map((pair) => {
    const statistic = statisticOf(pair.ours);
    const suffix = /^(p\d|worst)/.test(statistic) ? `, ${statistic}` : '';
    return lossOf(subjectOf(pair.ours, benchmark) + suffix, pair, rows);
  });
}

function lossesTo(peer: string, { name, rows }: BenchmarkReport): Loss[] {
  const cases = new Set(rows.flatMap(({ cell }) => cell?.case ?? []));
  const rowsOf = (label: string) => rows.filter(({ cell }) => cell?.case === label);
  return [...cases].flatMap((label) => lossesInCase(rowsOf(label), peer, name));
}

function lossesInSorting({ rows }: BenchmarkReport): Loss[] {
  const ours = rows.find(({ name }) => name === 'conclave mapreduce sort');
  if (ours === undefined) return [];
  const pairs = rows
    .filter(({ name }) => SORTERS.includes(name))
    .map((theirs) => ({ ours, theirs }));
  return pairs.filter(isBehind).map((pair) => lossOf('sorting a log', pair, []));
}

/** Returns all losses. Those to one system are sorted by size, so a cut list keeps the largest. */
export function lossesOf(reports: readonly BenchmarkReport[]): Loss[] {
  const sizeOf = ({ ours, rivals: [rival] }: Loss) => Math.abs(Math.log(ours.value / rival.value));
  const toPeers = PEERS.flatMap((peer) => {
    return reports.flatMap((it) => lossesTo(peer, it)).sort((a, b) => sizeOf(b) - sizeOf(a));
  });
  return [...toPeers, ...reports.flatMap(lossesInSorting)];
}

export function remarksOn(losses: readonly Loss[]): string[] {
  const hasRedis = losses.some(({ rivals }) => rivals[0].label === 'Redis');
  return hasRedis ? ['Redis keeps only one copy.'] : [];
}

/** If no other system ran, returns the figures in which Conclave usually loses. */
export function costsOf(reports: readonly BenchmarkReport[]): Figure[] {
  const report = reports.find(({ name }) => name === 'throughput');
  if (!report || report.rows.some((row) => PEERS.includes(systemOf(row) ?? ''))) return [];
  return [
    ...figureOf(report, 'Writes, 1 client', 'SET, 1 client, pipeline 1'),
    ...figureOf(report, 'First writes after a start', 'SET, cold start'),
    ...figureOf(report, 'Idle memory', 'idle, memory'),
  ];
}
