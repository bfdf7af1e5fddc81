/** Renders the results as one HTML file without scripts: headlines, charts, then tables. */
import { escapeXml } from '../../src/tools/charts/xml.js';
import { PREVIOUS_FILE, RESULTS_FILE, RUNS_MIN } from './compare.js';
import type { BenchmarkDocument } from './document.js';
import {
  definitionsOf,
  figureTable,
  type Headline,
  headlinesOf,
  otherElectionTimes,
  type Quantity,
  THREADS_TITLE,
} from './headlines.js';
import { costsOf, lossesOf, remarksOn, unmeasuredLossesOf } from './losses.js';
import { machineLine } from './machine.js';
import type { BenchmarkReport, ReportedPlot } from './runner.js';
import { PLOT_STYLE, svgPlot } from './svg-plot.js';
import { spansOf, type Table, tablesOf } from './table.js';
import { detailTables, factsOf } from './text-report.js';
import { labelOf, type Span, TIMELINE_TITLE, typicalTrial } from './timeline.js';
import { TRIALS_MIN } from './verdict.js';

const STYLE = `
:root { color-scheme: light dark; --page: #f6f7f9; --warning: #9a4a00; }
@media (prefers-color-scheme: dark) { :root { --page: #0d1117; --warning: #f0b35e; } }
body { margin: 1.4rem auto 3rem; max-width: 76rem; padding: 0 1rem; background: var(--page);
  color: var(--ink); font: 15px/1.45 system-ui, sans-serif; }
header { display: flex; flex-wrap: wrap; align-items: baseline; justify-content: space-between;
  column-gap: 1rem; }
h1 { font-size: 1.5rem; margin: 0; letter-spacing: -0.02em; }
h2 { font-size: 1.15rem; margin: 2rem 0 0.5rem; }
p, figcaption { color: var(--faint); margin: 0.3rem 0; } .warning { color: var(--warning); }
header p, section p, .conditions, footer { font-size: 0.8rem; } .conditions { margin-top: 0.8rem; }
.cards { display: grid; gap: 0.8rem; margin-top: 0.9rem;
  grid-template-columns: repeat(auto-fit, minmax(13rem, 1fr)); }
.card { background: var(--paper); border: 1px solid var(--grid); border-radius: 10px;
  padding: 1rem 0.9rem; display: grid; grid-row: span 4; grid-template-rows: subgrid; gap: 0; }
.card h2 { font-size: 0.92rem; margin: 0; } .card p { margin: 0.6rem 0 0; font-size: 0.72rem; }
.result { display: flex; flex-wrap: wrap; align-items: baseline; column-gap: 0.3rem;
  margin: 0.4rem 0 0.6rem; color: var(--faint); }
.result b { font-size: 2.3rem; line-height: 1.2; letter-spacing: -0.04em; color: var(--ink); }
.ratio { margin-left: auto; padding: 0.1rem 0.5rem; border-radius: 1rem; align-self: center;
  font-size: 0.8rem; font-weight: 600; color: var(--ink); background: var(--grid); }
.ratio.ahead { color: var(--paper); background: var(--c0); }
.ratio.behind { color: var(--paper); background: var(--warning); }
.bars { display: grid; grid-template-columns: auto 1fr auto; gap: 0.15rem 0.5rem;
  align-items: center; align-content: start; font-size: 0.8rem; white-space: nowrap; }
.bars span { color: var(--faint); } .bars data { text-align: right; }
.bars i { height: 0.5rem; min-width: 2px; border-radius: 2px; background: var(--c0); }
.bars i ~ i { background: var(--peer); }
.timeline { align-content: center; display: grid; gap: 0.3rem; grid-column: span 2; }
.timeline div { display: flex; align-items: center; gap: 0.5rem; font-size: 0.8rem; }
.timeline b { box-sizing: border-box; padding: 0.2rem 0.5rem; border-radius: 2px; flex: none;
  min-width: max-content; color: var(--paper); background: var(--c0); }
.pair { display: flex; flex-wrap: wrap; column-gap: 2.5rem; margin-bottom: 1.5rem; }
.pair > div { flex: 1 1 30rem; min-width: 0; } .pair p { font-size: 0.88rem; }
pre { margin: 0 0 0.8rem; padding: 0.5rem 0.7rem; overflow-x: auto; font-size: 0.8rem;
  background: var(--paper); border: 1px solid var(--grid); border-radius: 6px; }
@media (max-width: 68rem) { .cards { grid-template-columns: 1fr 1fr; } }
@media (max-width: 36rem) { .cards { gap: 0.5rem; } .card { padding: 0.6rem; }
  .card h2 { font-size: 0.8rem; } .result b { font-size: 1.8rem; }
  .result span:first-child { width: 100%; } .ratio { margin: 0.1rem 0; font-size: 0.72rem; }
  .bars { grid-template-columns: 1fr auto; grid-auto-flow: dense; font-size: 0.72rem; }
  .bars i { grid-column: 1 / -1; height: 0.3rem; } }
.charts { display: grid; gap: 0.8rem; margin-top: 0.8rem;
  grid-template-columns: repeat(auto-fill, minmax(min(100%, 19rem), 1fr)); }
a { color: var(--c0); }
figure { margin: 0; } figcaption { font-size: 0.78rem; padding: 0 0.3rem; margin-bottom: 0; }
svg { display: block; width: 100%; height: auto; }
section { border-top: 1px solid var(--grid); padding: 0.8rem 0; }
h3 { font: inherit; margin: 0; } summary { cursor: pointer; font-size: 0.8rem; }
.scroll { overflow-x: auto; margin: 0.8rem 0; }
table { border-collapse: collapse; font-size: 0.88rem; font-variant-numeric: tabular-nums; }
th, td { padding: 0.2rem 0.6rem; border-bottom: 1px solid var(--grid); text-align: right;
  white-space: nowrap; }
th[colspan] { text-align: center; border-left: 0.6rem solid var(--page); }
tr > :first-child { text-align: left; padding-left: 0; white-space: normal; min-width: 9rem;
  position: sticky; left: 0; background: var(--page); }
`;

/** The charts of these benchmarks come first, in this order. */
const LEADING = ['throughput', 'failover', 'election'];
/** The charts that share the first screen with the headline figures, and show the same runs. */
const HEADLINE_PLOTS = ['writes', 'reads', 'trials'];

const BADGE_LEGEND =
  'A coloured badge marks a significant win or loss against the strongest rival. A grey badge ' +
  `has no verdict: a system had fewer than ${TRIALS_MIN} trials, or the difference is not ` +
  'significant at 99%.';

export const tag = (name: string, text: string): string => `<${name}>${escapeXml(text)}</${name}>`;

export function table({ columns, lines }: Table): string {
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

export function charts(plots: readonly ReportedPlot[]): string {
  const figures = plots.map((plot) => {
    const caption = plot.caption === undefined ? '' : tag('figcaption', plot.caption);
    return `<figure>${svgPlot(plot)}${caption}</figure>`;
  });
  return plots.length === 0 ? '' : `<div class="charts">${figures.join('')}</div>`;
}

function barList(quantities: readonly Quantity[]): string {
  const highest = Math.max(...quantities.map(({ value }) => value));
  const lines = quantities.map(({ label, value, text }) => {
    const bar = `<i style="width:${Math.round((100 * value) / highest)}%"></i>`;
    return `${tag('span', label)}${bar}<data value="${value}">${escapeXml(text)}</data>`;
  });
  return `<div class="bars">${lines.join('')}</div>`;
}

/**
 * A card compares a figure with its rivals', and its badge rates it against the strongest one.
 * Without a rival, the card shows the figure's details instead.
 */
function card({ title, setup, ours, rivals, details, shortfall }: Headline): string {
  const figure = escapeXml(ours.text).replace(/^[\d.,]+/, '<b>$&</b>');
  const { label = '', rating } = rivals.at(-1) ?? {};
  const badgeClass = { faster: ' ahead', slower: ' behind' }[rating?.verdict as string] ?? '';
  const words = rating?.text
    .replace(/(faster|slower)$/, `$1 than ${label}`)
    .replace(/(winner|trials)$/, `$1 against ${label}`);
  const remark = words ?? shortfall;
  const badge = remark && `<span class="ratio${badgeClass}">${escapeXml(remark)}</span>`;
  const others = rivals.toReversed();
  return [
    `<div class="card">${tag('h2', title)}`,
    `<div class="result"><span>${figure}</span>${badge ?? ''}</div>`,
    `${barList(others.length === 0 ? details : [ours, ...others])}${tag('p', setup)}</div>`,
  ].join('');
}

function timeline(spans: readonly Span[]): string {
  const longestMs = Math.max(...spans.map(({ ms }) => ms));
  const bars = spans.map((span) => {
    const { ms, end } = span;
    const width = `calc((100% - 7rem) * ${(ms / longestMs).toFixed(2)})`;
    return `<div>kill<b style="width:${width}">${labelOf(span)}</b>${end}</div>`;
  });
  const caption = tag(
    'p',
    'The trial whose two times are closest to their medians, drawn to scale.',
  );
  const picture = [tag('h2', TIMELINE_TITLE), ...bars, caption].join('');
  return spans.length === 0 ? '' : `<div class="card timeline">${picture}</div>`;
}

/** Returns a row with the cards of one benchmark, followed by `more`. */
function cardRow(headlines: readonly Headline[], name: string, more = ''): string {
  const cards = headlines.filter(({ benchmark }) => benchmark === name).map(card);
  return cards.length === 0 && more === ''
    ? ''
    : `<div class="cards">${cards.join('')}${more}</div>`;
}

/** Returns the cards of throughput and failover, with the meaning of their terms and badges. */
export function headlineCards(reports: readonly BenchmarkReport[]): string {
  const headlines = headlinesOf(reports);
  const hasBadge = headlines.some(({ rivals, shortfall }) => rivals.at(-1)?.rating ?? shortfall);
  const conditions = [...definitionsOf(headlines), ...(hasBadge ? [BADGE_LEGEND] : [])];
  return [
    cardRow(headlines, 'throughput', timeline(typicalTrial(reports))),
    cardRow(headlines, 'failover'),
    `<p class="conditions">${escapeXml(conditions.join(' '))}</p>`,
  ].join('\n');
}

/** Returns a whole HTML file. Each element of `body` is HTML. */
export function htmlPage(body: readonly string[]): string {
  return [
    '<!doctype html><html lang="en"><head><meta charset="utf-8">',
    '<meta name="viewport" content="width=device-width, initial-scale=1">',
    `<title>Conclave benchmarks</title><style>${STYLE}${PLOT_STYLE}</style></head><body>`,
    ...body,
    '</body></html>\n',
  ].join('\n');
}

function section(report: BenchmarkReport): string {
  return [
    `<section><h3>${tag('b', report.name)}: ${escapeXml(report.title)}</h3>`,
    ...tablesOf(report).map(table),
    ...report.notes.map((note) => tag('p', note)),
    '<details><summary>Settings and all values</summary>',
    tag('p', factsOf(report)),
    charts(report.plots.filter(({ isDetail }) => isDetail)),
    ...detailTables(report).map(table),
    '</details></section>',
  ].join('');
}

function mainPlotsOf({ plots }: BenchmarkReport): ReportedPlot[] {
  return plots.filter(({ isDetail }) => !isDetail);
}

function lossSection(reports: readonly BenchmarkReport[]): string {
  const losses = lossesOf(reports);
  const figures = [...losses, ...costsOf(reports)];
  const heading = tag('h2', `Where Conclave ${losses.length > 0 ? 'loses' : 'usually loses'}`);
  const remarks = [...remarksOn(losses), ...unmeasuredLossesOf(reports)];
  if (figures.length === 0 && remarks.length === 0) return '';
  const list = figures.length === 0 ? '' : table(figureTable(figures));
  return `<div id="losses">${heading}${list}${tag('p', remarks.join(' '))}</div>`;
}

const QUESTIONS = `<div><h2>Your own questions</h2>
<p>Servers in three zones, with a round trip of 2 ms:</p><pre>npm run bench -- --latency 1ms</pre>
<p>More nodes, or other election timeouts:</p>
<pre>npm run bench -- --nodes 5 --timeout 200-400</pre>
<p>Did an edit help? A verdict needs ${RUNS_MIN} runs before the edit, and ${RUNS_MIN} after it:</p>
<pre>npm run bench -- --runs ${RUNS_MIN}
npm run bench -- --runs ${RUNS_MIN} --compare ${RESULTS_FILE}</pre>
<p>Each takes about five minutes. ${RESULTS_FILE} has the latest results of
<code>npm run bench</code>, and ${PREVIOUS_FILE} has those before them.
Outside a clone, use <code>npx conclave bench --overview</code>.</p></div>`;

function explorerParagraph(link: string): string {
  const anchor = `<a href="${escapeXml(link)}">Explore simulated elections</a>`;
  const elsewhere = 'On another computer, run <code>npm run playground</code> and press Elections.';
  return `<p class="conditions">What about other timeouts? ${anchor}. ${elsewhere}</p>`;
}

/** `electionView` is the address of the playground's election time view. */
export function htmlReport(document: BenchmarkDocument, electionView?: string): string {
  const { machine, versions, benchmarks, load, commit, date } = document;
  const software = Object.entries(versions).map(([name, version]) => `${name} ${version}`);
  const time = date && `${date.slice(0, 16).replace('T', ' ')} UTC`;
  const origin = [time, machineLine(machine), commit && `commit ${commit}`].filter(Boolean);
  const rank = ({ name }: BenchmarkReport) => LEADING.indexOf(name) + 1 || LEADING.length + 1;
  const others = otherElectionTimes(benchmarks);
  // With those, all results of the election benchmark stand under their heading.
  const apart = benchmarks.filter(({ name }) => name === others[0]?.benchmark);
  const reports = benchmarks.filter((it) => !apart.includes(it)).sort((a, b) => rank(a) - rank(b));
  const plots = reports.flatMap(mainPlotsOf);
  const headlines = headlinesOf(benchmarks);
  const isMixed = new Set(headlines.map(({ isOnThreads }) => isOnThreads)).size > 1;
  const hasElections = benchmarks.some(({ name }) => name === 'election' || name === 'failover');
  const busy = `The machine was busy (${load?.cpuPercent}% CPU), so these results are noisy.`;
  const losses = lossSection(benchmarks);
  return htmlPage([
    `<header><h1>Conclave benchmarks</h1>${tag('p', origin.join(' · '))}</header>`,
    load?.isBusy ? `<p class="warning">${busy}</p>` : '',
    losses === '' ? '' : '<p><a href="#losses">Where Conclave loses</a></p>',
    headlineCards(benchmarks),
    charts(plots.filter(({ name }) => HEADLINE_PLOTS.includes(name))),
    isMixed ? tag('h2', others.length > 0 ? 'Other election times' : THREADS_TITLE) : '',
    cardRow(others.length > 0 ? others : headlines, 'election'),
    charts(apart.flatMap(mainPlotsOf)),
    electionView !== undefined && hasElections ? explorerParagraph(electionView) : '',
    ...apart.map(section),
    `<div class="pair">${losses}${headlines.length > 0 ? QUESTIONS : ''}</div>`,
    charts(plots.filter(({ name }) => !HEADLINE_PLOTS.includes(name))),
    '<h2>All results</h2>',
    ...reports.map(section),
    `<footer>${tag('p', software.join(', '))}</footer>`,
  ]);
}
