/**
 * Makes servers short of memory or disk space, and checks that the other servers start and stop
 * refusing writes (L17).
 */
import { decodeShortageResult, encodePut } from '../../../../actors/kv/commands.js';
import { SHORTAGES } from '../../../../actors/rsm/shortage.js';
import { groupOf } from '../../../../machines/topology/layout.js';
import type { Prng } from '../../../runtime/random/prng.js';
import { type Cluster, controllerOf } from './cluster.js';
import type { Process, SimServer } from './server.js';

const SECOND = 1_000_000;

/** Yields a description of the unmet goal each time that it is polled. */
type Goals = Generator<string, undefined>;

export class Shortages {
  readonly #cluster: Cluster<SimServer>;
  readonly #random: Prng;
  readonly #goals: Goals;
  #isHealed = false;

  constructor(cluster: Cluster<SimServer>) {
    this.#cluster = cluster;
    this.#random = cluster.sim.stream('faults.shortages');
    this.#goals = this.#finalChecks();
    this.#scheduleFault();
  }

  heal(): void {
    this.#isHealed = true;
  }

  /** Advances the final checks, and describes the unmet goal. The topology must have settled. */
  poll(): string | undefined {
    return this.#goals.next().value;
  }

  /** A server is short of space for a while, again and again. Its process may die meanwhile. */
  #scheduleFault(): void {
    const { sim, servers } = this.#cluster;
    const random = this.#random;
    sim.after(1 + random.exponential(2 * SECOND), () => {
      if (this.#isHealed) return;
      const { name, process } = random.pick([...servers.values()]);
      const shortage = random.pick(SHORTAGES);
      const durationMs = random.uniform(10, 1_500);
      if (process !== undefined && sim.allowsFault('full', name, `lacks ${shortage.resource}`)) {
        // A paused process runs its turns in any order, so the timer starts within the turn.
        process.loop.turn(() => {
          process.space.update(shortage);
          process.loop.after(durationMs, () => process.space.update(undefined));
        });
      }
      this.#scheduleFault();
    });
  }

  /** After the faults' refusals have ended, one more disk fills up. It is freed, or goes silent. */
  *#finalChecks(): Goals {
    yield* this.#untilRefusing(undefined);
    const full = this.#random.pick(this.#running);
    while (full.main.isPaused) yield `server ${full.name} is paused`;
    const process = full.process as Process;
    for (const problem of this.#untilRefusing(full.name)) {
      // The timer of an earlier fault may have freed the disk.
      process.loop.turn(() => process.space.update({ resource: 'disk', isSevere: false }));
      yield problem;
    }
    if (this.#random.bernoulli(1, 2)) process.space.stopReporting();
    else process.loop.turn(() => process.space.update(undefined));
    yield* this.#untilRefusing(undefined);
    yield* this.#untilAccepted();
  }

  get #running(): readonly SimServer[] {
    return [...this.#cluster.servers.values()].filter(({ process }) => process !== undefined);
  }

  *#untilRefusing(full: string | undefined): Goals {
    for (let wrong = this.#wrongRefusal(full); wrong; wrong = this.#wrongRefusal(full)) yield wrong;
  }

  /** The other servers must refuse writes to the shards on `full`, and to no other shard. */
  #wrongRefusal(full: string | undefined): string | undefined {
    const { layout, newest } = controllerOf(this.#cluster) ?? {};
    for (const [shard, gid] of newest?.owners.entries() ?? []) {
      const isOnFull = layout && groupOf(layout, gid)?.nodes.some((it) => it.endsWith(`@${full}`));
      for (const { name, process } of this.#running) {
        const named = process?.space.fullDisks[shard]?.server;
        if (named === (isOnFull && name !== full ? full : undefined)) continue;
        return named === undefined
          ? `server ${name} sends writes for shard ${shard} to the full disk of ${full}`
          : `server ${name} wrongly refuses writes to shard ${shard} for the disk of ${named}`;
      }
    }
    return undefined;
  }

  *#untilAccepted(): Goals {
    const refusing = new Set(Array(this.#cluster.shards).keys());
    const put = encodePut('space', new Uint8Array(0));
    while (refusing.size > 0) {
      const { loop, client } = this.#random.pick(this.#running).process as Process;
      loop.turn(() => {
        for (const shard of refusing) {
          client.shard(shard).requestWithin('once', put, 3_000, (outcome) => {
            if (outcome.ok && !decodeShortageResult(outcome.result)) refusing.delete(shard);
          });
        }
      });
      yield `shards ${[...refusing]} accept no writes, although no server reports a shortage`;
    }
  }
}
