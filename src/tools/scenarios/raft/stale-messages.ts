/**
 * Redelivers stale messages. Network duplicates arrive soon after the original; these arrive after
 * the receiver has compacted, installed a snapshot, changed term, become leader or crashed. A
 * leader's first appends are always among the saved messages.
 */
import { concatenate } from '../../../../actors/codec/bytes.js';
import { snapshotHeader } from '../../../../actors/raft/wire.js';
import type { RaftSnapshot } from '../../../../machines/raft/invariants.js';
import type { Prng } from '../../../runtime/random/prng.js';
import type { Simulation } from '../../sim/simulation.js';
import type { Flight } from '../../sim/wire.js';
import { isElected, type Step } from './targeted-faults.js';

/** The number of saved messages per receiver. */
const KEPT_MAX = 24;
/** The mean pause between two redeliveries. */
const COOL_DOWN_MICROS = 500_000;

export class StaleMessages {
  readonly #sim: Simulation;
  readonly #random: Prng;
  readonly #nodes: readonly string[];
  readonly #kept = new Map<string, Flight[]>();
  /** For each new leader, how many of its first appends are still to be sent. */
  readonly #fresh = new Map<string, number>();
  /** The first message that each node got from its latest leader. */
  readonly #first = new Map<string, Flight>();
  #coolDownUntil = 0;
  readonly #sendsSnapshots: boolean;
  #isOver = false;

  constructor(sim: Simulation, nodes: readonly string[]) {
    this.#sim = sim;
    this.#random = sim.stream('old mail');
    this.#nodes = nodes;
    this.#sendsSnapshots = sim.stream('needless snapshots').bernoulli(1, 2);
    for (const name of nodes) this.#kept.set(name, []);
    sim.watchFlights((flight) => this.#keep(flight));
  }

  stop(): void {
    this.#isOver = true;
  }

  #keep(flight: Flight): void {
    const { from, to } = flight.envelope;
    const kept = this.#kept.get(to);
    if (this.#isOver || kept === undefined || !this.#kept.has(from)) return;
    const fresh = this.#fresh.get(from) ?? 0;
    if (fresh > 0) {
      this.#fresh.set(from, fresh - 1);
      this.#first.set(to, flight);
    }
    if (kept.length < KEPT_MAX) kept.push(flight);
    else if (this.#random.bernoulli(1, 8)) kept[this.#random.below(KEPT_MAX)] = flight;
  }

  /**
   * Delivers a leader's new snapshot to followers whose logs already extend beyond it. Lost
   * acknowledgements can cause this, but rarely do (Raft §7).
   */
  #sendSnapshot({ name, after: { context }, effects }: Step): void {
    const { bytes, snapshot } = effects.find((it) => it.type === 'persistSnapshot') ?? {};
    if (!(bytes instanceof Uint8Array) || snapshot === undefined) return;
    const chunk = { term: context.currentTerm, round: 0, lastIndex: snapshot.index, offset: 0 };
    for (const [to] of context.leader?.progress ?? []) {
      const flight = this.#first.get(to);
      const lastIndex = this.#sim.state<RaftSnapshot>(to)?.context.log.lastIndex ?? 0;
      if (flight?.envelope.from !== name || lastIndex <= snapshot.index) continue;
      const header = snapshotHeader({ type: 'sendSnapshot', to, ...chunk }, snapshot, true);
      const message = { kind: 'raftSnapshot', payload: concatenate([header, bytes]) } as const;
      this.#sim.repeat({ ...flight, envelope: { ...flight.envelope, ...message } }, 0);
    }
  }

  /** Called after every step of a node. */
  observe(step: Step): void {
    if (this.#isOver) return;
    const { name } = step;
    if (isElected(step)) this.#fresh.set(name, this.#nodes.length - 1);
    if (this.#sendsSnapshots && step.event.type === 'snapshotTaken') this.#sendSnapshot(step);
    if (!hasAdvanced(step) || this.#sim.now < this.#coolDownUntil) return;
    const random = this.#random;
    this.#coolDownUntil = this.#sim.now + random.exponential(COOL_DOWN_MICROS);
    const old = random.shuffle(this.#kept.get(name) ?? []).slice(0, random.uniform(1, 3));
    const first = this.#first.get(name);
    if (first !== undefined && random.bernoulli(1, 2)) old.push(first);
    for (const flight of old) this.#sim.repeat(flight, random.below(20_000));
  }
}

/** Whether the node has restarted, compacted its log, or changed its term or leadership. */
function hasAdvanced({ before, after: { context } }: Step): boolean {
  if (before === undefined) return true;
  const was = before.context;
  return (
    was.currentTerm !== context.currentTerm ||
    was.log.firstIndex !== context.log.firstIndex ||
    (was.leader === null) !== (context.leader === null)
  );
}
