/**
 * Picks the main results from the reports of `throughput`, `election` and `failover`, for the HTML
 * report, the terminal and the README. Only a system that ran in the same benchmark gets a rating.
 */
import { listText } from '../../src/runtime/support/list-of.js';
import type { BenchmarkReport, ReportedRow } from './runner.js';
import { counted, type Summary, summarise } from './statistics.js';
import { MISSING, plainTable, RATIO_TITLE, type Table } from './table.js';
import { formatFigure, type Rating, ratingOf, systemOf } from './verdict.js';

export interface Quantity {
  readonly label: string;
  readonly value: number;
  /** The rounded value with its unit. */
  readonly text: string;
}

/** Another system's figure. */
export interface Rival extends Quantity {
  readonly rowName: string;
  readonly rating: Rating | undefined;
}

/** One of Conclave's results. It has a line in a table for each rival. */
export interface Figure {
  readonly title: string;
  readonly ours: Quantity;
  /** The strongest comes last. Only failover has a tuned etcd. */
  readonly rivals: readonly Rival[];
  /** True if the figure comes from threads, so it must not be compared with the others. */
  readonly isOnThreads?: boolean;
  /** Why a figure without a rating is inconclusive. */
  readonly shortfall?: string | undefined;
}

export interface Headline extends Figure {
  readonly benchmark: string;
  /** The settings with which the figure was measured, and the flags that it could not apply. */
  readonly setup: string;
  /** The latencies or the range behind Conclave's figure. */
  readonly details: readonly Quantity[];
}

export const THREADS_TITLE = 'Separately, on threads';
export const HEADLINE_CLIENTS = 50;
const FAULTS = { SIGKILL: 'a kill', SIGSTOP: 'a freeze' };

const rowOf = ({ rows }: BenchmarkReport, name: string): ReportedRow | undefined =>
  rows.find((row) => row.name === name);

export function quantity(label: string, summary: Summary, unit: string): Quantity {
  const number = formatFigure(summary);
  const suffix = unit.endsWith('/s') ? '/s' : unit === '%' ? unit : ` ${unit}`;
  return { label, value: summary.median, text: number + suffix };
}

/** Returns another system's row as a rival. Only the first row of its case has the rating. */
export function rivalOf(row: ReportedRow, rows: readonly ReportedRow[], name: string): Rival {
  const system = systemOf(row);
  const line = rows.filter(({ cell }) => cell?.case === row.cell?.case);
  const ratio = line.find(({ cell }) => cell?.ratio && cell.column.toLowerCase() === system);
  const isRated = ratio !== undefined && line.find((it) => systemOf(it) === system) === row;
  const rating = isRated ? ratingOf(ratio, line) : undefined;
  const label = system?.replace('redis', 'Redis') ?? name.replace(/,.*/, '');
  return { ...quantity(label, row, row.unit), rowName: row.name, rating };
}

/** Returns each system's figure for a row. `name` lacks the prefix of the system. */
export function figureOf(report: BenchmarkReport, title: string, name: string): Figure[] {
  const own = rowOf(report, `conclave: ${name}`) ?? rowOf(report, `Conclave: ${name}`);
  if (own === undefined) return [];
  const rivals = ['etcd', 'tuned etcd'].flatMap((peer) => {
    const row = rowOf(report, `${peer}: ${name}`);
    return row === undefined ? [] : rivalOf(row, report.rows, peer);
  });
  return [{ title, ours: quantity('Conclave', own, own.unit), rivals }];
}

function rangeOf({ samples, values }: ReportedRow): Quantity[] {
  const { min, max } = summarise(samples ?? values);
  return [
    quantity('fastest trial', summarise([min]), 'ms'),
    quantity('slowest trial', summarise([max]), 'ms'),
  ];
}

type Unlabelled = Omit<Headline, 'benchmark'>;

function throughputHeadlines(report: BenchmarkReport): Unlabelled[] {
  // `--clients` replaces the usual numbers of clients.
  const pattern = /^conclave: SET, (\d+) clients?, pipeline 1$/;
  const counts = report.rows.flatMap(({ name }) => pattern.exec(name)?.[1] ?? []);
  const clients = counted(counts.length === 1 ? Number(counts[0]) : HEADLINE_CLIENTS, 'client');
  return Object.entries({ SET: 'Writes', GET: 'Reads' }).flatMap(([command, title]) => {
    const name = `${command}, ${clients}, pipeline 1`;
    const details = ['p50', 'p99'].flatMap((statistic) => {
      const row = rowOf(report, `conclave: ${name}, ${statistic}`);
      return row === undefined ? [] : [quantity(`${statistic} latency`, row, row.unit)];
    });
    return figureOf(report, `${title}, ${clients}`, name).map((figure) => {
      const protocols = `Redis protocol${figure.rivals.length > 0 ? " against etcd's gRPC" : ''}`;
      return { ...figure, setup: `${protocols}, ${report.title}`, details };
    });
  });
}

/** A flag that only `election` could apply, such as `--loss`, changes only the threads' times. */
function hasElectionTime(signal: string, reports: readonly BenchmarkReport[]): boolean {
  const failover = reports.find(({ name }) => name === 'failover');
  const election = reports.find(({ name }) => name === 'election');
  if (!failover || !rowOf(failover, `conclave: ${signal} election, median`)) return false;
  const ignored = failover.ignoredFlags ?? [];
  return !election || ignored.every((flag) => election.ignoredFlags?.includes(flag));
}

function failoverHeadlines(
  report: BenchmarkReport,
  reports: readonly BenchmarkReport[],
): Unlabelled[] {
  const { servers = 'servers', timeouts = 'as shipped' } = report.configuration;
  const setup = `${servers}, timeouts: ${timeouts}`;
  const headlineOf = (title: string, name: string): Unlabelled[] =>
    figureOf(report, title, name).map((figure) => {
      const own = rowOf(report, `conclave: ${name}`) as ReportedRow;
      return { ...figure, setup, details: rangeOf(own) };
    });
  return Object.entries(FAULTS).flatMap(([signal, words]) => {
    const rows = report.rows.filter(({ name }) => name.endsWith(`: ${signal}, median`));
    const trials = counted(Math.min(...rows.map(({ samples = [] }) => samples.length)), 'trial');
    const election = headlineOf(`Election time after ${words}`, `${signal} election, median`);
    return [
      ...(hasElectionTime(signal, reports) ? election : []),
      ...headlineOf(`Failover after ${words}, ${trials}`, `${signal}, median`),
    ];
  });
}

function shortfallOf(row: ReportedRow, report: BenchmarkReport): string | undefined {
  if ((row.samples?.length ?? 0) < (row.headline?.trialsMin ?? 0)) return 'too few trials';
  return rowOf(report, row.name.replace(/median$/, 'unfinished')) && 'time ran out';
}

/** The report has a row of the paper only for plain Raft in the paper's setup. */
function threadHeadlinesOf(row: ReportedRow, report: BenchmarkReport): Unlabelled[] {
  if (row.headline === undefined) return [];
  const { title, setup } = row.headline;
  const paper = rowOf(report, `paper, ${row.name}`);
  const rivals = paper ? [rivalOf(paper, [], 'Raft paper')] : [];
  const ours = quantity('Conclave', row, row.unit);
  const shortfall = shortfallOf(row, report);
  return [{ title, setup, ours, rivals, details: rangeOf(row), shortfall, isOnThreads: true }];
}

function threadHeadlines(
  report: BenchmarkReport,
  reports: readonly BenchmarkReport[],
): Unlabelled[] {
  return report.rows.flatMap((row) => {
    const signal = row.headline?.substituteFor;
    const isReplaced = signal !== undefined && hasElectionTime(signal, reports);
    return isReplaced ? [] : threadHeadlinesOf(row, report);
  });
}

/** The title of each time on threads, and how its setup differs, by the signal that it mimics. */
const THREAD_TIMES: Readonly<Record<string, readonly [title: string | undefined, why: string]>> = {
  SIGKILL: [
    'A thread is killed',
    'all replicas are in one process, which notices at once that a thread has ended',
  ],
  SIGSTOP: [
    'A thread freezes',
    'the leader of a one-process server holds a read lease, so the others wait for their timeout',
  ],
  none: [undefined, "this is the Raft paper's experiment, without Conclave's failure detector"],
};

/** Returns all election times on threads if the failover trials have their own, or else none. */
export function otherElectionTimes(reports: readonly BenchmarkReport[]): Headline[] {
  const report = reports.find(({ name }) => name === 'election');
  if (!report || !Object.keys(FAULTS).every((it) => hasElectionTime(it, reports))) return [];
  return report.rows.flatMap((row) => {
    const [title, why] = THREAD_TIMES[row.headline?.substituteFor ?? 'none'] ?? [];
    return threadHeadlinesOf(row, report).map((it) => {
      const setup = `Unlike above, ${why}. Setup: ${withLimits(it.setup, report)}`;
      return { ...it, title: title ?? it.title, benchmark: report.name, setup };
    });
  });
}

const SOURCES = [
  { benchmark: 'throughput', subject: 'Writes and reads', pick: throughputHeadlines },
  { benchmark: 'failover', subject: 'Failover trials', pick: failoverHeadlines },
  { benchmark: 'election', subject: 'Separately', pick: threadHeadlines },
];

/** Adds the flags that the benchmark ignored. */
function withLimits(setup: string, { ignoredFlags = [] }: BenchmarkReport): string {
  const ignored = ignoredFlags.length > 0 ? [`cannot apply ${listText(ignoredFlags)}`] : [];
  return `${[setup, ...ignored].join('; ')}.`;
}

/** Returns those of the headline figures that were measured. */
export function headlinesOf(reports: readonly BenchmarkReport[]): Headline[] {
  return SOURCES.flatMap(({ benchmark, pick }) => {
    const report = reports.find(({ name }) => name === benchmark);
    if (report === undefined) return [];
    return pick(report, reports).map((headline) => {
      return { ...headline, benchmark, setup: withLimits(headline.setup, report) };
    });
  });
}

/** Returns one sentence on the headlines' settings for each benchmark. */
export function setupsOf(reports: readonly BenchmarkReport[]): string[] {
  return SOURCES.flatMap(({ benchmark, subject, pick }) => {
    const report = reports.find(({ name }) => name === benchmark);
    const headlines = report ? pick(report, reports) : [];
    const setups = [...new Set(headlines.map(({ setup }) => setup))].join('; ');
    return report && setups !== '' ? `${subject}: ${withLimits(setups, report)}` : [];
  });
}

function linesOf({ title, ours, rivals, shortfall = MISSING }: Figure): string[][] {
  if (rivals.length === 0) return [[title, ours.text, MISSING, shortfall]];
  return rivals.map(({ label, text, rating }, at) => {
    const own = at === 0 ? [title, ours.text] : ['', ''];
    return [...own, `${label}: ${text}`, rating?.text ?? shortfall];
  });
}

/** The figures of threads come last, under a heading of their own. */
export function figureTable(figures: readonly Figure[]): Table {
  const main = figures.filter(({ isOnThreads }) => !isOnThreads).flatMap(linesOf);
  const apart = figures.filter(({ isOnThreads }) => isOnThreads).flatMap(linesOf);
  const lines = [
    ...main,
    ...(apart.length > 0 ? [[`${THREADS_TITLE}:`, '', '', '']] : []),
    ...apart,
  ];
  // Without other systems, the last columns are empty.
  const titles = ['Conclave', 'rival', RATIO_TITLE];
  const last = titles.findLastIndex((_, at) => {
    return [...main, ...apart].some((line) => line[at + 1] !== MISSING);
  });
  return plainTable(
    titles.slice(0, last + 1),
    lines.map((line) => line.slice(0, last + 2)),
  );
}

const ELECTION_AND_FAILOVER =
  'Election time lasts from the signal until the new leader logs its victory. Failover is the ' +
  "longest gap in a client's writes in the same trials.";

const FAILOVER_RATIO =
  "Conclave's failover is CPU-bound, while etcd waits for its timer, so their ratio " +
  'depends on the machine.';

const ON_THREADS = 'On threads, election time ends when every node knows the new leader.';

/** Returns the sentences that explain the figures of failover. */
export function definitionsOf(headlines: readonly Headline[]): string[] {
  const failover = headlines.find(({ benchmark }) => benchmark === 'failover');
  if (failover === undefined) return [];
  return [
    ELECTION_AND_FAILOVER,
    ...(failover.rivals.length > 0 ? [FAILOVER_RATIO] : []),
    ...(headlines.some(({ isOnThreads }) => isOnThreads) ? [ON_THREADS] : []),
  ];
}
