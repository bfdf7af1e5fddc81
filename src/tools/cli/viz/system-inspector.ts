/**
 * The entry point for `inspectModule`: checks that the playground can simulate a module, and finds
 * the environment variables that it reads.
 */
import { loadModule } from '../../../runtime/loader/load.js';
import { requireSystem } from '../../../services/system/load.js';
import { SimulationSession } from '../../sim-api/session.js';
import { calmScenario } from '../../system-sim/scenario.js';
import type { Variables } from '../../viz/model/build-status.js';

const read = new Map<string, string | null>();

// The process imports this file before it loads the user's module.
process.env = new Proxy(process.env, {
  get: (real, name) => {
    const value = Reflect.get(real, name);
    if (typeof name === 'string') read.set(name, typeof value === 'string' ? value : null);
    return value;
  },
  set: (real, name, value) => Reflect.set(real, name, value),
});

/**
 * Starts the actors too, because the visualizer cannot show a run that fails to start. The result
 * includes the variables that Node.js and the compiler have read.
 */
export async function inspect(url: string): Promise<Variables> {
  const scenario = calmScenario(requireSystem(await loadModule(url)));
  new SimulationSession({ scenario, seed: 1, isCalm: true });
  return Object.fromEntries(read);
}
