/**
 * Checks that the votes that elect a leader were on disk before their replies left.
 *
 * Messages and disks have the user's own format, so the checker cannot tell a vote from a refusal
 * or a pre-vote. It checks a consequence instead, which holds for every Raft that follows Figure 2.
 * After the candidate's term has begun, each voter receives a message from the candidate, changes
 * the state on its disk, and then sends the candidate a message. The new leader and such servers
 * must make a majority.
 */
import { getOrAdd } from '../../../../actors/get-or-add.js';
import type { RaftLab } from '../raft/raft-lab.js';
import type { ServerState } from '../raft/raft-test.js';

/** The time of a peer's latest message that a server has received, stored and then answered. */
interface Exchange {
  received: number;
  stored: number;
  answered: number;
}

export class VoteChecker {
  readonly #lab: RaftLab;
  readonly #fail: (invariant: string, detail: string) => void;
  /** A logical clock. It counts the observed steps. */
  #time = 0;
  /** By server, and then by peer. */
  readonly #exchanges = new Map<string, Map<string, Exchange>>();
  /** By server: the last time at which its term was known. */
  readonly #observedAt = new Map<string, number>();
  /** By `server@term`: a time before the server began that term. */
  readonly #termStarts = new Map<string, number>();

  constructor(lab: RaftLab, fail: (invariant: string, detail: string) => void) {
    this.#lab = lab;
    this.#fail = fail;
  }

  received(name: string, from: string): void {
    this.#exchange(name, from).received = this.#time;
  }

  /** Call this only if the state differs from that on the disk. */
  persisted(name: string): void {
    for (const it of this.#exchanges.get(name)?.values() ?? []) it.stored = it.received;
  }

  sent(name: string, to: string): void {
    const exchange = this.#exchange(name, to);
    exchange.answered = exchange.stored;
  }

  /** Call this before the step's effects, and only if the state cannot be outdated. */
  stepped(name: string, { term, isLeader }: ServerState): void {
    const start = getOrAdd(this.#termStarts, `${name}@${term}`, () => {
      return this.#observedAt.get(name) ?? 0;
    });
    this.#observedAt.set(name, ++this.#time);
    if (!isLeader) return;
    const lacking = this.#lab.names.filter((it) => {
      return it !== name && this.#exchange(it, name).answered < start;
    });
    if (this.#lab.names.length - lacking.length >= this.#lab.majority) return;
    this.#fail(
      'S12',
      `${name} became leader of term ${term} without a majority of persisted votes: ` +
        `${lacking.join(' and ')} gave no vote, or replied before the vote was on disk`,
    );
  }

  #exchange(name: string, peer: string): Exchange {
    const peers = getOrAdd(this.#exchanges, name, () => new Map<string, Exchange>());
    return getOrAdd(peers, peer, () => ({ received: -1, stored: -1, answered: -1 }));
  }
}
