/**
 * S17: quorums of consecutive configurations overlap. A leader appends a configuration only after
 * the previous one and an entry of its own term are committed. Every node uses the latest
 * configuration in its log. The entries that leaders append are the reference.
 */
import { fromConfiguration } from '../../../../../actors/raft/entries.js';
import {
  type Configuration,
  isJoint,
  votersOf,
} from '../../../../../machines/raft/configuration.js';
import {
  configurationIndex,
  type PlacedConfiguration,
  termAt,
} from '../../../../../machines/raft/log-metadata.js';
import type { RaftContext } from '../../../../../machines/raft/state.js';

/** A configuration where a leader has put it. */
interface Placed {
  readonly index: number;
  readonly term: number;
  readonly configuration: Configuration;
}

export class Configurations {
  readonly #initial: Configuration;
  /** In the order of their indices; an index may come several times, with other terms. */
  readonly #placed: Placed[] = [];
  readonly #committed: Placed[] = [];
  #isFixed = true;

  constructor(initial: Configuration) {
    this.#initial = initial;
  }

  /** The voters, if nobody has ever tried to change them. */
  onlyVoters(): readonly string[] | undefined {
    return this.#isFixed ? this.#initial.voters : undefined;
  }

  /** Whether that node is a member, by what is committed. */
  isMember(id: string): boolean {
    const { voters, outgoing, learners } = this.#committed.at(-1)?.configuration ?? this.#initial;
    return voters.includes(id) || outgoing.includes(id) || learners.includes(id);
  }

  /** An entry is committed; it may be a configuration. */
  committed(index: number, term: number): void {
    const placed = this.#placed.find((it) => it.index === index && it.term === term);
    if (placed !== undefined) this.#committed.push(placed);
  }

  /** What is wrong with a step, or undefined. */
  check(before: RaftContext | undefined, after: RaftContext): string | undefined {
    const { log } = after;
    if (before?.log === log) return undefined;
    const isOther = before?.log.configurations !== log.configurations;
    if (isOther) {
      this.#note(before, after);
      const wrong = checkNeighbours(after) ?? checkMoment(before, after);
      if (wrong !== undefined) return wrong;
    }
    // Only a configuration, or what it may have replaced, changes what is in force.
    const isTruncated = before !== undefined && log.lastIndex <= before.log.lastIndex;
    return isOther || isTruncated ? this.#checkInForce(after) : undefined;
  }

  /** A snapshot must hold the members as they were at its index (D6). */
  checkSnapshot(index: number, members: string): string | undefined {
    const placed = this.#committed.findLast((it) => it.index <= index);
    const right = placed?.configuration ?? this.#initial;
    const wanted = JSON.stringify(fromConfiguration(right));
    if (members === wanted) return undefined;
    return `the snapshot at ${index} names the members ${members}, they were ${wanted}`;
  }

  /** A leader is the author of what it appends. */
  #note(before: RaftContext | undefined, after: RaftContext): void {
    if (after.leader === null && before?.leader == null) return;
    for (const [index, configuration] of after.log.configurations) {
      if (before === undefined || index <= before.log.lastIndex) continue;
      // A deposed leader may install a snapshot in the same step. That appends no configuration.
      if (index <= after.log.snapshot.index) continue;
      const term = termAt(after.log, index) as number;
      let at = this.#placed.length;
      while (at > 0 && (this.#placed[at - 1] as Placed).index > index) at--;
      this.#placed.splice(at, 0, { index, term, configuration });
      const voters = votersOf(configuration).join();
      if (voters !== this.#initial.voters.join()) this.#isFixed = false;
    }
  }

  /** The effective one is the last in the log, or the snapshot's (D2, D4, D5). */
  #checkInForce({ id, log }: RaftContext): string | undefined {
    const [index, configuration] = log.configurations.at(-1) as PlacedConfiguration;
    const placed = this.#placed.findLast((it) => {
      if (it.index > log.lastIndex || it.index <= log.snapshot.index) return false;
      return termAt(log, it.index) === it.term;
    });
    if (placed === undefined) {
      if (index <= log.snapshot.index) return undefined;
      return `S17: the configuration at ${index} that is in force in ${id} is not in its log`;
    }
    const isRight =
      index === placed.index &&
      votersOf(configuration).join() === votersOf(placed.configuration).join();
    if (isRight) return undefined;
    const wanted = `its log has one at ${placed.index}`;
    return `S17: ${id} has the configuration at ${index} in force, ${wanted}`;
  }
}

function checkNeighbours({ log: { configurations } }: RaftContext): string | undefined {
  for (let at = 1; at < configurations.length; at++) {
    const [, from] = configurations[at - 1] as PlacedConfiguration;
    const [index, to] = configurations[at] as PlacedConfiguration;
    if (!meets(from, to)) {
      return `S17: ${index}: [${votersOf(from)}] and [${votersOf(to)}] have no quorum in common`;
    }
  }
  return undefined;
}

/** Not before something of the leader's own term is committed (D1). */
function checkMoment(before: RaftContext | undefined, after: RaftContext): string | undefined {
  const { leader, commitIndex, log } = after;
  if (before === undefined || leader === null || before.leader === null) return undefined;
  const isNew = configurationIndex(log) > before.log.lastIndex;
  if (!isNew || commitIndex >= leader.startIndex) return undefined;
  return 'S17: a configuration before anything of the term was committed';
}

/** Old or new alone may decide nothing that the other could undo. */
function meets(from: Configuration, to: Configuration): boolean {
  // A node that joins knows nobody before the first configuration that it is sent.
  if (from.voters.length === 0) return true;
  const same = (a: readonly string[], b: readonly string[]) => a.join() === b.join();
  if (!isJoint(from) && !isJoint(to)) return same(from.voters, to.voters);
  if (!isJoint(from)) return same(from.voters, to.outgoing);
  if (!isJoint(to)) return same(from.voters, to.voters);
  return same(from.voters, to.voters) && same(from.outgoing, to.outgoing);
}
