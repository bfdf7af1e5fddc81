/** The real load: finds a module's exported machines, in the child process of `inspectModule`. */
import { parse } from 'node:path';
import { fileURLToPath } from 'node:url';
import { loadForDrawing } from '../../runtime/loader/assets.js';
import { loadModule } from '../../runtime/loader/load.js';
import { browserGlobals } from '../viz/play/browser-globals.js';
import { exportedMachines, type FoundChart, modelOfFound } from '../viz/play/exports.js';

// The child process imports this file before the user's module.
loadForDrawing();
const globals = import.meta.url.endsWith('?browser') ? browserGlobals() : {};
for (const [name, value] of Object.entries(globals)) {
  Object.defineProperty(globalThis, name, { value, configurable: true, writable: true });
}

export async function inspect(url: string): Promise<FoundChart[]> {
  const module = await loadModule(url);
  const machines = exportedMachines(module.entries());
  const { name } = parse(fileURLToPath(url));
  if (machines.length > 0) {
    return machines.map((it) => ({ model: modelOfFound(it, name), key: it.key }));
  }
  const keys = [...new Set(module.entries().map(([key]) => key))].join(', ') || 'nothing';
  throw new Error(
    `the module exports no XState machine (it exports ${keys}); ` +
      'export the result of createMachine()',
  );
}
