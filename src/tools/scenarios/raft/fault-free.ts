/**
 * S55: a group without faults has no election.
 *
 * Under faults, a needless election looks like any other, and the clients' retries hide it. Some
 * seeds therefore run a scenario's whole workload without any fault. After the first election, only
 * an operator may then replace a leader: by a transfer, or by removing it from the voters.
 */
import { roleOf } from '../../../../machines/raft/invariants.js';
import { isSettled } from '../../../../machines/raft/reads.js';
import {
  configurationOf,
  type RaftContext,
  type RaftOptions,
} from '../../../../machines/raft/state.js';
import type { FaultTargets, World } from '../../sim/scenario.js';
import type { Step } from './targeted-faults.js';
import type { WatchedCluster } from './watched.js';

/** Overrides a scenario's fault targets. */
export const NO_FAULTS: Partial<FaultTargets> = { classes: [], expendable: [], lossMax: 0 };

/** Chooses a sixth of the seeds. A calm run is never chosen, because its user injects faults. */
export function isFaultFreeSeed({ sim, isCalm }: World): boolean {
  return sim.stream('plan.faultFree').bernoulli(1, 6) && isCalm !== true;
}

/** Without pre-vote and leader stickiness, a removed member may depose a healthy leader (C1). */
export function withoutFaults<P extends { readonly options: RaftOptions }>(plan: P): P {
  const options = { ...plan.options, preVote: true, checkQuorum: true };
  return { ...plan, options, isFaultFree: true };
}

/** Checks one step of a node. Even a pre-vote that fails shows that the leader was silent. */
export function checkNoElection(cluster: WatchedCluster, step: Step): void {
  const { name, before, event, after } = step;
  if (before === undefined) return;
  const was = before.context;
  if (was.isAsleep && !after.context.isAsleep) {
    cluster.sim.sometimes(`raft: woken by ${event.type} without faults`);
  }
  if (roleOf(before) === roleOf(after) || was.leaderId === null) return;
  const leader = was.leader === null ? cluster.contextOf(was.leaderId) : was;
  if (leader?.currentTerm !== was.currentTerm || !mustKeepLeading(leader)) return;
  // A removed voter may never learn of its removal, and then times out.
  if (!configurationOf(leader).voters.includes(name)) return;
  const state = leader.isAsleep ? 'sleeping leader' : 'leader';
  const change =
    leader === was
      ? `leader ${name} stepped down on ${event.type}`
      : `${name} started an election against the ${state} ${leader.id}`;
  cluster.fail('S55', `${change} in term ${was.currentTerm}, without any fault`);
}

/** Whether the node's election is over, and no transfer is in progress. */
function mustKeepLeading(context: RaftContext): boolean {
  return context.leader !== null && isSettled(context) && context.leader.transfer === null;
}
