/** Chooses the two sides of the network partition that "split in two" creates. */
import type { Address } from '../../../../actors/ports.js';
import { configurationAround, countVoters, latestLeader, type Moment } from './reach.js';

interface Split {
  /** The smaller side comes first. */
  readonly groups: readonly (readonly Address[])[];
  /** True if the actors are Raft nodes, and too few of them run to elect a leader. */
  readonly lacksMajority: boolean;
}

/**
 * The smaller side gets the nodes that cannot vote. If it has space left, it also gets the leader,
 * so that the larger side elects a new one.
 */
export function splitOf(moment: Moment): Split {
  const { recording, position } = moment;
  const { actors } = recording;
  const running = actors.filter((it) => recording.stateOf(it, position).status === 'up');
  const configuration = configurationAround(moment, running[0] ?? '');
  const canVote = (name: Address) =>
    running.includes(name) && (configuration?.voters.includes(name) ?? true);
  const leader = latestLeader(moment)?.context.id;
  const rank = (name: Address) => (!canVote(name) ? 0 : name === leader ? 1 : 2);
  const ranked = actors.toSorted((a, b) => rank(a) - rank(b));
  const size = Math.max(1, Math.ceil(actors.length / 2) - 1);
  const larger = ranked.slice(size);
  const agrees = (name: Address) => larger.includes(name) && running.includes(name);
  const lacksMajority =
    configuration !== undefined &&
    actors.length > 1 &&
    !countVoters(configuration, agrees).isEnough;
  return { groups: [ranked.slice(0, size), larger], lacksMajority };
}
