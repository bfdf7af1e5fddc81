/** Describes the cut links of a simulated network in one line. */
import type { Simulation } from '../simulation.js';

export const ALL_LINKS_WORK = 'all links work again';
const LINKS_SHOWN = 8;

export function linksText(sim: Simulation, { showsPartitions = false }): string {
  const { network } = sim;
  const names = sim.names();
  const cut = names.flatMap((a, at) => {
    return names.slice(at + 1).flatMap((b) => {
      if (network.isUp(a, b)) return network.isUp(b, a) ? [] : [`${b}->${a}`];
      return [network.isUp(b, a) ? `${a}->${b}` : `${a}<->${b}`];
    });
  });
  if (cut.length === 0) return ALL_LINKS_WORK;
  const more = cut.length > LINKS_SHOWN ? ` and ${cut.length - LINKS_SHOWN} more` : '';
  const partition = showsPartitions ? partitionText(sim) : undefined;
  return partition ?? `links down: ${cut.slice(0, LINKS_SHOWN).join(', ')}${more}`;
}

/** Returns undefined unless the nodes form separate groups, each of which is fully connected. */
function partitionText(sim: Simulation): string | undefined {
  const nodes = sim.actorNames();
  const reached = nodes.map((a) => nodes.filter((b) => a === b || sim.network.isUp(a, b)));
  const groups = new Map(reached.map((group) => [`{${group.join(' ')}}`, group]));
  const isPartition = groups.size > 1 && [...groups.values()].flat().length === nodes.length;
  return isPartition ? `partition: ${[...groups.keys()].join(' ')}` : undefined;
}
