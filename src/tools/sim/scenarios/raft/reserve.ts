/** How long a run's leader delays entries for deferred followers (`machines/raft/thrifty.ts`). */
import type { RaftOptions } from '../../../../../machines/raft/state.js';
import type { Simulation } from '../../simulation.js';

const MILLI = 1000;

/**
 * The plan with a reserve in a third of the seeds. It is drawn from a stream of its own, so that
 * nothing else moves that a seed draws. The stream's name is one that gives none to the seeds that
 * tests know by the bugs that they found.
 */
export function withReserve<P extends { readonly options: RaftOptions }>(
  plan: P,
  sim: Simulation,
): P {
  const random = sim.stream('plan.reserve');
  const isOn = random.pick([false, false, true] as const);
  const reserveMicros = isOn ? random.pick([1, 5, 30] as const) * MILLI : 0;
  return { ...plan, options: { ...plan.options, reserveMicros } };
}

/**
 * In half of the seeds with a reserve some disks are slower than others, a leader's too: others
 * commit without it then, and it must not count itself among those whom it needs.
 */
export function slowSomeDisks(sim: Simulation, names: readonly string[]): void {
  const random = sim.stream('plan.disks');
  if (random.chance(1, 2)) return;
  for (const name of names) {
    const syncMicrosMin = random.uniform(5, 30) * MILLI;
    if (random.chance(1, 2)) sim.disk(name).setFaults({ syncMicrosMin });
  }
}
