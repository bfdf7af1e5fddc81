/**
 * Builds the visualizer as one self-contained HTML file that opens from disk. `npm run build` runs
 * this script after the compiler, because the charts are drawn from the compiled machines.
 */
import { createHash } from 'node:crypto';
import { existsSync, mkdirSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { createRequire } from 'node:module';
import { fileURLToPath, pathToFileURL } from 'node:url';
import { gzipSync } from 'node:zlib';
import { build } from 'esbuild';
import { CHARTS } from '../dist/machines/charts.js';
import { chartModel } from '../dist/src/runtime/chart-model/extract.js';
import { layoutChart } from '../dist/src/tools/charts/layout.js';
import { overviewOf } from '../dist/src/tools/charts/overview.js';
import { layoutOverview } from '../dist/src/tools/charts/overview-layout.js';
import { overviewSvg } from '../dist/src/tools/charts/overview-svg.js';
import { toSvg } from '../dist/src/tools/charts/svg.js';
import { escapeXml } from '../dist/src/tools/charts/xml.js';
import { layoutOptionsOf } from '../dist/src/tools/viz/page/badge-layout.js';

const ROOT = new URL('../', import.meta.url);
const PAGE = new URL('src/tools/viz/page/', ROOT);
const OUT = new URL('dist/playground/', ROOT);
/** A cache of the chart drawings. The package does not include it. */
const DRAWINGS = new URL('dist/drawings/', ROOT);

const ELK = createRequire(import.meta.url).resolve('elkjs/lib/elk.bundled.js');
/** These charts also get a prebuilt narrow overview, because the opening screen offers them. */
const MAIN_CHARTS = ['raft', 'task', 'shard'];

/** Makes `src/tools/charts` use the compressed copy of ELK that the HTML file contains. */
const compressedElk = {
  name: 'compressed-elk',
  setup({ onResolve }) {
    onResolve({ filter: /^\.\/elk\.js$/ }, () => ({
      path: fileURLToPath(new URL('elk.ts', PAGE)),
    }));
  },
};

/** The sources have only the types of this file. */
const copiedMsgpackr = {
  name: 'copied-msgpackr',
  setup({ onResolve }) {
    onResolve({ filter: /\/msgpackr\.cjs$/ }, () => ({
      path: fileURLToPath(new URL('dist/actors/codec/msgpackr.cjs', ROOT)),
    }));
  },
};

/** The content security policy allows only these scripts, and no requests to other origins. */
function policy(scripts) {
  const hashes = scripts.map(
    (it) => `'sha256-${createHash('sha256').update(it).digest('base64')}'`,
  );
  return [
    "default-src 'none'",
    `script-src ${hashes.join(' ')}`,
    "style-src 'unsafe-inline'",
    'img-src data:',
    "connect-src 'self'",
    "base-uri 'none'",
    "form-action 'none'",
  ].join('; ');
}

async function bundle() {
  const { outputFiles } = await build({
    entryPoints: [fileURLToPath(new URL('main.ts', PAGE))],
    bundle: true,
    minify: true,
    format: 'esm',
    platform: 'browser',
    target: 'es2022',
    legalComments: 'inline',
    plugins: [compressedElk, copiedMsgpackr],
    write: false,
  });
  // A literal `</script` would close the script element.
  return outputFiles[0].text.replaceAll('</script', '<\\/script');
}

/** Layout takes half of this script's time, so the drawings are cached by a hash of their code. */
async function charts() {
  const hash = createHash('sha256');
  for (const folder of [
    'dist/machines/',
    'dist/src/runtime/chart-model/',
    'dist/src/tools/charts/',
  ]) {
    const names = readdirSync(new URL(folder, ROOT), { recursive: true });
    for (const name of names.filter((it) => it.endsWith('.js')).sort()) {
      hash.update(readFileSync(new URL(folder + name, ROOT)));
    }
  }
  hash.update(readFileSync(new URL('dist/src/tools/viz/page/badge-layout.js', ROOT)));
  hash.update(`${MAIN_CHARTS}${drawCharts}`);
  const drawn = new URL(`${hash.digest('hex')}.html`, DRAWINGS);
  if (existsSync(drawn)) return readFileSync(drawn, 'utf8');
  const text = await drawCharts();
  rmSync(DRAWINGS, { recursive: true, force: true });
  mkdirSync(DRAWINGS, { recursive: true });
  writeFileSync(drawn, text);
  return text;
}

/** Returns a template per chart, with its model and its views. */
async function drawCharts() {
  const templates = [];
  for (const { machine } of CHARTS) {
    const model = chartModel(machine);
    const overviews = [];
    for (const isNarrow of MAIN_CHARTS.includes(machine.id) ? [false, true] : [false]) {
      const layout = await layoutOverview(overviewOf(model), layoutOptionsOf(machine.id, isNarrow));
      overviews.push(overviewSvg(layout, { embedded: true }));
    }
    const full = toSvg(await layoutChart(model))
      .replace(/<style>.*<\/style>/s, '')
      .replace(/<title.*<\/desc>/s, '')
      .replace('aria-labelledby="title desc"', `aria-label="${model.name}"`);
    const data = `data-chart="${machine.id}" data-model="${escapeXml(JSON.stringify(model))}"`;
    templates.push(`<template ${data}>${full}${overviews.join('')}</template>`);
  }
  return templates.join('\n');
}

/** Concatenates the visualizer's style sheets, sorted by name. */
function styles() {
  const names = readdirSync(PAGE).filter((name) => name.endsWith('.css'));
  return names
    .sort()
    .map((name) => readFileSync(new URL(name, PAGE), 'utf8'))
    .join('\n');
}

/** Writes the HTML file and returns its location. */
export async function makePage() {
  const [script, drawings] = await Promise.all([bundle(), charts()]);
  const text = (name) => readFileSync(new URL(name, PAGE), 'utf8');
  const elk = readFileSync(ELK);
  const parts = {
    CSP: policy([script, elk]),
    ELK: gzipSync(elk).toString('base64'),
    STYLE: styles(),
    CHARTS: drawings,
    SCRIPT: script,
  };
  const page = text('index.html').replaceAll(
    /(?:\/\*|<!--)?@([A-Z]+)@(?:\*\/|-->)?/g,
    (whole, name) => parts[name] ?? whole,
  );
  mkdirSync(OUT, { recursive: true });
  const file = new URL('index.html', OUT);
  writeFileSync(file, page);
  return file;
}

if (import.meta.url === pathToFileURL(process.argv[1]).href) {
  await makePage();
}
