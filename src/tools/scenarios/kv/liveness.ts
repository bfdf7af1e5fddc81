/** The liveness goals of the store scenarios. A function returns undefined if its goal holds. */
import type { Rsm } from '../../../../actors/rsm/rsm.js';
import type { RaftSnapshot } from '../../../../machines/raft/invariants.js';
import type { Simulation } from '../../sim/simulation.js';

/** Every request must get a reply. */
export function unanswered(
  clients: readonly { readonly name: string; readonly pendingCount: number }[],
): string | undefined {
  const client = clients.find(({ pendingCount }) => pendingCount > 0);
  return client && `L8: ${client.name} still waits for ${client.pendingCount} replies`;
}

/** The live replicas of a group must apply the leader's whole log, and hold no requests. */
export function lagging(
  sim: Simulation,
  live: readonly string[],
  services: ReadonlyMap<string, Rsm>,
): string | undefined {
  const contexts = live.map((name) => sim.state<RaftSnapshot>(name)?.context);
  const lastIndex = contexts.find((it) => it?.leader != null)?.log.lastIndex;
  if (lastIndex === undefined) return `L4: none of ${live.join(', ')} is the leader`;
  for (const name of live) {
    const { replicated, waiterCount = 0 } = services.get(name) ?? {};
    const applied = replicated?.lastApplied;
    if (applied !== lastIndex) return `L4: ${name} has applied ${applied} of ${lastIndex} entries`;
    if (waiterCount > 0) return `L12: ${name} still holds ${waiterCount} requests`;
  }
  return undefined;
}
