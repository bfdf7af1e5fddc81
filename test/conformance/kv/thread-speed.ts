/**
 * The speed tests of the replicated store in real time, on worker threads with their logs on disk:
 * a write must not wait for a heartbeat.
 */
import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { messageOf } from '../../../src/runtime/support/errors.js';
import { type Clerk, startStore } from '../../../src/services/kv/index.js';
import type { Outcome } from '../../../src/tools/cli/lab/suite.js';
import { element } from '../../../src/tools/labs/kv/generic-2024.js';
import { NEVER, SNAPSHOTS } from '../../../src/tools/labs/kv/kvraft.js';

/** Writes number `at`, and says what is wrong. */
type Write = (clerk: Clerk, at: number) => Promise<string | undefined>;

const OPERATIONS = 1000;
const OPERATION_MILLIS_MAX = 33.33;

/** The tests by their paths. */
export const SPEED_ON_THREADS: Readonly<Record<string, () => Promise<Outcome>>> = {
  'kvraft/2024-A/Speed': () => speedOnThreads(NEVER, append),
  'kvraft/2024-B/SnapshotSpeed': () => speedOnThreads(SNAPSHOTS, append),
  'kvraft/2025-B/Speed': () => speedOnThreads(NEVER, put),
  'kvraft/2025-C/SnapshotSpeed': () => speedOnThreads(SNAPSHOTS, put),
};

async function append(clerk: Clerk, at: number): Promise<undefined> {
  await clerk.append('x', element(0, at));
}

async function put(clerk: Clerk, at: number): Promise<string | undefined> {
  const result = await clerk.putIf('k', String(at), at);
  return result.ok ? undefined : `put ${at} was answered '${result.error}'`;
}

async function speedOnThreads(maxRaftState: number, write: Write): Promise<Outcome> {
  const dataDir = await mkdtemp(join(tmpdir(), 'conclave-labs-'));
  const store = await startStore({ replicas: 3, dataDir, maxRaftState });
  let failure: string | undefined;
  let millis = 0;
  try {
    const clerk = store.clerk();
    await clerk.get('x');
    const start = performance.now();
    for (let at = 0; at < OPERATIONS && failure === undefined; at++) {
      failure = await write(clerk, at);
    }
    millis = performance.now() - start;
    const each = millis / OPERATIONS;
    if (each > OPERATION_MILLIS_MAX) failure ??= `${each.toFixed(2)} ms an operation`;
  } catch (error) {
    failure = messageOf(error);
  } finally {
    await store.close();
    await rm(dataDir, { recursive: true });
  }
  const operations = OPERATIONS;
  return { failure, millis, calls: undefined, bytes: undefined, operations, traceHash: undefined };
}
