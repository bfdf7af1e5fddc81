/**
 * Renders saved results as the Markdown and the charts of the documentation. A document marks each
 * generated passage with `<!-- results: NAME -->` and `<!-- end -->`.
 */
import { hanging } from '../../src/tools/cli/hanging.js';
import type { BenchmarkDocument } from '../framework/document.js';
import {
  definitionsOf,
  figureOf,
  figureTable,
  headlinesOf,
  listOf,
  setupsOf,
} from '../framework/headlines.js';
import { lossesOf, sizeOf } from '../framework/losses.js';
import { machineLine } from '../framework/machine.js';
import type { BenchmarkReport, ReportedPlot } from '../framework/runner.js';
import { groupBy, type Table, tablesOf } from '../framework/table.js';
import { formatPublished, publishable } from './publishable.js';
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

/** Matches a note that advises the person who runs a benchmark. The manual omits such notes. */
const ADVICE = /: raise --/;

const wrap = (text: string): string => hanging('', text, 100);

function reportsOf(results: Results, step: string): BenchmarkReport[] {
  const { omitted } = STEPS.find(({ name }) => name === step) ?? {};
  return results.get(step)?.benchmarks.map((report) => publishable(report, omitted)) ?? [];
}

/** Renders a table with the padding that the formatter would give it. */
function markdownTable({ columns, lines }: Table): string {
  const titles = columns.map(({ group, title }) => {
    const [, name = group, unit = ''] = /^(.*?)( \(.*\))$/.exec(group) ?? [];
    return `${name.replace(/^published in the |^measured$/, '')} ${title}${unit}`.trim();
  });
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

/** Returns the published charts by file name. */
export function chartsOf(results: Results): Map<string, ReportedPlot> {
  const names = [...results.keys()].flatMap((step) => chartsOfStep(results, step));
  return new Map(names);
}

function chartsOfStep(results: Results, step: string): [string, ReportedPlot][] {
  const plots = step === OVERVIEW ? [] : reportsOf(results, step).flatMap((it) => it.plots);
  return plots.map((plot) => [`${step}-${plot.name.toLowerCase().replaceAll(' ', '-')}.svg`, plot]);
}

/** Returns a warning if one of the steps was a quick run or ran on a busy machine. */
function warningOf(results: Results, steps: readonly string[]): string {
  const chosen = steps.flatMap((step) => results.get(step) ?? []);
  const flaws = [
    ...(chosen.some(({ isQuick }) => isQuick) ? ['a quick run'] : []),
    ...(chosen.some(({ load }) => load?.isBusy) ? ['a busy machine'] : []),
  ];
  return flaws.length > 0 ? `**Preliminary results, from ${flaws.join(' on ')}.** ` : '';
}

/** Returns a step's command and its results. It omits the notes that the page has `printed`. */
function stepPassage(results: Results, step: string, printed: Set<string>): string {
  const command = results.get(step)?.command ?? STEPS.find(({ name }) => name === step)?.full;
  const line = `    npm start -- bench ${command}`;
  const reports = reportsOf(results, step);
  const [report] = reports;
  if (report === undefined || report.rows.length === 0) return line;
  if (step === OVERVIEW) {
    const headlines = headlinesOf(reports);
    const text = [...setupsOf(reports), ...definitionsOf(headlines)].join(' ');
    const table = markdownTable(figureTable(headlines));
    return [line, table, wrap(warningOf(results, [step]) + text)].join('\n\n');
  }
  const charts = chartsOfStep(results, step);
  const captions = new Set(charts.flatMap(([, { caption }]) => caption ?? []));
  const notes = report.notes.filter((note) => !ADVICE.test(note) && !printed.has(note));
  for (const note of notes) printed.add(note);
  return [
    line,
    // Each cell has its own spread, so the tables need no column for it.
    ...tablesOf({ ...report, runs: 1 }, formatPublished).map(markdownTable),
    wrap(`${warningOf(results, [step])}${notes.join(' ')}`.trim()),
    charts.map(([file, { title }]) => `![${title}](../benchmarks/${file})`).join('\n'),
    wrap([...captions].join(' ')),
  ]
    .filter((block) => block !== '')
    .join('\n\n');
}

/** Names the commits and the machines of the results. */
function provenance(results: Results): string {
  const all = [...results.values()];
  if (all.length === 0) return NO_RESULTS;
  const setupOf = ({ machine, versions }: StepResult): string =>
    `${machineLine(machine)}, with Node.js ${versions['node']}`;
  const sentences = [...new Set(all.map(setupOf))].map((setup, at) => {
    const steps = all.filter((it) => setupOf(it) === setup);
    const commits = [...new Set(steps.map(({ commit }) => commit ?? 'unknown'))];
    const days = listOf([...new Set(steps.flatMap(({ date }) => date?.slice(0, 10) ?? []))]);
    const names = listOf(steps.map(({ step }) => step));
    const start = at === 0 ? 'Measured' : `The results of ${names} were measured`;
    const origin = `${commits.length === 1 ? 'commit' : 'commits'} ${listOf(commits)}`;
    return `${start} on ${days} at ${origin} on ${setup}.`;
  });
  const percent = Math.max(...all.map(({ load }) => load?.cpuPercent ?? 0));
  const load = `Other programs used at most ${percent}% of the CPU when a benchmark started.`;
  return wrap([...sentences, load].join(' '));
}

/** Lists the losses in all published tables. Each case has its largest loss to each product. */
function losses(results: Results): string {
  const all = STEPS.filter(({ name }) => name !== OVERVIEW).flatMap(({ name, setting }) =>
    lossesOf(reportsOf(results, name)).map((loss) => {
      return setting === undefined ? loss : { ...loss, title: `${loss.title}, ${setting}` };
    }),
  );
  const cases = groupBy(
    all,
    ({ subject, rivals }) => subject + rivals[0].label.replace('tuned ', ''),
  );
  const largest = cases.map((it) => it.reduce((a, b) => (sizeOf(b) > sizeOf(a) ? b : a)));
  return all.length === 0 ? NO_RESULTS : markdownTable(figureTable(largest));
}

/**
 * The README's rows beyond the headlines: the step, the title and the name of the row. The manual
 * shows only the headlines of the overview, so these come from the steps whose tables it shows.
 */
const FURTHER_ROWS = [
  ['regions', 'Writes, 50 clients, 20 ms round trip¹', 'SET, 50 clients, pipeline 1'],
  ['cluster', 'Idle memory²', 'idle, memory'],
] as const;

/** Returns the README's table, and the commands that it comes from. */
function summary(results: Results): string {
  const reports = reportsOf(results, OVERVIEW);
  const { machine } = results.get(OVERVIEW) ?? {};
  if (machine === undefined) return NO_RESULTS;
  const further = FURTHER_ROWS.flatMap(([step, title, name]) => {
    return reportsOf(results, step).flatMap((report) => figureOf(report, title, name));
  });
  const link = (text: string, id: string): string => `[${text}](docs/start/benchmarks.md#${id})`;
  const warning = warningOf(results, [OVERVIEW, ...FURTHER_ROWS.map(([step]) => step)]);
  const conditions = [
    `${warning}Medians of \`npm run bench -- --runs ${reports[0]?.runs}\`: three servers and ` +
      `their clients share ${machine.cores} cores.`,
    'Writes have 256 bytes, and are synced to disk. The tuned etcd has short election timeouts.',
    `¹ From ${link('`bench throughput --latency 10ms`', 'servers-at-a-distance')}. ` +
      `² From ${link('`bench throughput`', 'three-servers-compared-with-etcd')}.`,
    `See ${link('all losses', 'where-conclave-loses')}, the ${link('settings', 'overview')} and ` +
      `the ${link('method', 'method')}.`,
  ];
  // A failover adds little to its election time, unless Conclave does not win it.
  const headlines = headlinesOf(reports).filter(({ title, rivals }) => {
    return !title.startsWith('Failover') || rivals.some((it) => it.rating?.verdict !== 'faster');
  });
  const table = markdownTable(figureTable([...headlines, ...further]));
  return [table, conditions.join('\n')].join('\n\n');
}

const PASSAGES: Readonly<Record<string, (results: Results) => string>> = {
  losses,
  provenance,
  summary,
};

/** Replaces every marked passage of a document. A marker names a step, or one of `PASSAGES`. */
export function withResults(markdown: string, results: Results): string {
  const printed = new Set<string>();
  return markdown.replace(
    /(<!-- results: (\S+) -->\n).*?(<!-- end -->)/gs,
    (_, open, name, end) => {
      const passage = PASSAGES[name]?.(results) ?? stepPassage(results, name, printed);
      return `${open}\n${passage}\n\n${end}`;
    },
  );
}
