/**
 * Picks the main results from the reports of `throughput`, `election` and `failover`, for the HTML
 * report, the terminal and the README. Only a system that ran in the same benchmark gets a rating.
 */
import type { BenchmarkReport, ReportedRow } from './runner.js';
import { counted, formatMedian, type Summary, summarise } from './statistics.js';
import { MISSING, plainTable, RATIO_TITLE, type Table } from './table.js';
import { type Rating, ratingOf } from './verdict.js';

export interface Quantity {
  readonly label: string;
  readonly value: number;
  /** The rounded value with its unit. */
  readonly text: string;
}

/** Another system's figure. */
interface Rival extends Quantity {
  readonly rating: Rating | undefined;
}

export interface Headline {
  readonly title: string;
  /** How the figure was measured, such as `50 clients`. */
  readonly condition: string;
  readonly ours: Quantity;
  /** The strongest comes last. Only failover has a tuned etcd. */
  readonly rivals: readonly Rival[];
  /** The latencies or the range behind Conclave's figure. */
  readonly details: readonly Quantity[];
  /** For election time: plain Raft in the setup of the paper, and the paper's own figure. */
  readonly paperComparison?: readonly [measured: Quantity, published: Quantity];
}

type Rows = ReadonlyMap<string, ReportedRow>;

export const HEADLINE_CLIENTS = 50;
const BENCHMARKS = ['throughput', 'election', 'failover'];
const FAULTS = { SIGKILL: 'a kill', SIGSTOP: 'a freeze' };

export const listOf = (phrases: readonly string[]): string =>
  new Intl.ListFormat('en-GB').format(phrases);

function rowsByName(reports: readonly BenchmarkReport[]): Rows {
  const main = reports.filter(({ name }) => BENCHMARKS.includes(name));
  return new Map(main.flatMap(({ rows }) => rows.map((row) => [row.name, row])));
}

export function quantity(label: string, summary: Summary, unit: string): Quantity {
  const number = formatMedian(summary, summary.median < 100 ? 2 : 3);
  const suffix = unit.endsWith('/s') ? '/s' : unit === '%' ? unit : ` ${unit}`;
  return { label, value: summary.median, text: number + suffix };
}

function rivalOf(rows: Rows, peer: string, name: string): Rival | [] {
  const other = rows.get(`${peer}: ${name}`);
  if (other === undefined) return [];
  const ratio = rows.get(`${peer}: ${name.replace(/, median$/, '')}, ratio`);
  const rating = ratio && ratingOf(ratio, [...rows.values()]);
  return { ...quantity(other.cell?.group ?? peer, other, other.unit), rating };
}

/** Returns each system's figure for a row. `name` lacks the prefix of the system. */
function figuresOf(rows: Rows, name: string) {
  const own = rows.get(`conclave: ${name}`);
  if (own === undefined) return undefined;
  const rivals = ['etcd', 'tuned etcd'].flatMap((peer) => rivalOf(rows, peer, name));
  return { ours: quantity('Conclave', own, own.unit), rivals };
}

/** Returns the measured numbers of clients, which `--clients` can change. */
function clientCounts(rows: Rows): number[] {
  const pattern = /^conclave: SET, (\d+) clients?, pipeline 1$/;
  return [...rows.keys()].flatMap((name) => pattern.exec(name)?.[1] ?? []).map(Number);
}

function loadName(command: string, clients: number): string {
  return `${command}, ${counted(clients, 'client')}, pipeline 1`;
}

function throughputHeadline(rows: Rows, title: string, command: string): Headline | undefined {
  const counts = clientCounts(rows);
  const clients = counts.length === 1 ? (counts[0] as number) : HEADLINE_CLIENTS;
  const name = loadName(command, clients);
  const figures = figuresOf(rows, name);
  const details = ['p50', 'p99'].flatMap((statistic) => {
    const row = rows.get(`conclave: ${name}, ${statistic}`);
    return row === undefined ? [] : [quantity(`${statistic} latency`, row, row.unit)];
  });
  return figures && { title, condition: counted(clients, 'client'), ...figures, details };
}

function failoverHeadline(rows: Rows, fault: keyof typeof FAULTS): Headline | undefined {
  const figures = figuresOf(rows, `${fault}, median`);
  const samples = rows.get(`conclave: ${fault}, median`)?.samples;
  if (figures === undefined || samples === undefined) return undefined;
  const details = [
    quantity('fastest trial', summarise([Math.min(...samples)]), 'ms'),
    quantity('slowest trial', summarise([Math.max(...samples)]), 'ms'),
  ];
  const counts = [...rows.values()].flatMap((row) => {
    return row.name.endsWith(`: ${fault}, median`) ? (row.samples?.length ?? []) : [];
  });
  const [fewest, most] = [Math.min(...counts), Math.max(...counts)];
  const condition = `median of ${fewest < most ? `${fewest}–` : ''}${counted(most, 'trial')}`;
  return { title: `Failover after ${FAULTS[fault]}`, condition, ...figures, details };
}

function electionHeadline(rows: Rows): Headline | undefined {
  const labels = {
    'serve, leader killed': 'Conclave',
    '150–300 ms': 'plain Raft',
    'paper, 150–300 ms': 'Raft paper',
  };
  const [ours, measured, published] = Object.entries(labels).map(([name, label]) => {
    const row = rows.get(`${name}, median`);
    return row && quantity(label, row, row.unit);
  });
  if (!ours || !measured || !published) return undefined;
  const figures = {
    ours,
    rivals: [],
    details: [],
    paperComparison: [measured, published] as const,
  };
  return { title: 'Election time', condition: "the leader's thread killed", ...figures };
}

/** Returns those of the five headline figures that were measured. */
export function headlinesOf(reports: readonly BenchmarkReport[]): Headline[] {
  const rows = rowsByName(reports);
  return [
    throughputHeadline(rows, 'Writes', 'SET'),
    throughputHeadline(rows, 'Reads', 'GET'),
    electionHeadline(rows),
    failoverHeadline(rows, 'SIGKILL'),
    failoverHeadline(rows, 'SIGSTOP'),
  ].filter((headline) => headline !== undefined);
}

/** Has one line for each rival of a figure. Without any rival, it shows a detail instead. */
export function headlineTable(headlines: readonly Headline[]): Table {
  const hasRivals = headlines.some(({ rivals }) => rivals.length > 0);
  const lines = headlines.flatMap(
    ({ title, condition, ours, rivals, details, paperComparison }) => {
      const own = [`${title}, ${condition.replace(/^median of /, '')}`, ours.text];
      const named = (it?: Quantity): string => (it ? `${it.label}: ${it.text}` : MISSING);
      const compared = rivals.map((it, at) => {
        return [...(at === 0 ? own : ['', '']), named(it), it.rating?.text ?? MISSING];
      });
      if (compared.length > 0) return compared;
      const rest = (it?: Quantity): string[] => [named(it), ...(hasRivals ? [MISSING] : [])];
      if (paperComparison === undefined) return [[...own, ...rest(details.at(-1))]];
      const [measured, published] = paperComparison;
      const plain = [`${title}, plain Raft, the paper's setup`, measured.text, ...rest(published)];
      return [[...own, ...rest()], plain];
    },
  );
  return plainTable(['Conclave', ...(hasRivals ? ['rival', RATIO_TITLE] : [''])], lines);
}

export const ELECTION_AND_FAILOVER =
  'Election time ends when every node knows the new leader, while failover is the longest gap ' +
  "in a client's writes when a whole server fails.";

export const FAILOVER_RATIO =
  "Conclave's failover is CPU-bound, while etcd waits for its timer, so their ratio " +
  'depends on the machine.';

/** Returns the sentences that the headline figures need: definitions, protocols and timeouts. */
export function conditionsOf(reports: readonly BenchmarkReport[]): string[] {
  const rows = rowsByName(reports);
  const timeouts = reports.find(({ name }) => name === 'failover')?.configuration['timeouts'];
  const hasEtcd = (load: string) => [...rows.keys()].some((it) => it.startsWith(`etcd: ${load}`));
  const ofEtcd = hasEtcd('SET') ? ", and etcd's use gRPC" : '';
  const protocol = `Conclave's writes and reads use the Redis protocol${ofEtcd}.`;
  return [
    ...(clientCounts(rows).length > 0 ? [protocol] : []),
    ...(timeouts === undefined ? [] : [ELECTION_AND_FAILOVER, `Election timeouts: ${timeouts}.`]),
    ...(hasEtcd('SIG') ? [FAILOVER_RATIO] : []),
  ];
}
