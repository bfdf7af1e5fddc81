/** Finds the machines that a module exports. It runs in the child process of `inspectModule`. */
import { parse } from 'node:path';
import { fileURLToPath } from 'node:url';
import { ANONYMOUS_ID, chartModel, isMachine } from '../../runtime/chart-model/extract.js';
import { unsupportedVersionOf } from '../../runtime/chart-model/xstate-version.js';
import { ignoreAssets } from '../../runtime/loader/assets.js';
import { loadModule } from '../../runtime/loader/load.js';
import { candidatesIn, type FoundChart } from '../viz/play/exports.js';

// The child process imports this file before the user's module.
ignoreAssets();

export async function inspect(url: string): Promise<FoundChart[]> {
  const module = await loadModule(url);
  // A named export gives a machine a better name than the default export does.
  const entries = module.entries().sort(([a], [b]) => Number(isDefault(a)) - Number(isDefault(b)));
  const values = entries.flatMap(([key, value]) => {
    return candidatesIn(value).map((candidate, index) => ({ key, index, candidate }));
  });
  const machines = values.flatMap(({ key, index, candidate: machine }) => {
    const unsupported = unsupportedVersionOf(machine);
    if (unsupported !== undefined) throw new Error(`the export '${key}' is ${unsupported}`);
    if (!isMachine(machine)) return [];
    const exported = isDefault(key) ? parse(fileURLToPath(url)).name : key;
    return [{ name: machine.id === ANONYMOUS_ID ? exported : machine.id, machine, key, index }];
  });
  const distinct = machines.filter(({ machine }, at) => {
    return machines.findIndex((it) => it.machine === machine) === at;
  });
  if (distinct.length > 0) {
    return distinct.map(({ key, index, ...it }) => ({
      model: chartModel(it),
      exported: { key, index },
    }));
  }
  const keys = [...new Set(module.entries().map(([key]) => key))].join(', ') || 'nothing';
  throw new Error(
    `the module exports no XState machine (it exports ${keys}); ` +
      'export the result of createMachine()',
  );
}

function isDefault(key: string): boolean {
  return key === 'default' || key === 'module.exports';
}
