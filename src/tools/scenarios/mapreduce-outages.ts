/**
 * Extra network faults for MapReduce. Old calls are redelivered, even from before a restart, and a
 * worker is unreachable for about as long as its retry limit allows.
 */
import type { World } from '../sim/scenario.js';
import { Redelivery } from './redelivery.js';

const SECOND = 1_000_000;

/** Starts the faults in half of the seeds. Returns a function that stops them. */
export function startOutages(
  { sim, isCalm }: World,
  coordinator: string,
  workers: readonly string[],
): () => void {
  const random = sim.stream('mapreduce.outages');
  if (isCalm === true || random.bernoulli(1, 2)) return () => {};
  let isOver = false;
  const redelivery = new Redelivery(sim, [coordinator, ...workers]);
  redelivery.redeliverEvery(SECOND / 4);
  // Progress reports and task requests can overtake each other.
  sim.splitLinks((_from, _to, kind) => Number(kind.startsWith('taskProgress')));
  for (const worker of workers.slice(1)) {
    const atMicros = random.pick([0, random.below(10 * SECOND)]);
    const isSpared = random.below(4) === 0;
    // The coordinator may learn of a worker's crash before the worker's first request arrives.
    const inject = (): void => {
      if (isOver || isSpared) return;
      if (!sim.allowsFault('outage', worker, 'cannot reach the coordinator for a while')) return;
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
