/**
 * Picks the main results from the reports of `throughput` and `failover`, for the HTML report, the
 * terminal and the README. Conclave is compared only with systems that ran in the same benchmark.
 */
import type { BenchmarkReport, ReportedRow } from './runner.js';
import { counted, formatMedian, formatRatio, type Summary, summarise } from './statistics.js';
import { MISSING, plainTable, RATIO_TITLE, type Table } from './table.js';

export interface Quantity {
  readonly label: string;
  readonly value: number;
  /** The rounded value with its unit. */
  readonly text: string;
}

/** Another system's figure, with Conclave's relative speed in words. */
interface PeerFigure extends Quantity {
  readonly ratio: string;
  readonly isFaster: boolean;
}

export interface Headline {
  readonly title: string;
  /** How the figure was measured, such as `50 clients`. */
  readonly condition: string;
  readonly ours: Quantity;
  readonly etcd?: PeerFigure | undefined;
  /** Only failover depends on etcd's timeout. */
  readonly tunedEtcd?: PeerFigure | undefined;
  /** The latencies or the range behind Conclave's figure. */
  readonly details: readonly Quantity[];
}

type Rows = ReadonlyMap<string, ReportedRow>;

const HEADLINE_CLIENTS = 50;
const FAULTS = { SIGKILL: 'a kill', SIGSTOP: 'a freeze' };

export const listOf = (phrases: readonly string[]): string =>
  new Intl.ListFormat('en-GB').format(phrases);

function rowsByName(reports: readonly BenchmarkReport[]): Rows {
  const main = reports.filter(({ name }) => name === 'throughput' || name === 'failover');
  return new Map(main.flatMap(({ rows }) => rows.map((row) => [row.name, row])));
}

export function quantity(label: string, summary: Summary, unit: string): Quantity {
  const number = formatMedian(summary, summary.median < 100 ? 2 : 3);
  const suffix = unit.endsWith('/s') ? '/s' : unit === '%' ? unit : ` ${unit}`;
  return { label, value: summary.median, text: number + suffix };
}

function peerFigure(rows: Rows, peer: string, name: string): PeerFigure | undefined {
  const other = rows.get(`${peer}: ${name}`);
  if (other === undefined) return undefined;
  const row = rows.get(`${peer}: ${name.replace(/, median$/, '')}, ratio`);
  const ratio = row?.cell?.ratio ? formatRatio(row, row.cell.ratio, peer) : MISSING;
  const figure = quantity(other.cell?.group ?? peer, other, other.unit);
  return { ...figure, ratio, isFaster: (row?.median ?? 1) < 1 };
}

/** Returns each system's figure for a row. `name` lacks the prefix of the system. */
function figuresOf(rows: Rows, name: string) {
  const own = rows.get(`conclave: ${name}`);
  if (own === undefined) return undefined;
  const [etcd, tunedEtcd] = ['etcd', 'tuned etcd'].map((peer) => peerFigure(rows, peer, name));
  return { ours: quantity('Conclave', own, own.unit), etcd, tunedEtcd };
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

/** Returns those of the four headline figures that were measured. */
export function headlinesOf(reports: readonly BenchmarkReport[]): Headline[] {
  const rows = rowsByName(reports);
  return [
    throughputHeadline(rows, 'Writes', 'SET'),
    throughputHeadline(rows, 'Reads', 'GET'),
    failoverHeadline(rows, 'SIGKILL'),
    failoverHeadline(rows, 'SIGSTOP'),
  ].filter((headline) => headline !== undefined);
}

export function headlineTable(headlines: readonly Headline[]): Table {
  const peers = (['etcd', 'tunedEtcd'] as const).flatMap((key) => {
    const label = headlines.find((it) => it[key] !== undefined)?.[key]?.label;
    return label === undefined ? [] : [{ key, label }];
  });
  const lines = headlines.map((headline) => {
    const { title, condition, ours, details } = headline;
    const tail = details.at(-1);
    const others =
      peers.length > 0
        ? peers.flatMap(({ key }) => [headline[key]?.text, headline[key]?.ratio])
        : [tail && `${tail.label} ${tail.text}`];
    const label = `${title}, ${condition.replace('median of ', '')}`;
    return [label, ours.text, ...others.map((text) => text ?? MISSING)];
  });
  const titles = peers.length > 0 ? peers.flatMap(({ label }) => [label, RATIO_TITLE]) : [''];
  return plainTable(['Conclave', ...titles], lines);
}

/** Returns the sentences that the headline figures need: the protocols, and the timeouts. */
export function conditionsOf(reports: readonly BenchmarkReport[]): string[] {
  const rows = rowsByName(reports);
  const timeouts = reports.find(({ name }) => name === 'failover')?.configuration['timeouts'];
  const hasEtcd = [...rows.keys()].some((name) => name.startsWith('etcd: SET'));
  const ofEtcd = hasEtcd ? ", and etcd's use gRPC" : '';
  const protocol = `Conclave's writes and reads use the Redis protocol${ofEtcd}.`;
  return [
    ...(clientCounts(rows).length > 0 ? [protocol] : []),
    ...(timeouts === undefined ? [] : [`Election timeouts: ${timeouts}.`]),
  ];
}
