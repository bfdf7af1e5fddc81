/**
 * Chooses the permanent failures of a run: nodes, or one direction of a link. With a fixed
 * membership, any minority may be lost. With membership changes, the losses are chosen before the
 * run, and the operator only requests configurations that can tolerate them.
 */
import type { Prng } from '../../../../runtime/random/prng.js';
import type { Simulation } from '../../simulation.js';
import type { RaftPlan } from './plan.js';
import { RAREST_TARGETED_FAULT } from './targeted-faults.js';

export interface Losses {
  /** Some of these may be lost for ever. */
  readonly expendable: readonly string[];
  /** So many of them at most: by an ambush, and by rot. */
  readonly max: number;
  readonly doomed: number;
  readonly rotten: number;
  /** Nothing that the first sends ever reaches the second. */
  readonly severed: readonly [from: string, to: string] | undefined;
  /** Any members that are asked for must be able to do without each of these groups. */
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

/** Whether these voters are able to decide without any one of the groups. */
export function canSpare(
  voters: readonly string[],
  groups: readonly (readonly string[])[],
): boolean {
  return groups.every((group) => {
    return voters.filter((id) => !group.includes(id)).length > voters.length / 2;
  });
}

/**
 * Without pre-vote and check-quorum one bad peer may block all others: then nobody is lost.
 */
export function drawLosses(sim: Simulation, plan: RaftPlan, names: readonly string[]): Losses {
  const { load, options, targetedFaults, script, members } = plan;
  const random = sim.stream('losses');
  if (!options.preVote || names.length < 3) return NOTHING;
  const voters = names.slice(0, members);
  if (plan.isSevered === true) return severed(random, voters, names);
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

/** Whoever leads, the others are a quorum without the one that is not heard, or does not hear. */
function severed(random: Prng, voters: readonly string[], names: readonly string[]): Losses {
  const [from = '', to = ''] = random.shuffle(names);
  const spared = [[from], [to]];
  return canSpare(voters, spared) ? { ...NOTHING, severed: [from, to], spared } : NOTHING;
}
