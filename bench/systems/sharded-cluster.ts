/** A cluster whose clients send each write to its group's leader, as Redis Cluster clients do. */
import { shardOf, slotOf } from '../../actors/shards/slots.js';
import { counted } from '../framework/statistics.js';
import { LoadGenerator, Measurement, numberedKey } from '../load/generator.js';
import { ask } from '../peers/resp-ask.js';
import { processCpuMs } from '../process-tree.js';
import { type Deployment, startCluster } from './deployments.js';
import type { Sandbox } from './sandbox.js';

/** These shards divide evenly among 1, 3, 6 and 9 groups. */
const SHARDS = 36;
const KEYS_PER_GROUP = 2000;
export const VALUE_BYTES = 256;

export interface ClusterSize {
  readonly servers: number;
  /** At most one per server. Each group has three replicas. */
  readonly groups: number;
}

/** A group in the reply to `CONCLAVE.STATUS`. */
interface GroupStatus {
  readonly leader: string | null;
  readonly term: number;
  readonly shards: readonly number[];
}

/** The cost of one load. */
export interface LoadCost {
  readonly writes: number;
  readonly elapsedMs: number;
  /** The CPU time of each server, over all its threads. */
  readonly cpuMs: readonly number[];
}

export function nameOf({ servers, groups }: ClusterSize): string {
  return `${counted(servers, 'server')}, ${counted(groups, 'group')}`;
}

export class ShardedCluster {
  readonly size: ClusterSize;
  /** The number of elections that `connect` has noticed after its first call. */
  elections = 0;
  readonly #sandbox: Sandbox;
  readonly #deployment: Deployment;
  #generators: readonly LoadGenerator[] = [];
  #termSum: number | undefined;

  static async start(sandbox: Sandbox, size: ClusterSize): Promise<ShardedCluster> {
    const settings = { replicas: 3, processes: size.servers, groups: size.groups, shards: SHARDS };
    return new ShardedCluster(sandbox, size, await startCluster(sandbox, settings));
  }

  private constructor(sandbox: Sandbox, size: ClusterSize, deployment: Deployment) {
    this.size = size;
    this.#sandbox = sandbox;
    this.#deployment = deployment;
  }

  /** Waits until the cluster has spread its leaders, and points the clients at them. */
  async connect(): Promise<void> {
    const { ports, connect } = this.#deployment;
    const name = nameOf(this.size);
    const groups = await this.#sandbox.until(name, () => this.#balancedGroups());
    const termSum = groups.reduce((sum, { term }) => sum + term, 0);
    if (termSum === this.#termSum) return;
    this.elections += termSum - (this.#termSum ?? termSum);
    this.#termSum = termSum;
    for (const generator of this.#generators) generator.close();
    const all = Array.from({ length: KEYS_PER_GROUP * groups.length }, (_, at) => numberedKey(at));
    this.#generators = groups.map((group) => {
      const own = all.filter((it) => group.shards.includes(shardOfKey(it)));
      return new LoadGenerator({
        name,
        open: () => connect(ports[leaderIndex(group)] as number),
        keys: own.length,
        keyOf: (index) => own[index] as string,
        sizeBytes: VALUE_BYTES,
        seed: 0,
      });
    });
  }

  /** Loads all groups at once. Each group gets `operations` writes from `clients` clients. */
  async write(clients: number, operations: number): Promise<LoadCost> {
    const results = new Measurement();
    const limit = { ms: Infinity, operations };
    const before = this.#cpuMs();
    const startMs = performance.now();
    await Promise.all(
      this.#generators.map((it) => it.run({ isWrite: true, clients }, limit, results)),
    );
    const elapsedMs = performance.now() - startMs;
    const cpuMs = this.#cpuMs().map((ms, server) => ms - (before[server] as number));
    return { writes: results.count, elapsedMs, cpuMs };
  }

  #cpuMs(): number[] {
    return this.#deployment.processes.map(({ pid }) => processCpuMs(pid as number));
  }

  async #balancedGroups(): Promise<readonly GroupStatus[]> {
    const reply = await ask(this.#deployment.ports[0] as number, ['CONCLAVE.STATUS']);
    const { groups } = JSON.parse(reply.slice(reply.indexOf('{'))) as { groups: GroupStatus[] };
    const leading = new Set(groups.map(leaderIndex));
    if (leading.has(-1) || leading.size < groups.length) {
      throw new Error('the leaders are not evenly spread');
    }
    return groups;
  }
}

function shardOfKey(key: string): number {
  return shardOf(slotOf(Buffer.from(key)), SHARDS);
}

/** The index of the server that leads a group, or -1 during an election. */
function leaderIndex({ leader }: GroupStatus): number {
  return Number(leader?.split('@s')[1] ?? -1);
}
