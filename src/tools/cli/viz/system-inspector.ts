/** The entry point for `inspectModule`: checks that the playground can simulate a module. */
import { loadModule } from '../../../runtime/loader/load.js';
import { requireSystem } from '../../../services/system/load.js';
import { SimulationSession } from '../../sim/session.js';
import { calmScenario } from '../../system-sim/scenario.js';

/** Starts the actors too, because the visualizer cannot show a run that fails to start. */
export async function inspect(url: string): Promise<void> {
  const scenario = calmScenario(requireSystem(await loadModule(url)));
  new SimulationSession({ scenario, seed: 1, isCalm: true });
}
