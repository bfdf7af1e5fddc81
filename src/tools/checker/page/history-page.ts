/**
 * Renders a checked history as a self-contained HTML report, with a row per client and time running
 * to the right. It highlights the failing operation and shows the state before and after each
 * operation of the longest linearizable prefix. The report needs no network access.
 */

import { plural } from '../../../runtime/support/counts.js';
// biome-ignore lint/correctness/useImportExtensions: the build creates this file
import script from './history-script.cjs';
import { type PageData, type PageSource, pageData } from './page-data.js';
import { PAGE_STYLE } from './page-style.js';

export function historyPage<State>(source: PageSource<State>): string {
  const data = pageData(source);
  return `<!doctype html>
<html lang="en">
<head>
<meta charset="utf-8">
<meta name="viewport" content="width=device-width, initial-scale=1">
<meta http-equiv="Content-Security-Policy" content="default-src 'none';
  style-src 'unsafe-inline'; script-src 'unsafe-inline'; img-src data:">
<title>${escapeText(data.title)}: ${verdictOf(data)}</title>
<link rel="icon" href="data:,">
<style>${PAGE_STYLE}</style>
</head>
<body>
<header>
<h1>${escapeText(data.title)}</h1>
<p class="sub">${summaryOf(data)}</p>
</header>
${data.keys.length === 0 ? '<main><p>The history is empty.</p></main>' : body(data)}
<script type="application/json" id="data">${escapeJson(data)}</script>
<script>${script}</script>
</body>
</html>
`;
}

const escapeText = (text: string): string =>
  text.replace(/&/g, '&amp;').replace(/</g, '&lt;').replace(/>/g, '&gt;');

/** Escapes `<`, so that the data cannot close its `<script>` element. */
const escapeJson = (data: PageData): string =>
  JSON.stringify(data)
    .replace(/</g, '\\u003c')
    .replace(/[\u2028\u2029]/g, ' ');

function verdictOf({ failingCount, undecidedCount }: PageData): string {
  if (failingCount > 0) return 'not linearizable';
  return undecidedCount > 0 ? 'unknown' : 'linearizable';
}

function summaryOf(data: PageData): string {
  const { keyCount, operationCount, failingCount, undecidedCount, keys, model } = data;
  const kind = failingCount > 0 ? 'violation' : undecidedCount > 0 ? 'unknown' : 'linearizable';
  const parts = [
    `<span class="verdict ${kind}">${verdictOf(data)}</span>`,
    `${plural(operationCount, 'operation')} on ${plural(keyCount, 'key')}`,
    `model ${escapeText(model)}`,
  ];
  if (failingCount > 0) parts.push(`${plural(failingCount, 'key')} failing`);
  if (undecidedCount > 0) parts.push(`${plural(undecidedCount, 'key')} not decided in time`);
  if (keys.length < keyCount) parts.push(`${keys.length} of the keys are on this page`);
  return parts.join(' · ');
}

function body({ keys }: PageData): string {
  const unlessFailing = keys.some(({ failing }) => failing !== null) ? '' : ' hidden';
  return `<main>
<div class="bar">
<label>key <select id="key"></select></label>
<label id="order-label">order <select id="order"></select></label>
<label id="core-label"><input type="checkbox" id="core"> only the smallest part that fails</label>
<label${unlessFailing}><input type="checkbox" id="dim" checked> dim the rest</label>
<span class="group">
<button id="out" aria-label="zoom out">−</button><button id="in" aria-label="zoom in">+</button>
<button id="fit">all</button><button id="to-failing">failing point</button>
</span>
</div>
<div class="chart" id="chart">
<svg id="axis" class="axis" aria-hidden="true"></svg>
<div class="scroll"><svg id="plot" class="plot" role="group"
  aria-label="operations, one row per client; arrow keys move between them"></svg></div>
<svg id="overview" class="overview" aria-hidden="true"></svg>
</div>
<div class="legend"><span class="read">reads</span><span class="write">writes</span>
<span class="remove">deletes, releases</span><span class="open">no reply</span>
<span class="failing"${unlessFailing}>no order explains it</span>
<span class="point">takes effect</span></div>
<div class="columns">
<section class="panel" aria-live="polite"><h2 id="details-title" class="words"></h2>
<div id="details"></div></section>
<section class="panel"><h2 id="order-title"></h2><ol id="steps"></ol></section>
</div>
</main>
<footer><p><kbd>←</kbd> <kbd>→</kbd> <kbd>↑</kbd> <kbd>↓</kbd> other operations ·
<kbd>,</kbd> <kbd>.</kbd> along the order · <kbd>+</kbd> <kbd>-</kbd> <kbd>0</kbd> zoom ·
<kbd>a</kbd> <kbd>d</kbd> or drag: move · Ctrl and wheel: zoom ·
<span${unlessFailing}><kbd>f</kbd> failing point ·</span>
double click: zoom in</p></footer>`;
}
