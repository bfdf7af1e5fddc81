/**
 * Extra traffic for a Raft node: redelivered messages after a role change or a snapshot chunk,
 * malformed messages and messages of other protocols, and requests that arrive just as it becomes
 * leader.
 */
import { roleOf } from '../../../../../machines/raft/invariants.js';
import type { Prng } from '../../../../runtime/random/prng.js';
import type { Endpoint, Simulation } from '../../simulation.js';
import { Echoes } from '../echoes.js';
import { isElected, type Step } from './targeted-faults.js';

const MEAN_MICROS = 200_000;
/** Echoes cause steps, and steps echoes: a run has so many of these. */
const MOMENTS_MAX = 150;
const STRANGE = ['custom', 'raftAdmin', 'raftVote', 'raftAppend', 'raftSnapshot'] as const;

export class Noise {
  readonly #echoes: Echoes;
  readonly #random: Prng;
  readonly #stranger: Endpoint;
  readonly #ask: () => void;
  #momentsLeft = MOMENTS_MAX;

  /** `ask` has the operator ask for something. */
  constructor(sim: Simulation, nodes: readonly string[], ask: () => void) {
    this.#ask = ask;
    this.#random = sim.stream('noise');
    this.#stranger = sim.endpoint('stranger', () => {});
    this.#echoes = new Echoes(sim, nodes);
    this.#echoes.soundEvery(MEAN_MICROS);
  }

  stop(): void {
    this.#momentsLeft = 0;
    this.#echoes.stop();
  }

  /** Called after every step of a node. */
  look(step: Step): void {
    const { name, event, before, after } = step;
    if (this.#momentsLeft === 0 || before === undefined) return;
    const random = this.#random;
    const isPiece = event.type === 'installSnapshot' || event.type === 'snapshotResult';
    if (roleOf(before) === roleOf(after) && !(isPiece && random.chance(1, 4))) return;
    this.#momentsLeft--;
    this.#echoes.sound(name);
    if (isElected(step) && random.chance(1, 2)) this.#ask();
    if (!random.chance(1, 4)) return;
    this.#stranger.send({ to: name, kind: random.pick(STRANGE), payload: new Uint8Array(1) });
  }
}
