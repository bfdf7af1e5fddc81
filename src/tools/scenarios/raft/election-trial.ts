/**
 * One trial of the paper's election experiment (Raft §9.3). The leader of an idle group freezes
 * at a random point between two heartbeats. The trial lasts from then until every other node
 * follows the new leader. `bench election` uses the same method on worker threads.
 */
import type { Micros } from '../../../../actors/ports.js';
import { raftActor, raftPorts } from '../../../../actors/raft/raft-actor.js';
import type { RaftSnapshot } from '../../../../machines/raft/invariants.js';
import type { RaftContext, RaftOptions } from '../../../../machines/raft/state.js';
import type { Prng } from '../../../runtime/random/prng.js';
import { type Delay, PLAIN_LINK } from '../../../runtime/router/link-settings.js';
import type { Endpoint, Simulation } from '../../sim/simulation.js';
import { CheckedGroup } from './checked-group.js';

export interface TrialSetup {
  readonly nodes: number;
  readonly options: RaftOptions;
  readonly delay: Delay;
  /** Messages are lost only between the leader's failure and the end of the election. */
  readonly dropPpm: number;
  /** Leaves the largest possible minority of the nodes with logs that are too short to win. */
  readonly hasShortLogs: boolean;
}

/**
 * A trial is given up after this many messages. Unlike a time limit, this bounds the CPU time and
 * the size of the trace for any timeouts and any number of nodes.
 */
export const GIVE_UP_MESSAGES = 20_000;
/** The followers receive this many heartbeats first, so that they can measure the round trip. */
const WARM_UP_HEARTBEATS = 4;

/** Each `yield` waits for a number of microseconds, or until a condition holds. */
type Script<Result = void> = Generator<Micros | (() => boolean), Result>;

export class ElectionTrial {
  readonly names: readonly string[];
  /** When the leader froze. Undefined while the group has had no stable leader. */
  failedAt: Micros | undefined;
  /** When the last node learned of the new leader. */
  electedAt: Micros | undefined;
  readonly #sim: Simulation;
  readonly #setup: TrialSetup;
  readonly #random: Prng;
  readonly #client: Endpoint;
  readonly #script: Script;
  /** The condition that the script waits for. It is tested after each step of a node. */
  #awaited: (() => boolean) | undefined;
  readonly #contexts = new Map<string, RaftContext>();

  constructor(sim: Simulation, setup: TrialSetup) {
    this.#sim = sim;
    this.#setup = setup;
    this.#random = sim.stream('election trial');
    this.#client = sim.endpoint('client', () => {});
    this.names = Array.from({ length: setup.nodes }, (_, i) => `n${i + 1}`);
    new CheckedGroup(sim, { voters: this.names }).spawn({
      definition: raftActor,
      input: { options: setup.options, beginTogether: true },
      ports: () => raftPorts({ apply: () => {}, restore: () => {} }),
      observe: ({ name, after }) => this.#observe(name, after),
    });
    this.#script = this.#run();
    this.#resume();
  }

  /** True if the election has finished or has been given up. */
  get isOver(): boolean {
    return this.electedAt !== undefined || this.#sim.messageCount >= GIVE_UP_MESSAGES;
  }

  #observe(name: string, { context }: RaftSnapshot): void {
    this.#contexts.set(name, context);
    if (this.#awaited?.() !== true) return;
    this.#awaited = undefined;
    // The script must not inject a fault in the middle of a node's step.
    this.#sim.after(0, () => this.#resume());
  }

  #resume(): void {
    const { done, value } = this.#script.next();
    if (done) return;
    if (typeof value === 'number') this.#sim.after(value, () => this.#resume());
    else this.#awaited = value;
  }

  *#run(): Script {
    const sim = this.#sim;
    this.#setLinks(0);
    let leader: string | undefined;
    while (leader === undefined) leader = yield* this.#prepare();
    this.#setLinks(this.#setup.dropPpm);
    sim.kernel.choices.require('fault', leader, 'freezes');
    sim.pause(leader);
    this.failedAt = sim.now;
    const survivors = this.names.filter((name) => name !== leader);
    yield () => this.#leaderOf(survivors) !== undefined;
    this.electedAt = sim.now;
    sim.mark(`every node follows the new leader, ${(sim.now - this.failedAt) / 1000} ms later`);
    this.#setLinks(0);
  }

  /** Runs up to the failure and returns the leader, or undefined if an election intervenes. */
  *#prepare(): Script<string | undefined> {
    const { options, hasShortLogs } = this.#setup;
    this.#sim.network.heal();
    yield () => this.#leaderOf(this.names) !== undefined;
    yield WARM_UP_HEARTBEATS * options.heartbeatMicros;
    const leader = this.#leaderOf(this.names);
    if (leader === undefined) return undefined;
    const term = this.#contexts.get(leader)?.currentTerm;
    const isLeading = () => this.#contexts.get(leader)?.leader != null;
    if (hasShortLogs) yield* this.#shortenLogs(leader);
    const roundOf = () => this.#contexts.get(leader)?.leader?.round;
    const round = roundOf();
    yield () => roundOf() !== round || !isLeading();
    yield this.#random.uniform(0, options.heartbeatMicros);
    const isSameTerm = this.#contexts.get(leader)?.currentTerm === term;
    return isSameTerm && this.#leaderOf(this.names) === leader ? leader : undefined;
  }

  /**
   * Leaves a minority behind, each node by a different number of entries. These nodes still receive
   * heartbeats. Their replies are dropped, so the leader cannot bring them up to date.
   */
  *#shortenLogs(leader: string): Script {
    const { network } = this.#sim;
    const followers = this.#random.shuffle(this.names.filter((name) => name !== leader));
    const short = followers.slice(0, Math.floor(followers.length / 2));
    for (const name of short) {
      network.cut(leader, name);
      network.cut(name, leader);
      this.#client.send({ to: leader, kind: 'raftPropose', payload: Uint8Array.of(1) });
      yield 1000;
    }
    for (const name of short) network.mend(leader, name);
  }

  /** Returns the node among `names` that all the others follow in its term, if there is one. */
  #leaderOf(names: readonly string[]): string | undefined {
    const contexts = names.map((name) => this.#contexts.get(name));
    const leader = contexts.find((context) => context?.leader != null);
    const follows = (context: RaftContext | undefined): boolean =>
      context?.leaderId === leader?.id && context?.currentTerm === leader?.currentTerm;
    return contexts.every(follows) ? leader?.id : undefined;
  }

  #setLinks(dropPpm: number): void {
    const { network } = this.#sim;
    const link = { ...PLAIN_LINK, delay: this.#setup.delay, dropPpm };
    for (const from of this.names) {
      for (const to of this.names) if (to !== from) network.setLink(from, to, link);
    }
  }
}
