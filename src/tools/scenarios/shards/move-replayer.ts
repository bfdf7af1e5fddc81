/**
 * Replays old steps of shard moves: requests between groups, and proposals of a leader. A duplicate
 * must be harmless however late it arrives (J5, J11). Some are replayed at random times, and some
 * when the same shard is moving again.
 */
import { encodeCommand } from '../../../../actors/rsm/wire.js';
import type { GroupId, Shard } from '../../../../machines/shards/configuration.js';
import type { Prng } from '../../../runtime/random/prng.js';
import type { Endpoint, Simulation } from '../../sim/simulation.js';
import type { ShardsChecker } from './checker.js';

const MILLI = 1000;
/** The number of steps to keep for each shard and group. */
const KEPT_STEPS = 8;

export class MoveReplayer {
  readonly #sim: Simulation;
  readonly #random: Prng;
  readonly #echo: Endpoint;
  /** The replicas of each group, by its number. */
  readonly #groups: readonly (readonly string[])[];
  readonly #steps = new Map<string, Uint8Array[]>();
  #count = 0;

  constructor(sim: Simulation, checker: ShardsChecker, groups: readonly (readonly string[])[]) {
    this.#sim = sim;
    this.#random = sim.stream('old steps');
    this.#echo = sim.endpoint('echo', () => {});
    this.#groups = groups;
    const replicas = new Set(groups.flat());
    sim.watchSends(({ from, to, kind, payload }) => {
      if (kind !== 'rsmSubmit' || !replicas.has(from) || !this.#random.bernoulli(1, 3)) return;
      this.#send(to, payload.slice(), this.#random.uniform(50, 4000) * MILLI);
    });
    checker.follow({
      executed: (gid, shard, command) => this.#keep(`${gid}.${shard}`, command),
      moved: (gid, shard) => this.#repeat(gid, shard),
    });
  }

  #keep(key: string, command: Uint8Array): void {
    const known = this.#steps.get(key) ?? [];
    this.#steps.set(key, [...known, command.slice()].slice(-KEPT_STEPS));
  }

  /** Sometimes replays an earlier step when the shard changes its state. */
  #repeat(gid: GroupId, shard: Shard): void {
    const steps = this.#steps.get(`${gid}.${shard}`);
    if (steps === undefined || !this.#random.bernoulli(1, 5)) return;
    const payload = encodeCommand([this.#random.pick(steps)]);
    // Without a delay, the duplicate arrives before the next step of the current move.
    const delayMicros = this.#random.bernoulli(1, 2) ? 0 : this.#random.below(4 * MILLI);
    const text = `group ${gid} gets an old step of a shard move again`;
    if (!this.#sim.allowsFault('old-step', '', text)) return;
    // Send it to all replicas, because the leader is unknown.
    for (const to of this.#groups[gid] ?? []) this.#send(to, payload, delayMicros);
  }

  #send(to: string, payload: Uint8Array, delayMicros: number): void {
    const correlation = ++this.#count;
    this.#sim.after(delayMicros, () => {
      this.#echo.send({ to, kind: 'rsmSubmit', rpc: 'request', correlation, payload });
    });
  }
}
