/** The entry point for `inspectModule` in `conclave run`. */
import { loadModule } from '../../runtime/loader/load.js';
import { requireSystem } from '../../services/system/load.js';

/** Returns the names of the actors. */
export async function inspect(url: string): Promise<string[]> {
  return Object.keys(requireSystem(await loadModule(url)).actors);
}
