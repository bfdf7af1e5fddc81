/**
 * Finds every result in which another system beats Conclave. The lists come from the tables
 * themselves, so a new benchmark or case cannot be left out.
 */
import { listOf, quantity } from './headlines.js';
import type { BenchmarkReport, ReportedRow } from './runner.js';
import { summarise } from './statistics.js';
import { ratingOf, systemOf } from './verdict.js';

/** Conclave loses if it is behind by more than this factor, even without a verdict. */
const LOSS_FACTOR = 1.1;
/** The units of times and costs, where less is better. */
const COST_UNITS = ['ms', 's', 'MB', '%', 'elections'];

/** The usual cases in words. Other cases keep their label from the table. */
const PHRASES: readonly (readonly [rowName: RegExp, phrase: string])[] = [
  [/^conclave: SET, (\d+ clients?), pipeline 1.*/, 'writes with $1'],
  [/^conclave: GET, (\d+ clients?), pipeline 1.*/, 'reads with $1'],
  [/^conclave: SET, cold start.*/, 'the first writes after a start'],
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

/** The README names only the losses with these subjects. */
const MAIN_SUBJECTS =
  /^((writes|reads) with 50 clients|idle memory|failover after a (kill|freeze|planned stop))$/;

interface Loss {
  readonly benchmark: string;
  readonly subject: string;
  readonly figures: string;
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

function isBehind({ ours, theirs }: { ours: ReportedRow; theirs: ReportedRow }): boolean {
  if (ours.unit.endsWith('/s')) return theirs.median > LOSS_FACTOR * ours.median;
  return COST_UNITS.includes(ours.unit) && ours.median > LOSS_FACTOR * theirs.median;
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
  const lossOf = ({ ours, theirs }: (typeof pairs)[number], prefix = ''): Loss => {
    const [own, other] = [ours, theirs].map((row) => {
      // The worst trial is one value, so the spread of the runs does not round it.
      const summary = statisticOf(row) === 'worst' ? summarise([row.median]) : row;
      return quantity('', summary, row.unit).text;
    });
    const figures = own === other ? '' : ` (${own} against ${other})`;
    return { benchmark, subject: prefix + subjectOf(ours, benchmark), figures };
  };
  const [first] = pairs;
  if (first && ratio && (isLost(ratio, rows) || isBehind(first))) return [lossOf(first)];
  return pairs.filter(isBehind).map((pair) => {
    const statistic = statisticOf(pair.ours);
    return lossOf(
      pair,
      /^(p\d|worst)/.test(statistic) ? `the ${statistic.replace('worst', 'worst trial')} of ` : '',
    );
  });
}

function lossesTo(peer: string, reports: readonly BenchmarkReport[]): Loss[] {
  return reports.flatMap(({ name, rows }) => {
    const cases = new Set(rows.flatMap(({ cell }) => cell?.case ?? []));
    const rowsOf = (label: string) => rows.filter(({ cell }) => cell?.case === label);
    return [...cases].flatMap((label) => lossesInCase(rowsOf(label), peer, name));
  });
}

function describe(losses: readonly Loss[]): string {
  return listOf(losses.map(({ subject, figures }) => subject + figures));
}

/** Redis does not replicate and wins nearly everywhere, so only two loads have their figures. */
function describeRedis(reports: readonly BenchmarkReport[]): string {
  const isRatio = ({ cell }: ReportedRow) => cell?.ratio !== undefined && cell.column === 'Redis';
  const loads = reports.flatMap(({ rows }) => rows.filter(isRatio));
  const lost = loads.filter(({ median }) => median < 1 / LOSS_FACTOR).length;
  const costs = lossesTo('redis', reports).flatMap(({ benchmark, subject, figures }) => {
    const isNamed = /^idle|^(writes|reads) with 50 clients/.test(subject);
    return benchmark !== 'throughput' || isNamed ? subject + figures : [];
  });
  return listOf([
    ...costs,
    ...(lost > 0 ? [`the throughput of ${lost} of the ${loads.length} measured loads`] : []),
  ]);
}

/** The sorting programs are lines of one table, and not columns. */
function describeSort(rows: readonly ReportedRow[], rival: string): string {
  const [ours, theirs] = ['conclave mapreduce sort', rival].map((name) => {
    const row = rows.find((it) => it.name === name);
    return row && quantity('', row, row.unit);
  });
  const isLost = ours && theirs && ours.value > LOSS_FACTOR * theirs.value;
  return isLost ? `sorting a log (${ours.text} against ${theirs.text})` : '';
}

/** Returns the sentences on where Conclave loses. Without another system, it names the costs. */
export function weaknessOf(reports: readonly BenchmarkReport[]): string | undefined {
  const rows = reports.flatMap((report) => report.rows);
  const lists = [
    ['etcd', describe(lossesTo('etcd', reports))],
    ['the tuned etcd', describe(lossesTo('tuned etcd', reports))],
    ['an unreplicated Redis', describeRedis(reports)],
    ['GNU sort', describeSort(rows, 'GNU sort')],
    ['DuckDB', describeSort(rows, 'DuckDB, ORDER BY')],
  ].filter(([, list]) => list !== '');
  if (lists.length === 0) {
    const hasRival = rows.some((row) => ![undefined, 'conclave'].includes(systemOf(row)));
    return hasRival
      ? 'Conclave is not clearly behind in any of these main results.'
      : costsOf(rows);
  }
  const sentences = lists.map(([peer, list], at) => {
    return `${at === 0 ? 'By the medians, Conclave' : 'It'} loses to ${peer} in ${list}.`;
  });
  return sentences.join(' ');
}

/** Returns one sentence with the main losses to etcd, or undefined if there are none. */
export function mainLossesOf(reports: readonly BenchmarkReport[]): string | undefined {
  const isMain = ({ subject }: Loss): boolean => MAIN_SUBJECTS.test(subject);
  const toEtcd = lossesTo('etcd', reports).filter(isMain);
  const isNew = (loss: Loss): boolean => !toEtcd.some((it) => it.subject === loss.subject);
  const toTuned = lossesTo('tuned etcd', reports).filter(isMain).filter(isNew);
  const parts = [
    ...(toEtcd.length > 0 ? [`to etcd in ${describe(toEtcd)}`] : []),
    ...(toTuned.length > 0 ? [`to the tuned etcd in ${describe(toTuned)}`] : []),
  ];
  return parts.length > 0 ? `By the medians, Conclave loses ${parts.join(', and ')}.` : undefined;
}

function costsOf(rows: readonly ReportedRow[]): string | undefined {
  const names = ['SET, cold start', 'SET, 1 client, pipeline 1', 'idle, memory'];
  const [cold, warm, memory] = names.map((name) => {
    const row = rows.find((it) => it.name === `conclave: ${name}`);
    return row && quantity('', row, row.unit);
  });
  const costs = [
    ...(cold && warm && warm.value > LOSS_FACTOR * cold.value
      ? [`one client's first writes after a start (${cold.text}, against ${warm.text} later)`]
      : []),
    ...(memory ? [`idle memory (${memory.text})`] : []),
  ];
  return costs.length === 0 ? undefined : `Conclave is weakest in ${listOf(costs)}.`;
}
