/**
 * Drives the replicated store with clerks in the benchmark's thread. Each client is one clerk with
 * one operation in flight.
 */
import { join } from 'node:path';
import {
  type Clerk,
  type StoreClerkOptions,
  type StoreOptions,
  startStore,
} from '../../src/services/kv/index.js';
import type { Setup } from './measure-loads.js';

/** The number of keys, which are used round-robin. */
const KEYS = 10_000;
/** A long timeout, so that a disk stall does not trigger an election during the measurement. */
const ELECTION_MS = [1_000, 2_000] as const;

interface KvOptions extends StoreClerkOptions {
  readonly raft?: StoreOptions['options'];
}

/** Returns a `MakePipeline`. `Setup.readPercent` of the operations are reads, evenly spread. */
export function kvClerks(options: KvOptions = {}) {
  return async (setup: Setup, onCommitted: (id: number) => void) => {
    const { directory, replicas, fsync, readPercent } = setup;
    const { raft, ...clerkOptions } = options;
    const store = await startStore({
      dataDir: join(directory, 'data'),
      replicas,
      fsync,
      electionMs: ELECTION_MS,
      network: { seed: 1 },
      ...(raft !== undefined && { options: raft }),
    });
    const clerks: Clerk[] = [];
    const keys = Array.from({ length: KEYS }, (_, at) => `key-${at}`);
    await fill(store.clerk(), keys, setup);
    let next = 0;
    let reads = 0;
    const isRead = (): boolean => {
      reads += readPercent;
      if (reads < 100) return false;
      reads -= 100;
      return true;
    };
    return {
      propose: (id: number, value: Uint8Array) => {
        clerks[id] ??= store.clerk(clerkOptions);
        const clerk = clerks[id];
        const key = keys[next++ % KEYS] as string;
        const asked = isRead() ? clerk.getBytes(key) : clerk.put(key, value);
        // A clerk never times out. A rejection means a bug in the benchmark, so leave it unhandled
        // to end the process.
        void asked.then(() => onCommitted(id));
      },
      close: () => store.close(),
    };
  };
}

async function fill(clerk: Clerk, keys: readonly string[], { sizeBytes }: Setup): Promise<void> {
  const value = new Uint8Array(sizeBytes);
  await Promise.all(keys.map((key) => clerk.put(key, value)));
}
