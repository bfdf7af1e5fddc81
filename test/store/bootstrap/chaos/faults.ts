/** The fault schedule. About half of the faults hit a server in the middle of an admin command. */
import type { Prng } from '../../../../src/runtime/random/prng.js';
import { NAMES_WITH_SPARE, type Name } from '../machines.js';
import type { Cluster } from './cluster.js';
import { anyCommand, groupChange, topologyAt } from './operator.js';
import type { Run } from './run.js';

const COMMAND_MS = 10_000;
const DRAIN_MS = 30_000;
/** Longer than the one-minute timeouts in the product. */
const LONG_OUTAGE_MS = 70_000;

/** The servers in random order. */
type Servers = readonly [Name, Name, Name, Name];

export class Faults {
  readonly #run: Run;
  readonly #cluster: Cluster;
  readonly #random: Prng;

  constructor(run: Run, cluster: Cluster, random: Prng) {
    this.#run = run;
    this.#cluster = cluster;
    this.#random = random;
  }

  async injectUntil(endMs: number): Promise<void> {
    const random = this.#random;
    while (performance.now() < endMs) {
      const die = random.below(100);
      if (die < 50) await this.#interruptCommand(this.#servers());
      else if (die < 56) await this.#repeatDuringOutage(this.#servers());
      else {
        await this.#anyFault(this.#servers());
        await this.#run.sleep(random.pick([300, 800, 3000, 8000]));
      }
      this.#cluster.heal();
      await this.#run.sleep(random.uniform(500, 5000));
    }
  }

  /** Between rounds, sometimes drains and removes a server, which then joins again. */
  async maybeRemoveServer(): Promise<void> {
    if (!this.#random.bernoulli(1, 3)) return;
    const [asked, ...candidates] = this.#servers();
    // An earlier drain may have left only one server that the cluster can do without.
    for (const server of candidates) {
      if (!(await this.#run.admin(asked, `drain ${server}`, DRAIN_MS))) continue;
      await this.#cluster.remove(server, asked, DRAIN_MS);
      return;
    }
  }

  #servers(): Servers {
    return this.#random.shuffle(NAMES_WITH_SPARE) as unknown as Servers;
  }

  async #anyFault(servers: Servers): Promise<void> {
    const [a, b, c, d] = servers;
    const cluster = this.#cluster;
    await this.#random.pick<() => unknown>([
      () => this.#takeOut(servers),
      () => this.#takeOut(servers),
      () => this.#takeOut(servers),
      () => cluster.partition([a, b], [c, d]),
      () => cluster.partition([a], [b]),
      () => cluster.partition([a], [b, c, d], true),
      () => cluster.partition([b, c, d], [a], true),
      () => [a, b].map((it) => cluster.pause(it)),
      () => Promise.all([a, b].map((it) => cluster.kill(it))),
      () => Promise.all(servers.map((it) => cluster.kill(it))),
    ])();
  }

  /** Isolates, pauses or kills the first server. */
  async #takeOut([victim, ...others]: Servers): Promise<void> {
    const die = this.#random.below(5);
    if (die < 2) this.#cluster.partition([victim], others);
    else if (die < 4) this.#cluster.pause(victim);
    else await this.#cluster.kill(victim);
  }

  /** A server fails during a command. The operator repeats or reverses it at another server. */
  async #interruptCommand(servers: Servers): Promise<void> {
    const [victim, other] = servers;
    const [run, random] = [this.#run, this.#random];
    const choose = random.bernoulli(2, 3) ? groupChange : anyCommand;
    const [command, opposite] = choose(random, await topologyAt(run, victim));
    run.spawn(() => run.admin(victim, command, LONG_OUTAGE_MS));
    await run.sleep(random.pick([10, 30, 100, 300, 1000]));
    await this.#takeOut(servers);
    await run.sleep(random.uniform(2000, 8000));
    for (const next of random.pick([[command], [opposite], [opposite], [command, opposite]])) {
      await run.admin(other, next, COMMAND_MS);
    }
  }

  /** A command stalls because a server is down for long. The operator repeats it elsewhere. */
  async #repeatDuringOutage([victim, first, second]: Servers): Promise<void> {
    const run = this.#run;
    await this.#cluster.kill(victim);
    const [command] = groupChange(this.#random, await topologyAt(run, first));
    await run.admin(first, command, COMMAND_MS);
    await Promise.all([run.admin(second, command, COMMAND_MS), run.sleep(LONG_OUTAGE_MS)]);
  }
}
