/**
 * Renders saved results as the Markdown of the documentation. A document marks each generated
 * passage with `<!-- results: NAME -->` and `<!-- end -->`.
 */
import { listText } from '../../src/runtime/support/list-of.js';
import { hanging } from '../../src/tools/cli/hanging.js';
import type { BenchmarkDocument } from '../framework/document.js';
import {
  definitionsOf,
  type Figure,
  figureOf,
  figureTable,
  headlinesOf,
  quantity,
  setupsOf,
} from '../framework/headlines.js';
import { lossesOf, sizeOf } from '../framework/losses.js';
import { machineLine } from '../framework/machine.js';
import type { BenchmarkReport } from '../framework/runner.js';
import { groupBy, type Table } from '../framework/table.js';
import { publishable } from './publishable.js';
import { OVERVIEW, STEPS } from './steps.js';

/** The results of one step. */
export interface StepResult extends BenchmarkDocument {
  readonly step: string;
  /** The arguments of `conclave bench`. */
  readonly command: string;
  /** True if the step ran with the short settings of `--quick`. */
  readonly isQuick: boolean;
}

export type Results = ReadonlyMap<string, StepResult>;

const NO_RESULTS = 'Run `npm run bench:publish` to add results to this page.';

const wrap = (text: string): string => hanging('', text, 100);

/** Returns the published part of a step's reports. */
export function reportsOf(results: Results, step: string): BenchmarkReport[] {
  const { omitted } = STEPS.find(({ name }) => name === step) ?? {};
  return results.get(step)?.benchmarks.map((report) => publishable(report, omitted)) ?? [];
}

/** Renders a table without column groups, with the padding that the formatter would give it. */
function markdownTable({ columns, lines }: Table): string {
  const titles = columns.map(({ title }) => title);
  const rows = [['', ...titles], ...lines.map(({ label, cells }) => [label, ...cells])].map((row) =>
    row.map((cell) => cell.replaceAll('|', '\\|')),
  );
  const widths = ['', ...titles].map((_, at) => {
    return Math.max(3, ...rows.map((row) => row[at]?.length ?? 0));
  });
  const [head = [], ...body] = rows.map((row) =>
    widths.map((width, at) => (row[at] ?? '')[at === 0 ? 'padEnd' : 'padStart'](width)),
  );
  const rule = widths.map((width, at) => (at === 0 ? '-' : ':').padStart(width, '-'));
  return [head, rule, ...body].map((cells) => `| ${cells.join(' | ')} |`).join('\n');
}

/** Returns a warning if one of the steps was a quick run or ran on a busy machine. */
export function warningOf(results: Results, steps: readonly string[]): string | undefined {
  const chosen = steps.flatMap((step) => results.get(step) ?? []);
  const flaws = [
    ...(chosen.some(({ isQuick }) => isQuick) ? ['a quick run'] : []),
    ...(chosen.some(({ load }) => load?.isBusy) ? ['a busy machine'] : []),
  ];
  return flaws.length > 0 ? `Preliminary results, from ${flaws.join(' on ')}.` : undefined;
}

function boldWarningsOf(results: Results, steps: readonly string[]): string[] {
  const warning = warningOf(results, steps);
  return warning === undefined ? [] : [`**${warning}**`];
}

/** Returns the command line of a step's results, or the one that would measure them. */
export function commandOf(results: Results, step: string): string {
  const words = results.get(step)?.command ?? STEPS.find(({ name }) => name === step)?.full;
  return `npm start -- bench ${words}`;
}

/** Returns the command of the overview, its table and its settings. */
function overview(results: Results): string {
  const line = `    ${commandOf(results, OVERVIEW)}`;
  const reports = reportsOf(results, OVERVIEW);
  const headlines = headlinesOf(reports);
  if (headlines.length === 0) return line;
  const warnings = boldWarningsOf(results, [OVERVIEW]);
  const text = [...warnings, ...setupsOf(reports), ...definitionsOf(headlines)].join(' ');
  const table = markdownTable(figureTable(headlines));
  return [line, table, wrap(text)].join('\n\n');
}

/** Names the commits and the machines of the results. */
export function provenance(results: Results): string {
  const all = [...results.values()];
  if (all.length === 0) return NO_RESULTS;
  const setupOf = ({ machine, versions }: StepResult): string =>
    `${machineLine(machine)}, with Node.js ${versions['node']}`;
  const sentences = [...new Set(all.map(setupOf))].map((setup, at) => {
    const steps = all.filter((it) => setupOf(it) === setup);
    const commits = [...new Set(steps.map(({ commit }) => commit ?? 'unknown'))];
    const days = listText([...new Set(steps.flatMap(({ date }) => date?.slice(0, 10) ?? []))]);
    const names = listText(steps.map(({ step }) => step));
    const start = at === 0 ? 'Measured' : `The results of ${names} were measured`;
    const origin = `${commits.length === 1 ? 'commit' : 'commits'} ${listText(commits)}`;
    return `${start} on ${days} at ${origin} on ${setup}.`;
  });
  const percent = Math.max(...all.map(({ load }) => load?.cpuPercent ?? 0));
  const load = `Other programs used at most ${percent}% of the CPU when a benchmark started.`;
  return wrap([...sentences, load].join(' '));
}

/**
 * Lists the losses in the published tables, except for the overview's short run. Each case has its
 * largest loss to each product. Percentiles count separately, so that they hide no lost rate.
 */
export function publishedLosses(results: Results): Figure[] {
  const all = STEPS.filter(({ name }) => name !== OVERVIEW).flatMap(({ name, setting }) =>
    lossesOf(reportsOf(results, name)).map((loss) => {
      return setting === undefined ? loss : { ...loss, title: `${loss.title}, ${setting}` };
    }),
  );
  const cases = groupBy(all, ({ subject, isPercentile, rivals }) =>
    [subject, isPercentile, rivals[0].label.replace('tuned ', '')].join(),
  );
  return cases.map((it) => it.reduce((a, b) => (sizeOf(b) > sizeOf(a) ? b : a)));
}

function losses(results: Results): string {
  const figures = publishedLosses(results);
  if (figures.length === 0) return NO_RESULTS;
  const warnings = boldWarningsOf(results, [...results.keys()]);
  return [markdownTable(figureTable(figures)), ...warnings].join('\n\n');
}

/**
 * The README's rows beyond the headlines: the step, the title and the name of the row. They
 * come from the same steps as the list of losses, so that both show the same figures.
 */
const FURTHER_ROWS = [
  ['regions', 'Writes, 50 clients, 20 ms round trip¹', 'SET, 50 clients, pipeline 1'],
  ['cluster', 'Idle memory²', 'idle, memory'],
] as const;

/** Returns the README's row for a system of actors on a cluster, which has no outside rival. */
function replicatedActors(results: Results): Figure[] {
  const rows = reportsOf(results, 'replicated').flatMap((report) => report.rows);
  const row = rows.find(({ name }) => name === 'replicated actors');
  if (row === undefined) return [];
  const ours = quantity('Conclave', row, row.unit);
  return [{ title: 'Calls to replicated actors³', ours, rivals: [] }];
}

/** Returns the README's table, and the commands that it comes from. */
function summary(results: Results): string {
  const reports = reportsOf(results, OVERVIEW);
  const { machine } = results.get(OVERVIEW) ?? {};
  if (machine === undefined) return NO_RESULTS;
  const further = FURTHER_ROWS.flatMap(([step, title, name]) => {
    return reportsOf(results, step).flatMap((report) => figureOf(report, title, name));
  });
  const link = (text: string, id: string): string => `[${text}](docs/start/benchmarks.md#${id})`;
  const steps = [OVERVIEW, 'replicated', ...FURTHER_ROWS.map(([step]) => step)];
  const conditions = [
    ...boldWarningsOf(results, steps),
    `Medians of \`npm run bench -- --runs ${reports[0]?.runs}\`: three servers and ` +
      `their clients share ${machine.cores} cores.`,
    'Writes have 256 bytes, and are synced to disk. The tuned etcd has short election timeouts.',
    `¹ ${link('`bench throughput --latency 10ms`', 'servers-at-a-distance')}. ` +
      `² ${link('`bench throughput`', 'three-servers-compared-with-etcd')}. ` +
      `³ ${link('`bench replicated`', 'replicated-actors')}.`,
    `See ${link('all losses', 'where-conclave-loses')}, the ${link('settings', 'overview')} and ` +
      `the ${link('method', 'method')}.`,
  ];
  // A failover adds little to its election time, unless Conclave does not win it.
  const headlines = headlinesOf(reports).filter(({ title, rivals }) => {
    return !title.startsWith('Failover') || rivals.some((it) => it.rating?.verdict !== 'faster');
  });
  const table = markdownTable(
    figureTable([...headlines, ...further, ...replicatedActors(results)]),
  );
  return [table, conditions.join('\n')].join('\n\n');
}

const PASSAGES: Readonly<Record<string, (results: Results) => string>> = {
  losses,
  overview,
  provenance,
  summary,
};

/** Replaces every marked passage of a document. A marker names one of `PASSAGES`. */
export function withResults(markdown: string, results: Results): string {
  return markdown.replace(
    /(<!-- results: (\S+) -->\n).*?(<!-- end -->)/gs,
    (_, open, name, end) => {
      const passage = PASSAGES[name];
      if (passage === undefined) {
        const known = listText(Object.keys(PASSAGES));
        throw new Error(`a document has the unknown marker '${name}'; the markers are ${known}`);
      }
      return `${open}\n${passage(results)}\n\n${end}`;
    },
  );
}
