/** Finds the charts that the operands of `conclave charts` name: built-ins, modules and JSON. */
import { existsSync, statSync } from 'node:fs';
import { parse, resolve } from 'node:path';
import { isDeepStrictEqual } from 'node:util';
import { CHARTS } from '../../../machines/charts.js';
import { ANONYMOUS_ID, chartModel } from '../../runtime/chart-model/extract.js';
import type { ChartModel } from '../../runtime/chart-model/model.js';
import { ConclaveError, messageOf } from '../../runtime/support/errors.js';
import { clearTimeout, setTimeout } from '../../runtime/support/timers.js';
import type { FoundChart } from '../viz/play/exports.js';
import { machineFromJson } from './chart-json.js';
import { readInputText } from './input-text.js';
import type { LoadOptions } from './player/load-charts.js';

export interface NamedChart extends FoundChart {
  readonly name: string;
  readonly isBuiltIn: boolean;
  readonly operand: string;
}

/** After this time, the command says that a file is still loading. */
const SLOW_MS = 2000;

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
  // The first of two charts with the same name gets that name for its file.
  return found.sort((a, b) => Number(a.isFurther ?? false) - Number(b.isFurther ?? false));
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

async function chartsIn(file: string, options: LoadOptions): Promise<FoundChart[]> {
  requireFile(file);
  if (/\.json$/i.test(file)) return [{ model: modelInJson(file) }];
  return await (await import('./player/load-charts.js')).loadCharts(file, options);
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
