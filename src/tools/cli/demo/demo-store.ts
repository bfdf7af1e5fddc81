/** The demo's sharded store, and the clerks that keep it under load while faults are injected. */

import { join } from 'node:path';
import { shardOf, slotOf } from '../../../../actors/shards/slots.js';
import { plural } from '../../../runtime/support/counts.js';
import { type RedisServer, startServer } from '../../../services/redis/server/serve-redis.js';
import type { Operation } from '../../checker/public.js';
import { formatDuration } from '../quantities.js';
import { type DemoClerk, demoClerk } from './demo-clerk.js';
import { atFirstFree } from './ports.js';
import type { StageContext, StageReport } from './stage.js';

const CLERKS = 6;
const KEYS = 5;
/** The pause between a clerk's operations. It leaves most of the CPU to the MapReduce job. */
const THINK_MS = 4;

export class DemoStore {
  readonly server: RedisServer;
  /** The operations of all clerks, in order of completion. */
  readonly history: Operation[] = [];
  readonly #clerks: Promise<void>[] = [];
  #isOver = false;

  constructor(server: RedisServer) {
    this.server = server;
  }

  clerk(name: string): DemoClerk {
    return demoClerk(name, this.server, this.history);
  }

  /** Starts the clerks, which put, append and get a few shared keys. */
  begin(): void {
    for (let at = 1; at <= CLERKS; at++) this.#clerks.push(this.#use(at));
    for (const clerk of this.#clerks) clerk.catch(() => {});
  }

  /** Stops the clerks. Resolves when their pending operations have completed. */
  async stop(): Promise<void> {
    this.#isOver = true;
    await Promise.all(this.#clerks);
  }

  /** Returns the shard of a key that the clerks use. */
  busyShard(): number {
    return this.#shardOf('clerk:1');
  }

  /** Returns a key that the clerks do not use and that belongs to group `gid`. */
  async keyIn(gid: number): Promise<string> {
    const { owners } = await this.server.store.admin.query();
    for (let at = 0; ; at++) {
      const key = `probe:${at}`;
      if (owners[this.#shardOf(key)] === gid) return key;
    }
  }

  #shardOf(key: string): number {
    return shardOf(slotOf(new TextEncoder().encode(key)), this.server.shards);
  }

  async #use(number: number): Promise<void> {
    const clerk = this.clerk(`clerk ${number}`);
    for (let at = 1; !this.#isOver; at++) {
      const key = `clerk:${1 + ((number * at) % KEYS)}`;
      const value = `${number}.${at};`;
      // Half of the operations are reads. An occasional put keeps the values short.
      if (at % 2 === 0) await clerk('get', key);
      else if (at % 20 === 1) await clerk('put', key, value);
      else await clerk('append', key, value);
      await new Promise((resolve) => setTimeout(resolve, THINK_MS));
    }
  }
}

// ---- Starts the demo's Redis server: two groups of three replicas and a shard controller.

const GROUPS = 2;
const REPLICAS = 3;
const SHARDS = 16;

/** More than the demo has replicas, so that each has its own thread. */
const THREADS = 64;

export const STORE_TITLE = 'Sharded store: each replica has its own thread and log';

interface StoreStage {
  readonly store: DemoStore;
  readonly report: StageReport;
}

/** Starts the store on the first of `ports` that is free. */
export async function startStage(
  context: StageContext,
  ports: readonly number[],
): Promise<StoreStage> {
  const { scratch, signal, narrate } = context;
  const atMs = context.nowMs();
  const layout = { groups: GROUPS, replicas: REPLICAS, shards: SHARDS };
  const server = await atFirstFree(ports, (port) =>
    startServer({ ...layout, threads: THREADS, dataDir: join(scratch, 'store'), port, signal }),
  );
  const durationMs = context.nowMs() - atMs;
  const replicas = server.groups.flatMap(({ nodes }) => nodes).length;
  const controllers = server.nodes.length - replicas;
  narrate(
    `${plural(replicas, 'replica')} in ${GROUPS} groups serve ${SHARDS} shards; ` +
      `${controllers} controller replicas assign shards to groups`,
  );
  narrate(`every shard accepts writes after ${formatDuration(durationMs)}`);
  const outcome = `${SHARDS} shards in ${GROUPS} groups of ${REPLICAS}`;
  return {
    store: new DemoStore(server),
    report: {
      rows: [{ atMs, what: 'store started', outcome, durationMs }],
      checks: [],
      facts: { ...layout, readyMs: durationMs },
    },
  };
}
