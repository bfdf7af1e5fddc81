/**
 * Chooses the permanent failures of a run: nodes, or one direction of a link. With a fixed
 * membership, any minority may be lost. With membership changes, the losses are chosen before the
 * run, and the operator only requests configurations that can tolerate them.
 */
import type { Prng } from '../../../runtime/random/prng.js';
import type { Simulation } from '../../sim/simulation.js';
import type { RaftPlan } from './plan.js';
import { RAREST_TARGETED_FAULT } from './targeted-faults.js';

export interface Losses {
  /** The nodes that may be lost permanently. */
  readonly expendable: readonly string[];
  /** The limits on lost nodes: in total, by targeted faults and by disk corruption. */
  readonly max: number;
  readonly doomed: number;
  readonly rotten: number;
  /** The direction of a link that is cut permanently. */
  readonly severed: readonly [from: string, to: string] | undefined;
  /** A requested membership must keep a quorum after losing any one of these groups. */
  readonly spared: readonly (readonly string[])[];
}

const NOTHING: Losses = {
  expendable: [],
  max: 0,
  doomed: 0,
  rotten: 0,
  severed: undefined,
  spared: [],
};

/** Whether a majority of the voters remains after losing any one of the groups. */
export function canSpare(
  voters: readonly string[],
  groups: readonly (readonly string[])[],
): boolean {
  return groups.every((group) => {
    return voters.filter((id) => !group.includes(id)).length > voters.length / 2;
  });
}

/**
 * Chooses the losses. A run without pre-vote has none, because one faulty peer could then block the
 * cluster.
 */
export function drawLosses(sim: Simulation, plan: RaftPlan, names: readonly string[]): Losses {
  const { load, options, targetedFaults, script, members } = plan;
  const random = sim.stream('losses');
  if (!options.preVote || names.length < 3) return NOTHING;
  const voters = names.slice(0, members);
  if (plan.isSevered === true) {
    const losses = severed(random, voters, names);
    const text = `the link ${losses.severed?.join('->')} is down permanently`;
    return losses.severed && sim.allowsFault('severed', '', text) ? losses : NOTHING;
  }
  const losesOne = script === 'a node is lost while members change';
  const doomed = targetedFaults.includes(RAREST_TARGETED_FAULT) || losesOne ? 1 : 0;
  const most = Math.floor((names.length - 1) / 2);
  if (!load.membership) {
    return { ...NOTHING, expendable: names, max: most, doomed, rotten: most - doomed };
  }
  if (!losesOne && plan.losesMembers !== true) return NOTHING;
  const expendable = random.shuffle(names).slice(0, random.uniform(1, most));
  if (!canSpare(voters, [expendable])) return NOTHING;
  const max = expendable.length;
  return { ...NOTHING, expendable, max, doomed, rotten: max - doomed, spared: [expendable] };
}

/** Cuts a random link, if the voters keep a quorum without either of its ends. */
function severed(random: Prng, voters: readonly string[], names: readonly string[]): Losses {
  const [from = '', to = ''] = random.shuffle(names);
  const spared = [[from], [to]];
  return canSpare(voters, spared) ? { ...NOTHING, severed: [from, to], spared } : NOTHING;
}
