/**
 * The speed tests of the replicated store in real time, on worker threads with their logs on disk:
 * a write must not wait for a heartbeat.
 */
import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { messageOf } from '../../../src/runtime/support/errors.js';
import { type Clerk, startStore } from '../../../src/services/kv/index.js';
import type { Outcome } from '../suite.js';

/** Writes number `at`, and says what is wrong. */
type Write = (clerk: Clerk, at: number) => Promise<string | undefined>;

const OPERATIONS = 1000;
const OPERATION_MILLIS_MAX = 33.33;

export async function speedOnThreads(maxRaftState: number, write: Write): Promise<Outcome> {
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
