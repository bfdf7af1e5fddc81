/** How long a run's leader delays entries for deferred followers (`machines/raft/thrifty.ts`). */
import type { RaftOptions } from '../../../../machines/raft/state.js';
import type { Simulation } from '../../sim/simulation.js';

const MILLI = 1000;

/**
 * Enables thrifty replication in a third of the seeds. It uses a separate random stream, so it does
 * not change the seed's other choices.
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
 * Slows some disks down in half of the seeds. If the leader's disk is among them, the followers
 * form the quorum without the leader.
 */
export function slowSomeDisks(sim: Simulation, names: readonly string[]): void {
  const random = sim.stream('plan.disks');
  if (random.bernoulli(1, 2)) return;
  for (const name of names) {
    const syncMicrosMin = random.uniform(5, 30) * MILLI;
    const text = `has disk syncs of ${syncMicrosMin / MILLI} ms`;
    if (!random.bernoulli(1, 2) || !sim.allowsFault('uneven-disk', name, text)) continue;
    sim.disk(name).setFaults({ syncMicrosMin });
  }
}
