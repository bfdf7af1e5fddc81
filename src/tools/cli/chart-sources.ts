/** Finds the charts that the operands of `conclave charts` name: built-ins, modules and JSON. */
import { existsSync, statSync } from 'node:fs';
import { parse, resolve } from 'node:path';
import { pathToFileURL } from 'node:url';
import { isDeepStrictEqual } from 'node:util';
import { CHARTS } from '../../../machines/charts.js';
import { ANONYMOUS_ID, chartModel } from '../../runtime/chart-model/extract.js';
import type { ChartModel } from '../../runtime/chart-model/model.js';
import { ASSET, COMPONENT_FILE } from '../../runtime/loader/assets.js';
import { inspectModule } from '../../runtime/loader/inspect.js';
import { TIMEOUT_VARIABLE } from '../../runtime/loader/protocol.js';
import { ConclaveError, codeOf, messageOf } from '../../runtime/support/errors.js';
import { clearTimeout, setTimeout } from '../../runtime/support/timers.js';
import { browserGlobals } from '../viz/play/browser-globals.js';
import type { FoundChart } from '../viz/play/exports.js';
import { gapsText, replacementLines } from '../viz/play/stand-in-report.js';
import { machineFromJson } from './chart-json.js';
import { readInputText } from './input-text.js';
import type { Output } from './output.js';

export interface NamedChart extends FoundChart {
  readonly name: string;
  readonly isBuiltIn: boolean;
  readonly operand: string;
}

export interface LoadOptions {
  readonly signal: AbortSignal;
  readonly output: Output;
}

/** After this time, the command says that a file is still loading. */
const SLOW_MS = 2000;
/** These failures of the first load say no more than the list of stand-ins does. */
const EXPECTED_FAILURE = /Cannot find (module|package)|exports no XState machine/;

/** The name of a built-in chart has no dot or slash. */
export function isPath(operand: string): boolean {
  return /[./\\]/.test(operand);
}

/** Returns the result of `loading`, and reports once if that takes long. */
export async function reportingDelay<T>(
  operands: readonly string[],
  report: (text: string) => void,
  loading: Promise<T>,
): Promise<T> {
  const text = `Still loading ${operands.filter(isPath).join(', ')} and its imports …`;
  const timer = setTimeout(() => report(text), SLOW_MS);
  return await loading.finally(() => clearTimeout(timer));
}

/** Returns the charts for some operands, in order and without duplicates. */
export async function chartsNamed(
  operands: readonly string[],
  options: LoadOptions,
): Promise<NamedChart[]> {
  const found: NamedChart[] = [];
  for (const operand of operands) {
    const isBuiltIn = !isPath(operand);
    const charts = isBuiltIn ? [{ model: builtIn(operand) }] : await chartsIn(operand, options);
    for (const chart of charts) {
      const { model } = chart;
      if (found.some((it) => isDeepStrictEqual(it.model, model))) continue;
      found.push({ ...chart, name: model.name, isBuiltIn, operand });
    }
  }
  return found;
}

function builtIn(name: string): ChartModel {
  const chart = CHARTS.find((it) => it.name === name);
  if (chart !== undefined) return chartModel(chart);
  const names = CHARTS.map((it) => it.name).join(', ');
  const message = `there is no chart '${name}'; the charts are ${names}`;
  throw new ConclaveError('USAGE', `${message}. For your own machine, give a path: ./order.js`);
}

export function requireFile(file: string): void {
  const path = resolve(file);
  if (!existsSync(path)) throw refusal(file, `there is no file ${path}; check the path`);
  if (statSync(path).isDirectory()) {
    throw refusal(file, `it is a directory; name a file, or search it with: conclave viz ${file}`);
  }
}

async function chartsIn(file: string, { signal, output }: LoadOptions): Promise<FoundChart[]> {
  requireFile(file);
  if (/\.json$/i.test(file)) return [{ model: modelInJson(file) }];
  let cause = '';
  try {
    if (!COMPONENT_FILE.test(file)) return await exportedCharts(file, signal);
  } catch (error) {
    if (!(await mayLoadWithStandIns(file, error))) throw error;
    // Stand-ins can hide a mistake, such as a wrong call of `node:fs`, so the user gets this error.
    if (!EXPECTED_FAILURE.test(messageOf(error))) {
      cause = messageOf(error).replace(`cannot draw '${file}':`, 'without stand-ins,');
    }
  }
  const { chartsWithStandIns } = await import('./player/stand-in-charts.js');
  const charts = await chartsWithStandIns(file, signal);
  const lines = replacementLines(charts[0]?.standIns?.replaced ?? []);
  if (cause !== '') output.warn(cause);
  if (lines.length > 0) output.warn([`'${file}' runs with stand-ins for:`, ...lines].join('\n  '));
  for (const chart of charts) {
    const gaps = gapsText(chart);
    if (gaps !== undefined) output.warn(`the chart '${chart.model.name}' ${gaps}`);
  }
  return charts;
}

/** Stand-ins do not help with another version of XState, an endless loop or an unrelated file. */
async function mayLoadWithStandIns(file: string, error: unknown): Promise<boolean> {
  if (codeOf(error) !== 'INPUT' || /an XState \d machine/.test(messageOf(error))) return false;
  const { firstUserFrame } = await import('../../runtime/loader/diagnosis.js');
  const { sourceText } = await import('../../runtime/loader/sources.js');
  const { message, stack = '' } = (error as Error).cause as Error;
  // In a bundle, a misspelled import is undefined, and a transition would lose its guard.
  const exporter = /module '(\..*|xstate)' does not provide an export/.exec(message)?.[1];
  if (exporter && !ASSET.test(exporter) && !/\?|\.json$/.test(exporter)) return false;
  const isLoop = message.includes(TIMEOUT_VARIABLE) && firstUserFrame(stack) !== undefined;
  return !isLoop && /machine|xstate|export .* from/i.test(sourceText(file));
}

async function exportedCharts(file: string, signal: AbortSignal): Promise<FoundChart[]> {
  const inspectWith = (inspector: URL): Promise<FoundChart[]> => {
    const prefix = `cannot draw '${file}'`;
    const url = pathToFileURL(file).href;
    return inspectModule(url, { inspector, prefix, code: () => 'INPUT', signal });
  };
  try {
    return await inspectWith(new URL('./chart-module.js', import.meta.url));
  } catch (error) {
    // Only a module that needs the globals gets them, because they make libraries assume a browser.
    const names = Object.keys(browserGlobals()).join('|');
    if (!new RegExp(`failed to load.*\\b(${names})\\b`, 's').test(messageOf(error))) throw error;
    return await inspectWith(new URL('./chart-front-end.js', import.meta.url));
  }
}

function modelInJson(file: string): ChartModel {
  const text = readInputText('machine', file);
  try {
    const machine = machineFromJson(text, file);
    const name = machine.id === ANONYMOUS_ID ? parse(file).name : String(machine.id);
    return chartModel({ name, machine });
  } catch (error) {
    throw refusal(file, messageOf(error), error);
  }
}

function refusal(file: string, why: string, cause?: unknown): ConclaveError {
  return new ConclaveError('INPUT', `cannot draw '${file}': ${why}`, { cause });
}
