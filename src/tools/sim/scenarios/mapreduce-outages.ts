/**
 * Extra network faults for MapReduce. Old calls are redelivered, even from before a restart, and a
 * worker is unreachable for about as long as its retry limit allows.
 */
import type { World } from '../scenario.js';
import { Redelivery } from './echoes.js';

const SECOND = 1_000_000;

/** Returns what ends it. Half of the seeds have none of it. */
export function startOutages(
  { sim, isCalm }: World,
  coordinator: string,
  workers: readonly string[],
): () => void {
  const random = sim.stream('mapreduce.outages');
  if (isCalm === true || random.chance(1, 2)) return () => {};
  let isOver = false;
  const redelivery = new Redelivery(sim, [coordinator, ...workers]);
  redelivery.redeliverEvery(SECOND / 4);
  // Beats and questions overtake each other.
  sim.splitLinks((_from, _to, kind) => Number(kind.startsWith('taskProgress')));
  for (const worker of workers.slice(1)) {
    const atMicros = random.pick([0, random.below(10 * SECOND)]);
    const fate = random.below(4);
    // The coordinator may hear of its death before it hears of it.
    const inject = (): void => {
      if (isOver || fate === 0) return;
      sim.clog(worker, coordinator, sim.now + random.uniform(5 * SECOND, 25 * SECOND));
    };
    if (atMicros === 0) inject();
    else sim.after(atMicros, inject);
  }
  return () => {
    isOver = true;
    redelivery.stop();
  };
}
