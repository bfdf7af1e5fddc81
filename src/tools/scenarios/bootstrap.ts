/**
 * Cluster bootstrap in the `servers` scenario. Servers query each other and follow `decide`, as
 * `serve --join` does. Replies are late or lost, pairs are partitioned, server lists differ, and a
 * server may crash at any time and restart with its own disk or an empty one.
 */
import type { Micros } from '../../../actors/ports.js';
import type { Prng } from '../../runtime/random/prng.js';
import {
  type ClusterNamer,
  decide,
  type Introduction,
  type PeerReply,
} from '../../store/bootstrap/introduction.js';
import type { Simulation } from '../sim/simulation.js';

export type BootstrapRule = typeof decide;

/** About how many times each server polls its peers during the faults. */
const ROUNDS = 60;
const ROUND_MICROS_MAX = 250_000;
const WISHES = { groups: 1, replicas: 3, shards: 16 };
const NO_REPLY = { failure: 'it does not answer' };

const byDisks: ClusterNamer = (founders) => founders.map(({ disk }) => disk).join('+');

/** Injected bug: a server that reaches a majority of its list ignores the rest. */
export const byMajority: BootstrapRule = (self, replies, namer) => {
  const present = new Map([...replies].filter(([, it]) => !('failure' in it)));
  return decide(self, 2 * present.size > replies.size ? present : replies, namer);
};

/** Injected bug: a server starts the cluster without waiting for the others' consent. */
export const withoutConsent: BootstrapRule = (...known) => {
  const decision = decide(...known);
  return decision.type === 'agree' ? { ...decision, type: 'found' } : decision;
};

export class BootstrapServers {
  readonly #sim: Simulation;
  readonly #random: Prng;
  readonly #rule: BootstrapRule;
  readonly #roundMicros: Micros;
  readonly #places: readonly string[];
  /** Each server's introduction. All fields except `instance` are on its disk. */
  readonly #servers = new Map<string, Introduction>();
  /** One side of a partition: these servers can reach only each other. */
  #apart = new Set<string>();
  /** Set if lists differ or a disk was erased, so the bootstrap may need an operator. */
  #mayWait = false;
  #count = 0;
  #isHealed = false;

  constructor(sim: Simulation, durationMicros: Micros, rule: BootstrapRule = decide) {
    const random = sim.stream('servers.founding');
    this.#sim = sim;
    this.#random = random;
    this.#rule = rule;
    this.#roundMicros = Math.min(ROUND_MICROS_MAX, 1000 + Math.floor(durationMicros / ROUNDS));
    this.#places = [...'abcde'.slice(0, random.pick([3, 3, 4, 5]))];
    this.#mayWait = random.bernoulli(1, 4);
    for (const place of this.#places) {
      const isNamed = (it: string) => it === place || !this.#mayWait || random.bernoulli(3, 4);
      this.#start(this.#empty(place, this.#places.filter(isNamed)));
    }
    // A faulty rule must be caught by creating two clusters, not by leaving a server waiting.
    this.#mayWait ||= rule !== decide;
    this.#injectFault(random.bernoulli(2, 3));
  }

  heal(): void {
    this.#isHealed = true;
    this.#apart.clear();
  }

  /** Whether the bootstrap has finished, or is allowed to keep waiting. */
  get isDone(): boolean {
    return this.#mayWait || [...this.#servers.values()].every((it) => it.cluster !== null);
  }

  #empty(place: string, list: readonly string[]): Introduction {
    const identity = { instance: '', disk: `${place}${++this.#count}`, name: place, place };
    return { ...identity, list, wishes: WISHES, consent: null, cluster: null };
  }

  #at(place: string): Introduction {
    return this.#servers.get(place) as Introduction;
  }

  #start(disk: Introduction): void {
    const place = disk.place as string;
    this.#servers.set(place, { ...disk, instance: `${++this.#count}` });
    this.#ask(place);
  }

  /** Polls all peers. Each replies at a different time and may restart before the round ends. */
  #ask(place: string): void {
    const { list, instance, cluster } = this.#at(place);
    if (cluster !== null) return;
    const replies = new Map<string, PeerReply>();
    const micros = this.#random.uniform(2, 2 * this.#roundMicros);
    for (const other of list) {
      this.#sim.after(this.#random.uniform(0, micros - 1), () => {
        const isLost = !this.#isHealed && this.#random.bernoulli(1, 10);
        const isCut = this.#apart.has(place) !== this.#apart.has(other);
        replies.set(other, isLost || isCut ? NO_REPLY : this.#at(other));
      });
    }
    this.#sim.after(micros, () => {
      if (this.#at(place).instance !== instance) return;
      this.#act(place, replies);
      if (!this.#isHealed || !this.#mayWait) this.#ask(place);
    });
  }

  #act(place: string, replies: ReadonlyMap<string, PeerReply>): void {
    const self = this.#at(place);
    const decision = this.#rule(self, replies, byDisks);
    if (decision.type === 'wait') return;
    const { type, cluster } = decision;
    // A cluster refuses an initial member that returns with a different disk.
    if (type === 'join' && self.consent !== cluster) return;
    if (type !== 'agree') this.#begins(self, cluster);
    const written = { consent: cluster, cluster: type === 'agree' ? null : cluster };
    this.#servers.set(place, { ...self, ...written });
  }

  #begins({ place, list }: Introduction, cluster: string): void {
    this.#sim.sometimes('servers: a cluster was bootstrapped');
    for (const other of list) {
      const its = this.#at(other).cluster;
      if (its === null || its === cluster) continue;
      this.#sim.violate(
        'S52',
        `${place} starts cluster ${cluster}, but ${other} belongs to ${its}`,
      );
    }
  }

  #injectFault(losesDisks: boolean): void {
    if (this.#isHealed) return;
    const random = this.#random;
    const place = random.pick(this.#places);
    const fault = random.pick(['divide', 'unite', 'restart', 'wipe', 'wipe'] as const);
    if (fault === 'divide')
      this.#apart = new Set(this.#places.filter(() => random.bernoulli(1, 2)));
    else if (fault === 'unite') this.#apart.clear();
    else if (fault === 'wipe' && losesDisks) {
      this.#mayWait = true;
      this.#start(this.#empty(place, this.#at(place).list));
    } else this.#start(this.#at(place));
    this.#sim.after(1 + random.exponential(this.#roundMicros), () => this.#injectFault(losesDisks));
  }
}
