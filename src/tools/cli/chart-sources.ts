/** Finds the machines that the operands of `conclave charts` name: built-in charts and modules. */
import { existsSync, statSync } from 'node:fs';
import { parse, resolve } from 'node:path';
import { pathToFileURL } from 'node:url';
import type { AnyStateMachine } from 'xstate';
import { CHARTS } from '../../../machines/charts.js';
import { ANONYMOUS_ID, isMachine, isXState4Machine } from '../../runtime/chart-model/extract.js';
import { ConclaveError, messageOf } from '../../runtime/support/errors.js';
import { UserModule } from '../../runtime/support/user-module.js';

export interface NamedMachine {
  readonly name: string;
  readonly machine: AnyStateMachine;
}

/** The name of a built-in chart has no dot or slash. */
const PATH = /[./\\]/;

/** Returns the machines for some operands, in order and without duplicates. */
export async function chartsNamed(operands: readonly string[]): Promise<NamedMachine[]> {
  const found = new Map<AnyStateMachine, NamedMachine>();
  for (const operand of operands) {
    for (const chart of PATH.test(operand) ? await machinesIn(operand) : [builtIn(operand)]) {
      if (!found.has(chart.machine)) found.set(chart.machine, chart);
    }
  }
  return [...found.values()];
}

export function isBuiltIn(machine: AnyStateMachine): boolean {
  return CHARTS.some((chart) => chart.machine === machine);
}

function builtIn(name: string): NamedMachine {
  const chart = CHARTS.find((it) => it.name === name);
  if (chart !== undefined) return chart;
  const names = CHARTS.map((it) => it.name).join(', ');
  const message = `there is no chart '${name}'; the charts are ${names}`;
  throw new ConclaveError('USAGE', `${message}. For your own machine, give a path: ./order.js`);
}

async function machinesIn(file: string): Promise<NamedMachine[]> {
  const refuse = (why: string, cause?: unknown): ConclaveError => {
    return new ConclaveError('INPUT', `cannot draw '${file}': ${why}`, { cause });
  };
  const path = resolve(file);
  if (!existsSync(path)) throw refuse(`there is no file ${path}; check the path`);
  if (statSync(path).isDirectory()) throw refuse('it is a directory; name a JavaScript module');
  const module = await UserModule.load(pathToFileURL(path).href).catch((error: unknown) => {
    throw refuse(`the module failed to load: ${messageOf(error)}`, error);
  });
  // A named export gives a machine a better name than the default export does.
  const entries = module.entries().sort(([a], [b]) => Number(isDefault(a)) - Number(isDefault(b)));
  const values = entries.flatMap(([key, value]) => {
    return candidatesIn(value).map((candidate) => ({ key, candidate }));
  });
  const old = values.find(({ candidate }) => isXState4Machine(candidate));
  if (old !== undefined) {
    throw refuse(`the export '${old.key}' is an XState 4 machine; migrate it to XState 5`);
  }
  const machines = values.flatMap(({ key, candidate: machine }) => {
    if (!isMachine(machine)) return [];
    const exported = isDefault(key) ? parse(path).name : key;
    return [{ name: machine.id === ANONYMOUS_ID ? exported : machine.id, machine }];
  });
  if (machines.length > 0) return machines;
  const keys = [...new Set(module.entries().map(([key]) => key))].join(', ') || 'nothing';
  throw refuse(
    `the module exports no XState machine (it exports ${keys}); ` +
      'export the result of createMachine()',
  );
}

function isDefault(key: string): boolean {
  return key === 'default' || key === 'module.exports';
}

/** An export can be a machine, an actor or actor definition with a machine, or a list of these. */
function candidatesIn(value: unknown): unknown[] {
  return (Array.isArray(value) ? value : [value]).map((it) => {
    if (isMachine(it) || isXState4Machine(it)) return it;
    // The fields of a default export count as exports, and a machine's `root` is not an actor.
    return it?.machine?.root === it ? undefined : (it?.machine ?? it?.logic);
  });
}
