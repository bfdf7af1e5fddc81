/** The entry point for `inspectModule` in `conclave run`. */
import { loadModule } from '../../runtime/loader/load.js';
import { requireSystem } from '../../services/system/load.js';

export interface ModuleNames {
  readonly actors: readonly string[];
  readonly families: readonly string[];
}

export async function inspect(url: string): Promise<ModuleNames> {
  const { actors, families = {} } = requireSystem(await loadModule(url));
  return { actors: Object.keys(actors), families: Object.keys(families) };
}
