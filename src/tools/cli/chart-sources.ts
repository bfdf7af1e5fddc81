/** Finds the charts that the operands of `conclave charts` name: built-ins, modules and JSON. */
import { existsSync, statSync } from 'node:fs';
import { parse, resolve } from 'node:path';
import { pathToFileURL } from 'node:url';
import { isDeepStrictEqual } from 'node:util';
import { CHARTS } from '../../../machines/charts.js';
import { ANONYMOUS_ID, chartModel } from '../../runtime/chart-model/extract.js';
import type { ChartModel } from '../../runtime/chart-model/model.js';
import { inspectModule } from '../../runtime/loader/inspect.js';
import { ConclaveError, messageOf } from '../../runtime/support/errors.js';
import { browserGlobals } from '../viz/play/browser-globals.js';
import type { FoundChart } from '../viz/play/exports.js';
import { machineFromJson } from './chart-json.js';
import { readInputText } from './input-text.js';

export interface NamedChart extends FoundChart {
  readonly name: string;
  readonly isBuiltIn: boolean;
  readonly operand: string;
}

/** The name of a built-in chart has no dot or slash. */
export function isPath(operand: string): boolean {
  return /[./\\]/.test(operand);
}

/** Returns the charts for some operands, in order and without duplicates. */
export async function chartsNamed(
  operands: readonly string[],
  signal: AbortSignal,
): Promise<NamedChart[]> {
  const found: NamedChart[] = [];
  for (const operand of operands) {
    const isBuiltIn = !isPath(operand);
    const charts = isBuiltIn ? [{ model: builtIn(operand) }] : await chartsIn(operand, signal);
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
    throw refusal(file, 'it is a directory; name a JavaScript, TypeScript or JSON file');
  }
}

async function chartsIn(file: string, signal: AbortSignal): Promise<FoundChart[]> {
  requireFile(file);
  if (/\.json$/i.test(file)) return [{ model: modelInJson(file) }];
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
