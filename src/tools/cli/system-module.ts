/** The entry point for `inspectModule` in `conclave run`. */
import { loadModule } from '../../runtime/loader/load.js';
import { requireSystem } from '../../services/system/load.js';
import { requestsOf } from '../../services/system/requests.js';
import {
  type Example,
  examplesOf,
  inputsOf,
  type ListedInput,
} from '../viz/live/system-requests.js';

export interface ModuleNames {
  readonly actors: readonly string[];
  readonly families: readonly string[];
}

export interface ModuleFacts extends ModuleNames {
  /** The visualizer's dialog suggests these events. Only the user sends them. */
  readonly examples: readonly Example[];
  readonly inputs: readonly ListedInput[];
}

export async function inspect(url: string): Promise<ModuleFacts> {
  const system = requireSystem(await loadModule(url));
  const { actors, families = {} } = system;
  const requests = requestsOf(system);
  return {
    actors: Object.keys(actors),
    families: Object.keys(families),
    examples: examplesOf(requests),
    inputs: inputsOf(requests),
  };
}
