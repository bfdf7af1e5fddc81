/**
 * Delivers failure hints to Raft nodes: true and false ones, late and duplicated. A hint is certain
 * only if the leader of its term has really died, as on worker threads.
 */
import type { LeaderDown } from '../../../../actors/raft/inbox.js';
import type { RaftSnapshot } from '../../../../machines/raft/invariants.js';
import type { RaftOptions } from '../../../../machines/raft/state.js';
import type { Prng } from '../../../runtime/random/prng.js';
import type { World } from '../../sim/scenario.js';
import type { SimPortContext, SimPorts } from '../../sim/sim-ports.js';
import type { Simulation } from '../../sim/simulation.js';

/** Hints are about one of this many latest leaders. All but the newest make a late hint. */
const LEADERS_KEPT = 3;

/** The incarnation that won a term. */
export interface Tenure {
  readonly name: string;
  readonly incarnation: number;
  readonly term: number;
}

export class HintSource {
  readonly #sim: Simulation;
  readonly #random: Prng;
  readonly #ports = new Map<string, SimPortContext>();
  /** The latest leaders, newest first. */
  #tenures: readonly Tenure[] = [];

  constructor(sim: Simulation) {
    this.#sim = sim;
    this.#random = sim.stream('hints');
  }

  get latest(): Tenure | undefined {
    return this.#tenures[0];
  }

  /** Wraps a node's ports, so that its incarnations can receive hints. */
  connect(ports: SimPorts): SimPorts {
    return (context) => {
      this.#ports.set(context.name, context);
      return ports(context);
    };
  }

  /** Call after every step of a node. */
  observe(name: string, { context }: RaftSnapshot): void {
    const term = context.currentTerm;
    if (context.leader === null || term <= (this.latest?.term ?? 0)) return;
    const tenure = { name, term, incarnation: this.#sim.actor(name).incarnation };
    this.#tenures = [tenure, ...this.#tenures].slice(0, LEADERS_KEPT);
  }

  /** Sends random hints, and stops early enough for their elections to end with the faults. */
  sendDuringFaults({ durationMicros }: World, options: RaftOptions): void {
    this.#sendUntil(durationMicros - options.electionMaxMicros, options.electionMinMicros / 2);
  }

  #sendUntil(until: number, meanMicros: number): void {
    this.#sim.after(this.#random.exponential(meanMicros), () => {
      if (this.#sim.now + meanMicros >= until) return;
      this.sendRandom(meanMicros);
      this.#sendUntil(until, meanMicros);
    });
  }

  /**
   * Sends a hint about one of the latest leaders, dead or alive, to all nodes or to some. `limit`
   * can narrow the chosen nodes.
   */
  sendRandom(spreadMicros: number, limit = (nodes: readonly string[]) => nodes): void {
    const random = this.#random;
    const tenure = this.#tenures[random.bernoulli(2, 3) ? 0 : random.below(LEADERS_KEPT)];
    if (tenure === undefined) return;
    const { isAlive, incarnation } = this.#sim.actor(tenure.name);
    const isDead = !isAlive || incarnation !== tenure.incarnation;
    const all = [...this.#ports.keys()];
    const nodes = limit(random.bernoulli(1, 2) ? all : all.filter(() => random.bernoulli(1, 2)));
    const hint = { term: tenure.term, isCertain: isDead && random.bernoulli(2, 3) };
    const withinMicros = random.pick([0, spreadMicros] as const);
    const text = `{${nodes}} get a ${isDead ? 'true' : 'false'} hint that ${tenure.name} is down`;
    if (nodes.length === 0) return;
    if (this.#sim.allowsFault('hint', '', text)) this.send(nodes, hint, withinMicros);
  }

  /** Delivers the hint to each node within `spreadMicros`, and to some nodes twice. */
  send(nodes: readonly string[], hint: Omit<LeaderDown, 'type'>, spreadMicros: number): void {
    for (const name of nodes) {
      for (let copies = this.#random.uniform(1, 2); copies > 0; copies--) {
        this.#sim.after(this.#random.uniform(0, spreadMicros), () => {
          if (!this.#sim.actor(name).isAlive) return;
          this.#ports.get(name)?.complete('hints', { type: 'leaderDown', ...hint });
        });
      }
    }
  }
}
