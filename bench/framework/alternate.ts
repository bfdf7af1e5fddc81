/** Times several systems on the same work. */
import { summarise } from './statistics.js';

/** Each load is split into this many parts, and the systems alternate between parts. */
export const PARTS = 8;

/**
 * Returns the median seconds per part for each system. The systems take turns, because the
 * machine's speed can change within a second by more than the difference between the systems.
 * The warm-up is not measured.
 */
export async function secondsOf<Name extends string, Load>(
  systems: Readonly<Record<Name, { run(load: Load): Promise<unknown> }>>,
  part: Load,
  warmUp: Load = part,
): Promise<Record<Name, number>> {
  const seconds = new Map(Object.keys(systems).map((name) => [name as Name, [] as number[]]));
  for (let turn = 0; turn <= PARTS; turn++) {
    for (const [name, samples] of seconds) {
      const started = performance.now();
      await systems[name].run(turn === 0 ? warmUp : part);
      if (turn > 0) samples.push((performance.now() - started) / 1000);
    }
  }
  const medians = [...seconds].map(([name, samples]) => [name, summarise(samples).median]);
  return Object.fromEntries(medians);
}
