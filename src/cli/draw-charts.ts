/** Runs `conclave charts`: renders the requested statecharts. */
import { existsSync, readFileSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import type { Chart } from '../../machines/chart.js';
import { CHARTS } from '../../machines/charts.js';
import {
  chartModel,
  layoutChart,
  toDot,
  toJson,
  toMermaid,
  toScxml,
  toSvg,
} from '../charts/index.js';
import { makeDirectories } from '../storage/make-directories.js';
import { ConclaveError, messageOf } from '../support/errors.js';
import type { ExitCode } from './command.js';
import type { ChartsInvocation } from './commands/charts.js';
import { hanging } from './hanging.js';
import type { Output } from './output.js';

type Format = ChartsInvocation['values']['format'];

const EXTENSIONS: Readonly<Record<Format, string>> = {
  svg: 'svg',
  mermaid: 'mmd',
  scxml: 'scxml',
  json: 'json',
  dot: 'dot',
};

const DEFAULT_DIRECTORY = 'charts';

export async function runCharts({
  operands,
  values,
  output,
  signal,
}: ChartsInvocation): Promise<ExitCode> {
  if (values.list) return list(output);
  const { format, out } = values;
  const charts = operands.length === 0 ? CHARTS : [...new Set(operands)].map(chartOf);
  const [only] = charts;
  if (out === undefined && operands.length > 0 && charts.length === 1 && only !== undefined) {
    const text = await drawChart(only, format);
    output.report({ name: only.name, format, text });
    if (!output.settings.json) output.write(text);
    return 0;
  }
  const directory = out ?? DEFAULT_DIRECTORY;
  const files: { readonly name: string; readonly file: string }[] = [];
  for (const chart of charts) {
    signal.throwIfAborted();
    const file = join(directory, `${chart.name}.${EXTENSIONS[format]}`);
    writeDrawing(file, await drawChart(chart, format), format);
    files.push({ name: chart.name, file });
    output.print(file);
  }
  output.report({ format, files });
  return 0;
}

/** Renders one chart in one format. The text ends with a newline. */
export async function drawChart(chart: Chart, format: Format): Promise<string> {
  const model = chartModel(chart);
  switch (format) {
    case 'svg':
      return toSvg(await layoutChart(model));
    case 'mermaid':
      return toMermaid(model);
    case 'scxml':
      return toScxml(model);
    case 'json':
      return toJson(model);
    case 'dot':
      return toDot(model);
  }
}

function chartOf(name: string): Chart {
  const chart = CHARTS.find((it) => it.name === name);
  if (chart !== undefined) return chart;
  const names = CHARTS.map((it) => it.name).join(', ');
  throw new ConclaveError('USAGE', `there is no chart '${name}'; the charts are ${names}`);
}

/**
 * Patterns that match a chart written by any release. Any other file is assumed to belong to the
 * user and is not overwritten.
 */
const MARKS: Readonly<Record<Format, RegExp>> = {
  svg: /<title id="title">The statechart /,
  mermaid: /^stateDiagram-v2$/m,
  scxml: /<scxml /,
  json: /"initial": /,
  dot: /^digraph /,
};

function refuseForeign(file: string, format: Format): void {
  if (!existsSync(file)) return;
  const old = readFileSync(file, 'utf8');
  if (old === '' || MARKS[format].test(old)) return;
  throw new Error('the file exists and is not a chart');
}

/** Writes a chart. Throws `OUTPUT` if the write fails or would overwrite an unrelated file. */
export function writeDrawing(file: string, text: string, format: Format): void {
  try {
    makeDirectories(dirname(file));
    refuseForeign(file, format);
    writeFileSync(file, text);
  } catch (cause) {
    const message = `cannot write '${file}': ${messageOf(cause)}; choose another --out`;
    throw new ConclaveError('OUTPUT', message, { cause });
  }
}

function list(output: Output): ExitCode {
  const rows = CHARTS.map(({ name, machine }) => ({
    name,
    description: machine.root.description ?? '',
  }));
  output.report({ charts: rows });
  const indent = Math.max(...rows.map(({ name }) => name.length)) + 2;
  for (const { name, description } of rows) {
    output.print(hanging(name.padEnd(indent), description, output.columns).trimEnd());
  }
  return 0;
}
