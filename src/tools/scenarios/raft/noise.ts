/**
 * Extra traffic for a Raft node: redelivered messages after a role change or a snapshot chunk,
 * malformed messages and messages of other protocols, and requests that arrive just as it becomes
 * leader.
 */
import { roleOf } from '../../../../machines/raft/invariants.js';
import type { Prng } from '../../../runtime/random/prng.js';
import type { Endpoint, Simulation } from '../../sim/simulation.js';
import { Redelivery } from '../redelivery.js';
import { isElected, type Step } from './targeted-faults.js';

const MEAN_MICROS = 200_000;
/** The limit on bursts per run, because redelivered messages can trigger further bursts. */
const MOMENTS_MAX = 150;
const MALFORMED_KINDS = ['custom', 'raftAdmin', 'raftVote', 'raftAppend', 'raftSnapshot'] as const;

export class Noise {
  readonly #redelivery: Redelivery;
  readonly #sim: Simulation;
  readonly #random: Prng;
  readonly #sender: Endpoint;
  readonly #ask: () => void;
  #momentsLeft = MOMENTS_MAX;

  /** `ask` makes the operator send a request. */
  constructor(sim: Simulation, nodes: readonly string[], ask: () => void) {
    this.#sim = sim;
    this.#ask = ask;
    this.#random = sim.stream('noise');
    this.#sender = sim.endpoint('bad-client', () => {});
    this.#redelivery = new Redelivery(sim, nodes);
    this.#redelivery.redeliverEvery(MEAN_MICROS);
  }

  stop(): void {
    this.#momentsLeft = 0;
    this.#redelivery.stop();
  }

  /** Called after every step of a node. */
  observe(step: Step): void {
    const { name, event, before, after } = step;
    if (this.#momentsLeft === 0 || before === undefined) return;
    const random = this.#random;
    const isPiece = event.type === 'installSnapshot' || event.type === 'snapshotResult';
    if (roleOf(before) === roleOf(after) && !(isPiece && random.bernoulli(1, 4))) return;
    this.#momentsLeft--;
    this.#redelivery.redeliver(name);
    if (isElected(step) && random.bernoulli(1, 2)) this.#ask();
    if (!random.bernoulli(1, 4)) return;
    const kind = random.pick(MALFORMED_KINDS);
    if (!this.#sim.allowsFault('malformed', name, `gets a malformed ${kind} message`)) return;
    this.#sender.send({ to: name, kind, payload: new Uint8Array(1) });
  }
}
