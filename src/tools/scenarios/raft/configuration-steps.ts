/**
 * S17: quorums of consecutive configurations overlap. A leader appends a configuration only after
 * the previous one and an entry of its own term are committed. Every node uses the latest
 * configuration in its log. The entries that leaders append are the reference.
 */
import { fromConfiguration, toConfiguration } from '../../../../actors/raft/entries.js';
import { type Configuration, isJoint, votersOf } from '../../../../machines/raft/configuration.js';
import {
  configurationIndex,
  type PlacedConfiguration,
  termAt,
} from '../../../../machines/raft/log-metadata.js';
import type { RaftContext } from '../../../../machines/raft/state.js';

/** A configuration entry that a leader has appended. */
interface Placed {
  readonly index: number;
  readonly term: number;
  readonly configuration: Configuration;
}

export class Configurations {
  readonly #initial: Configuration;
  /** Sorted by index. An index can occur several times, with different terms. */
  readonly #placed: Placed[] = [];
  readonly #committed: Placed[] = [];
  #isFixed = true;

  constructor(initial: Configuration) {
    this.#initial = initial;
  }

  /** Returns the voters, or undefined once a leader has started to change them. */
  onlyVoters(): readonly string[] | undefined {
    return this.#isFixed ? this.#initial.voters : undefined;
  }

  /** Whether a committed configuration, other than a joint one, has had exactly these voters. */
  hasCommitted(voters: readonly string[]): boolean {
    const all = [this.#initial, ...this.#committed.map((it) => it.configuration)];
    return all.some((it) => !isJoint(it) && it.voters.join() === voters.toSorted().join());
  }

  /** Records a committed entry, if it is a configuration. */
  committed(index: number, term: number): void {
    const placed = this.#placed.find((it) => it.index === index && it.term === term);
    if (placed !== undefined) this.#committed.push(placed);
  }

  /** Returns the step's violation, or undefined. */
  check(before: RaftContext | undefined, after: RaftContext): string | undefined {
    const { log } = after;
    if (before?.log === log) return undefined;
    const isOther = before?.log.configurations !== log.configurations;
    if (isOther) {
      this.#note(before, after);
      const wrong =
        checkNeighbours(after) ?? checkMoment(before, after) ?? checkCaughtUp(before, after);
      if (wrong !== undefined) return wrong;
    }
    // Only a new configuration or a truncation can change the effective configuration.
    const isTruncated = before !== undefined && log.lastIndex <= before.log.lastIndex;
    return isOther || isTruncated ? this.#checkInForce(after) : undefined;
  }

  /** A snapshot must hold the members as they were at its index (D6). */
  checkSnapshot(index: number, members: string): string | undefined {
    const placed = this.#committed.findLast((it) => it.index <= index);
    const right = placed?.configuration ?? this.#initial;
    const wanted = JSON.stringify(fromConfiguration(right));
    if (members === wanted) return undefined;
    const [actual, expected] = [members, wanted].map(describeMembers);
    return `saved a snapshot at index ${index} with ${actual} instead of ${expected}`;
  }

  /** Records the configurations that a leader has appended in this step. */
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

  /** A node must use the last configuration in its log, or else the snapshot's (D2, D4, D5). */
  #checkInForce({ id, log }: RaftContext): string | undefined {
    const [index, configuration] = log.configurations.at(-1) as PlacedConfiguration;
    const placed = this.#placed.findLast((it) => {
      if (it.index > log.lastIndex || it.index <= log.snapshot.index) return false;
      return termAt(log, it.index) === it.term;
    });
    if (placed === undefined) {
      if (index <= log.snapshot.index) return undefined;
      return `S17: ${id} still uses the configuration of entry ${index}, which its log has lost`;
    }
    const isRight =
      index === placed.index &&
      votersOf(configuration).join() === votersOf(placed.configuration).join();
    if (isRight) return undefined;
    const wanted = `but the latest one in its log is entry ${placed.index}`;
    return `S17: ${id} uses the configuration of entry ${index}, ${wanted}`;
  }
}

function describeMembers(json: string): string {
  const { voters, outgoing, learners } = toConfiguration(JSON.parse(json));
  const old = outgoing.length > 0 ? `, old voters [${outgoing}]` : '';
  return `voters [${voters}]${old}${learners.length > 0 ? ` and learners [${learners}]` : ''}`;
}

function checkNeighbours({ id, log: { configurations } }: RaftContext): string | undefined {
  for (let at = 1; at < configurations.length; at++) {
    const [, from] = configurations[at - 1] as PlacedConfiguration;
    const [index, to] = configurations[at] as PlacedConfiguration;
    if (!meets(from, to)) {
      const change = `from [${votersOf(from)}] to [${votersOf(to)}] at entry ${index}`;
      return `S17: ${id} changed the voters ${change} without a matching joint configuration`;
    }
  }
  return undefined;
}

/** A leader must commit an entry of its own term before it appends a configuration (D1). */
function checkMoment(before: RaftContext | undefined, after: RaftContext): string | undefined {
  const { leader, commitIndex, log } = after;
  if (before === undefined || leader === null || before.leader === null) return undefined;
  const isNew = configurationIndex(log) > before.log.lastIndex;
  if (!isNew || commitIndex >= leader.startIndex) return undefined;
  const change = `leader ${after.id} appended a configuration as entry ${configurationIndex(log)}`;
  return `S17: ${change} before it had committed entry ${leader.startIndex}, the first of its term`;
}

/** A new voter must catch up first, because it would otherwise block commits (Raft §6). */
function checkCaughtUp(before: RaftContext | undefined, after: RaftContext): string | undefined {
  const { id, leader, log, options } = after;
  const [index, { voters, outgoing }] = log.configurations.at(-1) as PlacedConfiguration;
  if (before === undefined || index <= before.log.lastIndex || outgoing.length === 0) return;
  for (const [name, { matchIndex }] of leader?.progress ?? []) {
    const lag = index - 1 - matchIndex;
    if (!voters.includes(name) || outgoing.includes(name) || lag <= options.catchUpEntries)
      continue;
    const limit = `but the limit is ${options.catchUpEntries}`;
    return `S43: leader ${id} made ${name} a voter while its log lagged by ${lag}, ${limit}`;
  }
  return undefined;
}

/** Whether every quorum of `from` overlaps every quorum of `to`. */
function meets(from: Configuration, to: Configuration): boolean {
  // A joining node has no members until it receives its first configuration.
  if (from.voters.length === 0) return true;
  const same = (a: readonly string[], b: readonly string[]) => a.join() === b.join();
  if (!isJoint(from) && !isJoint(to)) return same(from.voters, to.voters);
  if (!isJoint(from)) return same(from.voters, to.outgoing);
  if (!isJoint(to)) return same(from.voters, to.voters);
  return same(from.voters, to.voters) && same(from.outgoing, to.outgoing);
}
