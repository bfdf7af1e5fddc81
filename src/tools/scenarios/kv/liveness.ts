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

interface MissedGoal {
  readonly invariant: 'L4' | 'L12';
  readonly problem: string;
}

/** The live replicas of a group must apply the leader's whole log, and hold no requests. */
export function findLag(
  sim: Simulation,
  live: readonly string[],
  services: ReadonlyMap<string, Rsm>,
): MissedGoal | undefined {
  const contexts = live.map((name) => sim.state<RaftSnapshot>(name)?.context);
  const lastIndex = contexts.find((it) => it?.leader != null)?.log.lastIndex;
  if (lastIndex === undefined) {
    return { invariant: 'L4', problem: `none of ${live.join(', ')} is the leader` };
  }
  for (const name of live) {
    const { replicated, waiterCount = 0 } = services.get(name) ?? {};
    const applied = replicated?.lastApplied;
    if (applied !== lastIndex) {
      return { invariant: 'L4', problem: `${name} has applied ${applied} of ${lastIndex} entries` };
    }
    if (waiterCount > 0) {
      return { invariant: 'L12', problem: `${name} still holds ${waiterCount} requests` };
    }
  }
  return undefined;
}

/** The result of `findLag`, as a scenario's `describe` returns it. */
export function lagging(...group: Parameters<typeof findLag>): string | undefined {
  const lag = findLag(...group);
  return lag && `${lag.invariant}: ${lag.problem}`;
}
