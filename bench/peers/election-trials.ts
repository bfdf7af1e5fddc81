/**
 * Measures elections on worker threads. The leader crashes at a random point in its heartbeat
 * interval. A trial lasts from the crash until every survivor knows the new leader.
 *
 * The default is the method of the Raft paper, §9.3: there are five servers, and two of the four
 * survivors have logs too short to win. A crash cuts the leader's links and pauses its thread,
 * which the others cannot tell from a real crash. After the trial it resumes as a follower. With
 * `kills`, the thread is killed and later restarted from disk.
 */
import { setTimeout as sleep } from 'node:timers/promises';
import { type Prng, stream } from '../../src/runtime/random/prng.js';
import { codeOf } from '../../src/runtime/support/errors.js';
import {
  type NodeStateEvent,
  RaftCluster,
  type RaftClusterEvent,
} from '../../src/services/raft/index.js';
import { raftOptions } from '../../src/store/replicas/options.js';
import { type LinkFaults, linkSettings } from '../framework/options.js';

export interface ElectionSetup {
  readonly dataDir: string;
  /** The election timeout range, in milliseconds. */
  readonly minMs: number;
  readonly maxMs: number;
  /** Enables pre-vote and check-quorum, which the paper's Raft does not have. */
  readonly isProtected: boolean;
  readonly kills: boolean;
  /** Uses the Raft options of `conclave serve`, and gives no follower a short log. */
  readonly isServe?: boolean;
  /** Followers time out in a fixed order instead of at random, which the paper's Raft lacks. */
  readonly isStaggered?: boolean;
  /** Default 5. */
  readonly nodes?: number;
  /** The latency always applies. Messages are lost only between the crash and the new leader. */
  readonly faults?: LinkFaults;
  readonly seed: number;
  readonly signal: AbortSignal;
}

export interface Trial {
  /** The time without a leader. */
  readonly ms: number;
  /** The number of terms in which an electable node campaigned. */
  readonly elections: number;
  /** The number of those terms that had no winner. */
  readonly splits: number;
  /** The time from a candidate's timeout until the next node saw its term, where measurable. */
  readonly latenciesMs: readonly number[];
}

const NODES = 5;
const COMMAND = 'x';
/** Several times the number of syncs from which a node estimates its disk's latency. */
const WARM_UP_COMMITS = 40;
/** How often a wait checks for an abort or a time limit. */
const POLL_MS = 100;

class OutOfTime extends Error {}

export class ElectionTrials {
  readonly #setup: ElectionSetup;
  readonly #random: Prng;
  /** The latest state that each node reported. */
  readonly #states = new Map<string, NodeStateEvent>();
  /** The state events received since the crash. */
  #received: NodeStateEvent[] = [];
  #wake: (() => void) | undefined;
  #raft!: RaftCluster;
  /** The time at which the current trial is given up. */
  #limitMs = Infinity;
  #recover: (() => Promise<void>) | undefined;

  static async start(setup: ElectionSetup): Promise<ElectionTrials> {
    const trials = new ElectionTrials(setup);
    const { minMs, maxMs, dataDir, isProtected: on, seed } = setup;
    const electionMs = [minMs, maxMs] as const;
    const staggeredElections = setup.isStaggered ?? false;
    const options = { preVote: on, checkQuorum: on, failureHints: false, staggeredElections };
    const paper = { heartbeatMs: minMs / 2, options };
    trials.#raft = await RaftCluster.start({
      nodes: setup.nodes ?? NODES,
      dataDir,
      electionMs,
      ...(setup.isServe ? { options: raftOptions({ electionMs }, 'sharded') } : paper),
      network: { seed },
      onEvent: (event) => trials.#receive(event),
    });
    trials.#setLinks(false);
    return trials;
  }

  private constructor(setup: ElectionSetup) {
    this.#setup = setup;
    this.#random = stream(setup.seed, `elections ${setup.minMs} ${setup.maxMs}`);
  }

  close(): Promise<void> {
    return this.#raft.close();
  }

  /**
   * Commits entries for at most `ms`. Syncs are slow while many threads start, and a node lengthens
   * its election timeout until its latest syncs have all been fast.
   */
  async warmUp(ms: number): Promise<void> {
    const endMs = performance.now() + ms;
    try {
      for (let count = 0; count < WARM_UP_COMMITS; count++) {
        const timeoutMs = Math.ceil(endMs - performance.now());
        if (timeoutMs <= 0) return;
        await this.#raft.submit(COMMAND, { timeoutMs, signal: this.#setup.signal });
      }
    } catch (error) {
      if (codeOf(error) !== 'TIMEOUT') throw error;
    }
  }

  /** Runs one trial, and brings the crashed leader back. */
  async crash(): Promise<Trial> {
    const trial = await this.#crash();
    await this.recover();
    return trial;
  }

  /** Runs one trial, or resolves with undefined after `ms`. Call `recover` before the next. */
  async crashWithin(ms: number): Promise<Trial | undefined> {
    this.#limitMs = performance.now() + ms;
    try {
      return await this.#crash();
    } catch (error) {
      if (error instanceof OutOfTime) return undefined;
      throw error;
    } finally {
      this.#limitMs = Infinity;
    }
  }

  /** Brings the crashed leader back. */
  async recover(): Promise<void> {
    this.#setLinks(false);
    await this.#recover?.();
    this.#recover = undefined;
  }

  /** The preparation is repeated if an election interrupts it. */
  async #crash(): Promise<Trial> {
    const { minMs, isServe } = this.#setup;
    const heartbeatMicros = Math.floor((1000 * minMs) / (isServe ? 3 : 2));
    for (;;) {
      const { leader, term, short } = await this.#prepare();
      await sleep(this.#random.uniform(0, heartbeatMicros) / 1000);
      if (!this.#isSettled(leader, term)) continue;
      this.#received = [];
      this.#setLinks(true);
      const crashedAt = this.#raft.now();
      this.#recover = this.#end(leader);
      await this.#until(() => this.#successor(leader, term) !== undefined);
      return this.#measure({ leader, term, short, crashedAt });
    }
  }

  #setLinks(isLossy: boolean): void {
    const { faults } = this.#setup;
    if (faults === undefined) return;
    this.#raft.network.setAll(linkSettings(isLossy ? faults : { ...faults, lossPercent: 0 }));
  }

  #throwIfOver(): void {
    this.#setup.signal.throwIfAborted();
    if (performance.now() > this.#limitMs) throw new OutOfTime();
  }

  /** Returns the milliseconds from a transfer request until all nodes know the new leader. */
  async transfer(): Promise<number> {
    this.#raft.network.heal();
    for (;;) {
      const leader = await this.#settle();
      const { term } = this.#states.get(leader) as NodeStateEvent;
      const target = this.#random.pick(this.#others(leader));
      const askedAt = this.#raft.now();
      const outcome = await this.#raft.transferLeadership(target);
      // Discard attempts in which the transfer timed out or a different node won.
      if (!outcome.ok) continue;
      await this.#until(() => this.#raft.nodes.some((node) => this.#followers(node, term + 1)));
      const followers = this.#followers(target, term + 1);
      if (followers !== undefined) return (lastOf(followers) - askedAt) / 1000;
    }
  }

  #receive(event: RaftClusterEvent): void {
    if (event.type !== 'state') return;
    this.#states.set(event.node, event);
    this.#received.push(event);
    this.#wake?.();
  }

  async #until(condition: () => boolean): Promise<void> {
    while (!condition()) {
      this.#throwIfOver();
      await Promise.race([
        new Promise<void>((resolve) => {
          this.#wake = resolve;
        }),
        sleep(POLL_MS),
      ]);
    }
  }

  #others(leader: string): string[] {
    return this.#raft.nodes.filter((node) => node !== leader);
  }

  /**
   * Returns the other nodes' states if all of them follow `leader` in `term` or later. Returns
   * undefined if one does not, or has not reported its state yet.
   */
  #followers(leader: string, term: number, without?: string): NodeStateEvent[] | undefined {
    const own = this.#states.get(leader);
    if (own?.isLeader !== true || own.term < term) return undefined;
    const others = this.#others(leader).filter((node) => node !== without);
    const states = others.flatMap((node) => this.#states.get(node) ?? []);
    const condition = states.every((it) => it.leader === leader && it.term === own.term);
    return condition && states.length === others.length ? states : undefined;
  }

  #isSettled(leader: string, term: number): boolean {
    return this.#followers(leader, term)?.[0]?.term === term;
  }

  /** Waits until all nodes follow one leader and have logs of the same length. */
  async #settle(): Promise<string> {
    for (;;) {
      this.#throwIfOver();
      // With a narrow timeout range this can take minutes, longer than the cluster's own timeout.
      await this.#until(() => this.#leading() !== undefined);
      const { node: leader, term } = this.#leading() as NodeStateEvent;
      const hasRead = await this.#raft.readIndex({ timeoutMs: 2 * this.#setup.maxMs }).then(
        () => true,
        (error) => {
          if (codeOf(error) === 'TIMEOUT') return false;
          throw error;
        },
      );
      // An election during the read may have replaced the leader.
      if (!hasRead || !this.#isLeading(leader, term)) continue;
      await this.#until(() => this.#isSettled(leader, term) || this.#isPast(term));
      const all = await Promise.all(this.#raft.nodes.map((node) => this.#raft.status(node)));
      const isSame = all.every(({ lastIndex }) => lastIndex === all[0]?.lastIndex);
      if (isSame && this.#isSettled(leader, term)) return leader;
      // Frequent polling would take CPU time from the elections of other clusters.
      await sleep(this.#setup.minMs / 20);
    }
  }

  /** Returns the leader with the highest term. */
  #leading(): NodeStateEvent | undefined {
    const leaders = [...this.#states.values()].filter(({ isLeader }) => isLeader);
    return leaders.sort((a, b) => b.term - a.term)[0];
  }

  #isLeading(node: string, term: number): boolean {
    const state = this.#states.get(node);
    return state?.isLeader === true && state.term === term;
  }

  #isPast(term: number): boolean {
    return [...this.#states.values()].some((it) => it.term > term);
  }

  /**
   * Leaves a minority of the nodes behind, each by a different number of entries, then waits for a
   * heartbeat. Their replies are dropped, so the leader cannot bring them up to date.
   */
  async #prepare(): Promise<{ leader: string; term: number; short: readonly string[] }> {
    const { network } = this.#raft;
    for (;;) {
      network.heal();
      const leader = await this.#settle();
      const { term } = this.#states.get(leader) as NodeStateEvent;
      if (this.#setup.isServe) return { leader, term, short: [] };
      const [whole = '', ...others] = this.#random.shuffle(this.#others(leader));
      const short = others.slice(-Math.floor((this.#raft.nodes.length - 1) / 2));
      for (const node of short) {
        network.cut(leader, node);
        network.cut(node, leader);
        await this.#raft.start(leader, COMMAND);
      }
      for (const node of short) network.mend(leader, node);
      const sent = network.counters(leader, whole).sent;
      while (network.counters(leader, whole).sent === sent && !this.#isPast(term)) await sleep(0);
      if (this.#isSettled(leader, term)) return { leader, term, short };
    }
  }

  /** Crashes the leader. Returns a function that brings it back. */
  #end(leader: string): () => Promise<void> {
    const raft = this.#raft;
    if (this.#setup.kills) {
      const dead = raft.kill(leader);
      return async () => {
        raft.network.heal();
        await dead;
        await raft.restart(leader);
      };
    }
    raft.network.disconnect(leader);
    const paused = raft.pause(leader);
    return async () => {
      await paused;
      raft.network.heal();
      await raft.resume(leader);
    };
  }

  #successor(leader: string, term: number): NodeStateEvent[] | undefined {
    for (const node of this.#others(leader)) {
      const followers = this.#followers(node, term + 1, leader);
      if (followers !== undefined) return followers;
    }
    return undefined;
  }

  #measure(crash: { leader: string; term: number; short: readonly string[]; crashedAt: number }) {
    const { leader, term, short, crashedAt } = crash;
    const followers = this.#successor(leader, term) ?? [];
    const last = followers[0]?.term ?? term;
    let [elections, splits] = [0, 0];
    const latenciesMs: number[] = [];
    for (let at = term + 1; at <= last; at++) {
      const events = this.#received.filter((it) => it.term === at && it.node !== leader);
      const candidates = events.filter((it) => it.votedFor === it.node);
      const [first, next] = events.sort((a, b) => a.at - b.at);
      if (first?.votedFor === first?.node && next !== undefined && next.votedFor !== next.node) {
        latenciesMs.push((next.at - (first as NodeStateEvent).at) / 1000);
      }
      const isWon = events.some(({ isLeader }) => isLeader);
      // Skip a term in which all candidates had short logs. If one of them won, its log must have
      // caught up, so that term counts.
      if (!isWon && candidates.every((it) => short.includes(it.node))) continue;
      elections++;
      if (!isWon) splits++;
    }
    return { ms: (lastOf(followers) - crashedAt) / 1000, elections, splits, latenciesMs };
  }
}

function lastOf(states: readonly NodeStateEvent[]): number {
  return Math.max(...states.map(({ at }) => at));
}
