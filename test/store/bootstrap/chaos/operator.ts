/** Simulates an operator that abandons, repeats and contradicts admin commands on any server. */
import type { Prng } from '../../../../src/runtime/random/prng.js';
import { NAMES_WITH_SPARE, type Name } from '../machines.js';
import type { Run } from './run.js';

const GROUPS = [1, 2, 3];
const SHARDS = 16;
/** Replicas are added below this count and removed from it on, to bound the number of threads. */
const REPLICAS_HIGH = 4;
const STATUS_MS = 2000;

/** A command, and one that contradicts it. */
export type CommandPair = readonly [command: string, opposite: string];

/** The replicas of each data group, as one server reports them. Empty if it does not reply. */
export type Topology = ReadonlyMap<number, readonly string[]>;

interface Status {
  readonly groups: readonly { group: number; replicas: readonly { node: string }[] }[];
}

export async function topologyAt(run: Run, server: Name): Promise<Topology> {
  const reply = await run.ask(server, ['CONCLAVE.ADMIN', 'status'], STATUS_MS);
  const groups = typeof reply === 'string' ? (JSON.parse(reply) as Status).groups : [];
  const dataGroups = groups.filter(({ group }) => group > 0);
  return new Map(dataGroups.map((it) => [it.group, it.replicas.map(({ node }) => node)]));
}

/** A `join` or a `leave` that would change the topology. */
export function groupChange(random: Prng, topology: Topology): CommandPair {
  const absent = GROUPS.filter((gid) => !topology.has(gid));
  const gid = random.pick(topology.size < 2 ? absent : GROUPS);
  return topology.has(gid) ? [`leave ${gid}`, `join ${gid}`] : [`join ${gid}`, `leave ${gid}`];
}

/** Any command. The topology may be stale, so the cluster may well refuse it. */
export function anyCommand(random: Prng, topology: Topology): CommandPair {
  const gid = random.pick(topology.size > 0 ? [...topology.keys()] : GROUPS);
  const nodes = topology.get(gid) ?? [];
  const node = (): string => (nodes.length > 0 ? random.pick(nodes) : 'unknown');
  const server = (): string => random.pick(NAMES_WITH_SPARE);
  const shards = random.shuffle([...Array(SHARDS).keys()]).slice(0, random.uniform(1, 4));
  const [add, remove] = [`add-replica ${gid}`, `remove-replica ${gid} ${node()}`];
  const isFull = nodes.length >= REPLICAS_HIGH || (nodes.length > 2 && random.bernoulli(1, 2));
  return random.pick<CommandPair>([
    groupChange(random, topology),
    groupChange(random, topology),
    isFull ? [remove, add] : [add, remove],
    isFull ? [remove, add] : [add, remove],
    [`move ${shards} ${gid}`, `move ${shards} ${random.pick(GROUPS)}`],
    [`move ${shards} ${gid}`, `leave ${gid}`],
    [`transfer ${gid} ${node()}`, `transfer ${gid} ${node()}`],
    [`transfer ${gid} ${node()}`, `snapshot ${gid}`],
    [`drain ${server()}`, `drain ${server()}`],
  ]);
}

export class Operator {
  readonly #run: Run;
  readonly #random: Prng;

  constructor(run: Run, random: Prng) {
    this.#run = run;
    this.#random = random;
  }

  async workUntil(endMs: number): Promise<void> {
    const random = this.#random;
    for (;;) {
      await this.#run.sleep(random.uniform(1000, 10_000));
      if (performance.now() >= endMs) return;
      const topology = await topologyAt(this.#run, random.pick(NAMES_WITH_SPARE));
      if (topology.size === 0) continue;
      const [command, opposite] = anyCommand(random, topology);
      const sent = [this.#send(command)];
      if (random.bernoulli(1, 2)) {
        const second = random.pick([command, opposite]);
        sent.push(this.#run.sleep(random.pick([0, 100, 2000])).then(() => this.#send(second)));
      }
      await Promise.all(sent);
    }
  }

  #send(command: string): Promise<boolean> {
    const timeoutMs = this.#random.pick([20, 500, 5000, 10_000]);
    return this.#run.admin(this.#random.pick(NAMES_WITH_SPARE), command, timeoutMs);
  }
}
