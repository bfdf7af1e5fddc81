/** Makes the visualizer's template of each built-in chart: its model, source code and drawings. */
import { mkdirSync, rmSync, writeFileSync } from 'node:fs';
import { createRequire } from 'node:module';
import { compileFunction } from 'node:vm';
import { bundleText } from './bundler.mjs';
import { chartCode } from './chart-code.mjs';
import { sourceTags } from './source-tags.mjs';
import { contentOf, filesIn, hashOf, ROOT } from './sources.mjs';

/** Layout is slow, so each chart's drawings are cached here. The package does not include them. */
const DRAWINGS = 'dist/drawings';
/** These charts also get a prebuilt narrow overview, because the opening screen offers them. */
const MAIN_CHARTS = ['raft', 'task', 'shard'];
const TOOLS = `
  export { chartModel } from './src/runtime/chart-model/extract.js';
  export { firstOverviewOf } from './src/tools/charts/plain-overview.js';
  export { layoutOverview } from './src/tools/charts/overview-layout.js';
  export { overviewSvg } from './src/tools/charts/overview-svg.js';
  export { layoutOptionsOf } from './src/tools/viz/page/badge-layout.js';
`;

/** Bundles and runs the current sources. Unlike an import, this sees edits and needs no `dist/`. */
async function load(contents, plugins) {
  const text = await bundleText({
    stdin: { contents, resolveDir: ROOT },
    platform: 'node',
    packages: 'external',
    supported: { 'dynamic-import': false },
    plugins,
  });
  const module = {};
  compileFunction(text, ['module', 'require'])(module, createRequire(import.meta.url));
  return { ...module.exports, hash: hashOf(text) };
}

async function draw(tools, model) {
  const { layoutOptionsOf, layoutOverview, firstOverviewOf, overviewSvg } = tools;
  const overviews = [];
  for (const isNarrow of MAIN_CHARTS.includes(model.name) ? [false, true] : [false]) {
    const layout = await layoutOverview(
      firstOverviewOf(model),
      layoutOptionsOf(model.name, isNarrow),
    );
    overviews.push(overviewSvg(layout, { embedded: true }));
  }
  return overviews.join('');
}

/** Single quotes keep the attribute small, because JSON has many double quotes. */
function attribute(name, value) {
  const text = JSON.stringify(value).replace(/[&'<]/g, (it) => `&#${it.charCodeAt(0)};`);
  return `data-${name}='${text}'`;
}

/** With `isDraft`, an edited chart gets no drawings: the browser lays out the one that it shows. */
export async function chartTemplates({ isDraft }) {
  const [tools, { CHARTS }] = await Promise.all([
    load(TOOLS),
    load("export { CHARTS } from './machines/charts.js';", [sourceTags]),
  ]);
  const version = [tools.hash, hashOf(contentOf('package-lock.json')), MAIN_CHARTS, draw].join();
  const unused = new Set(filesIn(DRAWINGS));
  const templates = [];
  for (const { machine } of CHARTS) {
    const model = tools.chartModel(machine);
    const cached = `${DRAWINGS}/${hashOf(version + JSON.stringify(model))}.html`;
    unused.delete(cached);
    if (!isDraft && contentOf(cached).length === 0) {
      mkdirSync(ROOT + DRAWINGS, { recursive: true });
      writeFileSync(ROOT + cached, await draw(tools, model));
    }
    const data = `${attribute('model', model)} ${attribute('code', chartCode(machine, model))}`;
    templates.push(`<template data-chart="${machine.id}" ${data}>${contentOf(cached)}</template>`);
  }
  if (!isDraft) for (const file of unused) rmSync(ROOT + file);
  return templates.join('\n');
}
