/** Starts the demo's Redis server: two groups of three replicas and a shard controller. */
import { join } from 'node:path';
import { startServer } from '../../redis/server/serve-redis.js';
import { formatDuration, plural } from '../quantities.js';
import { DemoStore } from './demo-store.js';
import { atFirstFree } from './ports.js';
import type { StageContext, StageReport } from './stage.js';

const GROUPS = 2;
const REPLICAS = 3;
const SHARDS = 16;

export const STORE_TITLE = 'Sharded store: each replica has its own thread and log';

export interface StoreStage {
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
    startServer({ ...layout, dataDir: join(scratch, 'store'), port, signal }),
  );
  const durationMs = context.nowMs() - atMs;
  const { controllers, nodes } = server.store;
  const replicas = nodes.length - controllers.length;
  narrate(
    `${plural(replicas, 'replica')} in ${GROUPS} groups serve ${SHARDS} shards; ` +
      `${controllers.length} controller replicas assign shards to groups`,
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
