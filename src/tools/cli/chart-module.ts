/** Finds the machines that a module exports. It runs in the child process of `inspectModule`. */
import { parse } from 'node:path';
import { fileURLToPath } from 'node:url';
import {
  ANONYMOUS_ID,
  chartModel,
  isMachine,
  isXState4Machine,
} from '../../runtime/chart-model/extract.js';
import type { ChartModel } from '../../runtime/chart-model/model.js';
import { loadModule } from '../../runtime/loader/load.js';

export async function inspect(url: string): Promise<ChartModel[]> {
  const module = await loadModule(url);
  // A named export gives a machine a better name than the default export does.
  const entries = module.entries().sort(([a], [b]) => Number(isDefault(a)) - Number(isDefault(b)));
  const values = entries.flatMap(([key, value]) => {
    return candidatesIn(value).map((candidate) => ({ key, candidate }));
  });
  const old = values.find(({ candidate }) => isXState4Machine(candidate));
  if (old !== undefined) {
    throw new Error(`the export '${old.key}' is an XState 4 machine; migrate it to XState 5`);
  }
  const machines = values.flatMap(({ key, candidate: machine }) => {
    if (!isMachine(machine)) return [];
    const exported = isDefault(key) ? parse(fileURLToPath(url)).name : key;
    return [{ name: machine.id === ANONYMOUS_ID ? exported : machine.id, machine }];
  });
  const distinct = machines.filter(({ machine }, at) => {
    return machines.findIndex((it) => it.machine === machine) === at;
  });
  if (distinct.length > 0) return distinct.map((it) => chartModel(it));
  const keys = [...new Set(module.entries().map(([key]) => key))].join(', ') || 'nothing';
  throw new Error(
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
