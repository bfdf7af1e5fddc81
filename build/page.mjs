/** Builds the self-contained pages: the visualizer, the chart gallery and the checker's report. */
import { mkdirSync, readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { fileURLToPath, pathToFileURL } from 'node:url';
import { contentPolicy } from '../dist/src/tools/bundling/content-policy.js';
import { bundleWithNotices } from './bundler.mjs';
import { chartTemplates } from './chart-templates.mjs';

const ROOT = new URL('../', import.meta.url);
const PAGE = new URL('src/tools/viz/page/', ROOT);
const OUT = new URL('dist/playground/', ROOT);

/** The sources have only the types of this file. */
const copiedMsgpackr = {
  name: 'copied-msgpackr',
  setup({ onResolve }) {
    onResolve({ filter: /\/msgpackr\.cjs$/ }, () => ({
      path: fileURLToPath(new URL('dist/actors/codec/msgpackr.cjs', ROOT)),
    }));
  },
};

async function bundle(entry, format = 'esm') {
  const [{ text }] = await bundleWithNotices({
    entryPoints: [fileURLToPath(new URL(entry, PAGE))],
    minify: true,
    format,
    platform: 'browser',
    target: 'es2025',
    plugins: [copiedMsgpackr],
  });
  // A literal `</script` would close the script element.
  return text.replaceAll('</script', '<\\/script');
}

/** Concatenates the style sheets whose names match, sorted by name. */
function styles(pattern) {
  const names = readdirSync(PAGE).filter((name) => name.endsWith('.css') && pattern.test(name));
  return names
    .sort()
    .map((name) => readFileSync(new URL(name, PAGE), 'utf8'))
    .join('\n');
}

/** Returns the HTML. With a `version`, the page reloads when its server has another version. */
export async function makePage(version) {
  const isDraft = version !== undefined;
  const bundled = bundle('main.ts');
  // If both fail, report the bundle's error, which quotes the source without tags.
  const charts = chartTemplates({ isDraft }).finally(() => bundled);
  const [script, drawings] = await Promise.all([bundled, charts]);
  const reloader = isDraft ? await bundle('reloader.ts') : '';
  const attributes = `type="module" id="reloader" data-version="${version}"`;
  const parts = {
    CSP: contentPolicy([script, reloader].filter(Boolean), { allowsWorkers: true }),
    RELOADER: isDraft ? `<script ${attributes}>${reloader}</script>` : '',
    STYLE: styles(/^(?!gallery)/),
    CHARTS: drawings,
    SCRIPT: script,
  };
  return fill('index.html', parts);
}

function fill(template, parts) {
  return readFileSync(new URL(template, PAGE), 'utf8').replaceAll(
    /(?:\/\*|<!--)?@([A-Z]+)@(?:\*\/|-->)?/g,
    (whole, name) => parts[name] ?? whole,
  );
}

function writeTextModule(path, text) {
  const file = new URL(`dist/src/tools/${path}`, ROOT);
  mkdirSync(new URL('.', file), { recursive: true });
  writeFileSync(file, `module.exports = ${JSON.stringify(text)};\n`);
}

if (import.meta.url === pathToFileURL(process.argv[1]).href) {
  mkdirSync(OUT, { recursive: true });
  writeFileSync(new URL('index.html', OUT), await makePage());
  const STYLE = styles(/^(base|gallery|view-charts)/);
  const gallery = fill('gallery.html', { STYLE, SCRIPT: await bundle('gallery.ts') });
  writeTextModule('charts/gallery-page.cjs', gallery);
  writeTextModule('checker/page/history-script.cjs', await bundle('history/main.ts', 'iife'));
}
