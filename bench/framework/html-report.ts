/** Renders the results as one HTML file without scripts: charts first, then collapsed tables. */
import { escapeXml } from '../../src/tools/charts/xml.js';
import type { BenchmarkDocument } from './document.js';
import { machineLine } from './machine.js';
import type { BenchmarkReport, ReportedPlot } from './runner.js';
import { linePlot, PLOT_STYLE } from './svg-plot.js';
import { spansOf, type Table, tablesOf } from './table.js';
import { detailTables, factsOf } from './text-report.js';

const STYLE = `
:root { color-scheme: light dark; --ink: #1d2433; --faint: #566072; --grid: #dfe3ea;
  --page: #f6f7f9; --warning: #9a4a00; }
@media (prefers-color-scheme: dark) { :root { --ink: #e6e9ef; --faint: #a6b0c0; --grid: #313947;
  --page: #0d1117; --warning: #f0b35e; } }
body { margin: 1rem auto 3rem; max-width: 80rem; padding: 0 1rem; background: var(--page);
  color: var(--ink); font: 15px/1.45 system-ui, sans-serif; }
h1 { font-size: 1.5rem; margin: 0; } h2 { font-size: 1.2rem; margin: 2rem 0 0.5rem; }
p, figcaption { color: var(--faint); margin: 0.3rem 0; } .warning { color: var(--warning); }
.charts { display: grid; gap: 1rem; margin-top: 1rem;
  grid-template-columns: repeat(auto-fill, minmax(min(100%, 21rem), 1fr)); }
figure { margin: 0; } figcaption { font-size: 0.85rem; padding: 0 0.3rem; }
svg { display: block; width: 100%; height: auto; }
details { border-top: 1px solid var(--grid); padding: 0.6rem 0; } summary { cursor: pointer; }
details details { border: 0; }
.scroll { overflow-x: auto; margin: 0.8rem 0; }
table { border-collapse: collapse; font-variant-numeric: tabular-nums; }
th, td { padding: 0.2rem 0.6rem; border-bottom: 1px solid var(--grid); text-align: right;
  white-space: nowrap; }
th[colspan] { text-align: center; border-left: 0.6rem solid var(--page); }
tr > :first-child { text-align: left; padding-left: 0; white-space: normal; min-width: 9rem;
  position: sticky; left: 0; background: var(--page); }
`;

/** The charts of these benchmarks come first, in this order. */
const LEADING = ['election', 'throughput', 'failover', 'scaling'];

const tag = (name: string, text: string): string => `<${name}>${escapeXml(text)}</${name}>`;

function table({ columns, lines }: Table): string {
  const groups = spansOf(columns).map(({ group, indexes }) => {
    return `<th colspan="${indexes.length}">${escapeXml(group)}</th>`;
  });
  const rows = [
    ...(columns.some(({ group }) => group !== '') ? [['<th></th>', ...groups]] : []),
    ['<th></th>', ...columns.map(({ title }) => tag('th', title))],
    ...lines.map(({ label, cells }) => [label, ...cells].map((cell) => tag('td', cell))),
  ];
  const body = rows.map((cells) => `<tr>${cells.join('')}</tr>`).join('');
  return `<div class="scroll"><table>${body}</table></div>`;
}

function charts(plots: readonly ReportedPlot[]): string {
  const figures = plots.map((plot) => {
    const caption = plot.caption === undefined ? '' : tag('figcaption', plot.caption);
    return `<figure>${linePlot(plot)}${caption}</figure>`;
  });
  return plots.length === 0 ? '' : `<div class="charts">${figures.join('')}</div>`;
}

function section(report: BenchmarkReport, isOpen: boolean): string {
  return [
    `<details${isOpen ? ' open' : ''}>`,
    `<summary>${tag('b', report.name)}: ${escapeXml(report.title)}</summary>`,
    ...tablesOf(report).map(table),
    ...report.notes.map((note) => tag('p', note)),
    charts(report.plots.filter(({ isDetail }) => isDetail)),
    '<details><summary>Settings and all values</summary>',
    tag('p', factsOf(report).join(', ')),
    ...detailTables(report).map(table),
    '</details></details>',
  ].join('');
}

export function htmlReport(document: BenchmarkDocument): string {
  const { machine, versions, benchmarks, load, commit } = document;
  const software = Object.entries(versions).map(([name, version]) => `${name} ${version}`);
  const rank = ({ name }: BenchmarkReport) => LEADING.indexOf(name) + 1 || LEADING.length + 1;
  const plots = [...benchmarks]
    .sort((a, b) => rank(a) - rank(b))
    .flatMap((report) => report.plots.filter(({ isDetail }) => !isDetail));
  const busy = `The machine was busy (${load?.cpuPercent}% CPU), so these results are noisy.`;
  return [
    '<!doctype html><html lang="en"><head><meta charset="utf-8">',
    '<meta name="viewport" content="width=device-width, initial-scale=1">',
    `<title>Conclave benchmarks</title><style>${STYLE}${PLOT_STYLE}</style></head><body>`,
    '<h1>Conclave benchmarks</h1>',
    tag('p', machineLine(machine) + (commit === undefined ? '' : `, commit ${commit}`)),
    load?.isBusy ? `<p class="warning">${busy}</p>` : '',
    charts(plots),
    '<h2>Tables</h2>',
    // A report without charts would look empty with all its tables collapsed.
    ...benchmarks.map((report) => section(report, plots.length === 0)),
    tag('p', software.join(', ')),
    '</body></html>\n',
  ].join('\n');
}
