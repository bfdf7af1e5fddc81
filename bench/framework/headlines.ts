/**
 * Picks the main results from the reports of `throughput`, `election` and `failover`, for the HTML
 * report, the terminal and the README. Only a system that ran in the same benchmark gets a rating.
 */
import type { BenchmarkReport, ReportedRow } from './runner.js';
import { counted, formatMedian, type Summary, summarise } from './statistics.js';
import { MISSING, plainTable, RATIO_TITLE, type Table } from './table.js';
import { type Rating, ratingOf, systemOf } from './verdict.js';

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
}

export interface Headline extends Figure {
  readonly benchmark: string;
  /** The settings with which the figure was measured, and the flags that it could not apply. */
  readonly setup: string;
  /** The latencies or the range behind Conclave's figure. */
  readonly details: readonly Quantity[];
}

export const HEADLINE_CLIENTS = 50;
const FAULTS = { SIGKILL: 'a kill', SIGSTOP: 'a freeze' };

export const listOf = (phrases: readonly string[]): string =>
  new Intl.ListFormat('en-GB').format(phrases);

const rowOf = ({ rows }: BenchmarkReport, name: string): ReportedRow | undefined =>
  rows.find((row) => row.name === name);

export function quantity(label: string, summary: Summary, unit: string): Quantity {
  const number = formatMedian(summary, summary.median < 100 ? 2 : 3);
  const suffix = unit.endsWith('/s') ? '/s' : unit === '%' ? unit : ` ${unit}`;
  return { label, value: summary.median, text: number + suffix };
}

/** Returns another system's row as a rival. Only the first row of its case has the rating. */
export function rivalOf(row: ReportedRow, rows: readonly ReportedRow[], name: string): Rival {
  const system = systemOf(row);
  const line = rows.filter(({ cell }) => cell?.case === row.cell?.case);
  const ratio = line.find(({ cell }) => cell?.ratio && cell.column.toLowerCase() === system);
  const isRated = ratio !== undefined && line.find((it) => systemOf(it) === system) === row;
  const rating = isRated ? ratingOf(ratio, line, (it) => quantity('', it, '').text) : undefined;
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

function failoverHeadlines(report: BenchmarkReport): Unlabelled[] {
  const { servers = 'servers', timeouts = 'as shipped' } = report.configuration;
  return Object.entries(FAULTS).flatMap(([fault, words]) => {
    const rows = report.rows.filter(({ name }) => name.endsWith(`: ${fault}, median`));
    const trials = counted(Math.min(...rows.map(({ samples = [] }) => samples.length)), 'trial');
    return figureOf(report, `Failover after ${words}, ${trials}`, `${fault}, median`).map((it) => {
      const setup = `${servers}, timeouts: ${timeouts}`;
      return { ...it, setup, details: rangeOf(rows[0] as ReportedRow) };
    });
  });
}

/** The report has a row of the paper only for plain Raft in the paper's setup. */
function electionHeadlines(report: BenchmarkReport): Unlabelled[] {
  return report.rows.flatMap((row) => {
    if (row.headline === undefined) return [];
    const paper = rowOf(report, `paper, ${row.name}`);
    const rivals = paper ? [rivalOf(paper, [], 'Raft paper')] : [];
    const ours = quantity('Conclave', row, row.unit);
    return { ...row.headline, ours, rivals, details: rangeOf(row) };
  });
}

const SOURCES = [
  { benchmark: 'throughput', subject: 'Writes and reads', pick: throughputHeadlines },
  { benchmark: 'failover', subject: 'Failover', pick: failoverHeadlines },
  { benchmark: 'election', subject: 'Election time', pick: electionHeadlines },
];

/** Adds the limits of a report: its notes on small samples, and the flags that it ignored. */
function withLimits(setup: string, { notes, ignoredFlags = [] }: BenchmarkReport): string {
  const shortfalls = notes.flatMap(
    (note) => /^(Too few trials|Time ran out)/.exec(note)?.[0] ?? [],
  );
  const ignored = ignoredFlags.length > 0 ? [`cannot apply ${listOf(ignoredFlags)}`] : [];
  const some = shortfalls.length > 0 ? [`${listOf(shortfalls).toLowerCase()} in some cases`] : [];
  return `${[setup, ...some, ...ignored].join('; ')}.`;
}

/** Returns those of the seven headline figures that were measured. */
export function headlinesOf(reports: readonly BenchmarkReport[]): Headline[] {
  return SOURCES.flatMap(({ benchmark, pick }) => {
    const report = reports.find(({ name }) => name === benchmark);
    if (report === undefined) return [];
    return pick(report).map((it) => ({ ...it, benchmark, setup: withLimits(it.setup, report) }));
  });
}

/** Returns one sentence on the headlines' settings for each benchmark. */
export function setupsOf(reports: readonly BenchmarkReport[]): string[] {
  return SOURCES.flatMap(({ benchmark, subject, pick }) => {
    const report = reports.find(({ name }) => name === benchmark);
    const setups = [...new Set(report && pick(report).map(({ setup }) => setup))].join('; ');
    return report && setups !== '' ? `${subject}: ${withLimits(setups, report)}` : [];
  });
}

export function figureTable(figures: readonly Figure[]): Table {
  const lines = figures.flatMap(({ title, ours, rivals }) => {
    if (rivals.length === 0) return [[title, ours.text, MISSING, MISSING]];
    return rivals.map(({ label, text, rating }, at) => {
      const own = at === 0 ? [title, ours.text] : ['', ''];
      return [...own, `${label}: ${text}`, rating?.text ?? MISSING];
    });
  });
  // Without other systems, the last columns are empty.
  const titles = ['Conclave', 'rival', RATIO_TITLE].filter((_, at) => {
    return lines.some((line) => line[at + 1] !== MISSING);
  });
  return plainTable(
    titles,
    lines.map((line) => line.slice(0, titles.length + 1)),
  );
}

const ELECTION_AND_FAILOVER =
  'Election time ends when every node knows the new leader, while failover is the longest gap ' +
  "in a client's writes when a whole server fails.";

const FAILOVER_RATIO =
  "Conclave's failover is CPU-bound, while etcd waits for its timer, so their ratio " +
  'depends on the machine.';

/** Returns the sentences that explain the figures of failover. */
export function definitionsOf(headlines: readonly Headline[]): string[] {
  const failover = headlines.find(({ benchmark }) => benchmark === 'failover');
  if (failover === undefined) return [];
  return [ELECTION_AND_FAILOVER, ...(failover.rivals.length > 0 ? [FAILOVER_RATIO] : [])];
}
