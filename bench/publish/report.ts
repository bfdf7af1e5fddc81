/**
 * Renders all saved results as one HTML page: the headlines, the losses, and each step's tables and
 * charts. The manual links to a step by its name.
 */

import { figureTable, headlinesOf } from '../framework/headlines.js';
import { charts, headlineCards, htmlPage, table, tag } from '../framework/html-report.js';
import type { BenchmarkReport } from '../framework/runner.js';
import { tablesOf } from '../framework/table.js';
import {
  commandOf,
  provenance,
  publishedLosses,
  type Results,
  reportsOf,
  warningOf,
} from './documents.js';
import { formatPublished } from './publishable.js';
import { OVERVIEW, STEPS } from './steps.js';

/** Matches a note that advises the person who runs a benchmark. The report omits such notes. */
const ADVICE = /: raise --/;

const INTRODUCTION =
  'Each figure is the median of three runs, and ± is half their range. Counts and worst trials ' +
  'cover all runs. The <a href="../start/benchmarks.md">manual</a> describes the method of each ' +
  'benchmark.';

const heading = (id: string, text: string): string => `<a id="${id}"></a>${tag('h2', text)}`;

function resultsOf(report: BenchmarkReport): string[] {
  const notes = report.notes.filter((note) => !ADVICE.test(note));
  return [
    tag('h3', report.title),
    // Each cell has its own spread, so the tables need no column for it.
    ...tablesOf({ ...report, runs: 1 }, formatPublished).map(table),
    ...notes.map((note) => tag('p', note)),
    charts(report.plots),
  ];
}

/** Returns a step's heading, its command, any warning, and then `body`. */
function section(results: Results, step: string, body: readonly string[]): string {
  const { setting } = STEPS.find(({ name }) => name === step) ?? {};
  const warning = warningOf(results, [step]);
  return [
    `<section>${heading(step, setting === undefined ? step : `${step}: ${setting}`)}`,
    tag('pre', commandOf(results, step)),
    ...(warning === undefined ? [] : [`<p class="warning">${warning}</p>`]),
    ...body,
    '</section>',
  ].join('\n');
}

export function publishedReport(results: Results): string {
  const overview = reportsOf(results, OVERVIEW);
  const steps = STEPS.map(({ name }) => name).filter((name) => name !== OVERVIEW);
  const links = [OVERVIEW, 'losses', ...steps].map((id) => `<a href="#${id}">${id}</a>`);
  return htmlPage([
    '<header><h1>Conclave benchmarks</h1></header>',
    `<p>${INTRODUCTION}</p>`,
    tag('p', provenance(results)),
    `<p>${links.join(' · ')}</p>`,
    section(results, OVERVIEW, [
      headlineCards(overview),
      table(figureTable(headlinesOf(overview))),
    ]),
    `<section>${heading('losses', 'Where Conclave loses')}`,
    `${table(figureTable(publishedLosses(results)))}</section>`,
    ...steps.map((step) => section(results, step, reportsOf(results, step).flatMap(resultsOf))),
  ]);
}
