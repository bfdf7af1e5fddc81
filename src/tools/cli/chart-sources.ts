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
import { machineFromJson } from './chart-json.js';
import { readInputText } from './input-text.js';

export interface NamedChart {
  readonly name: string;
  readonly model: ChartModel;
  readonly isBuiltIn: boolean;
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
    for (const model of isBuiltIn ? [builtIn(operand)] : await modelsIn(operand, signal)) {
      if (found.some((it) => isDeepStrictEqual(it.model, model))) continue;
      found.push({ name: model.name, model, isBuiltIn });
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

async function modelsIn(file: string, signal: AbortSignal): Promise<ChartModel[]> {
  requireFile(file);
  if (/\.json$/i.test(file)) return [modelInJson(file)];
  return await inspectModule(pathToFileURL(file).href, {
    inspector: new URL('./chart-module.js', import.meta.url),
    prefix: `cannot draw '${file}'`,
    code: () => 'INPUT',
    signal,
  });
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
