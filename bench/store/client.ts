/** The operations that `bench store` measures, and their implementation with a remote clerk. */
import { connectStore } from '../../src/services/kv/start-store.js';

export interface StoredEntry {
  readonly key: string;
  readonly value: string;
  readonly revision: number;
}

export type WatchListener = (value: string) => void;

/** One connection. Its requests may overlap, and its reads are linearizable. */
export interface BenchClient {
  put(key: string, value: string): Promise<unknown>;
  /** Reads existing keys at one point in time. */
  read(keys: readonly string[]): Promise<readonly StoredEntry[]>;
  /** Writes all entries if their keys still have these revisions. Resolves with whether it did. */
  commit(entries: readonly StoredEntry[]): Promise<boolean>;
  list(prefix: string): Promise<readonly StoredEntry[]>;
  /** Opens one watch for each listener, and resolves when all of them are active. */
  watch(
    prefix: string,
    listeners: readonly WatchListener[],
    onError: (error: unknown) => void,
  ): Promise<unknown>;
  close(): Promise<void>;
}

export async function connectClerk(port: number): Promise<BenchClient> {
  const store = await connectStore({ servers: [`127.0.0.1:${port}`] });
  const clerk = store.clerk();
  const follow = async (prefix: string, listener: WatchListener, onSynced: () => void) => {
    for await (const change of clerk.watch({ prefix })) {
      if (change.type === 'put') listener(change.value);
      else if (change.type === 'synced') onSynced();
    }
  };
  return {
    put: (key, value) => clerk.put(key, value),
    read: (keys) => clerk.getEntries(keys) as Promise<StoredEntry[]>,
    async commit(entries) {
      const checks = entries.map(({ key, revision }) => ({ key, revision }));
      const puts = entries.map(({ key, value }) => ({ key, value }));
      return (await clerk.atomic({ checks, puts })).ok;
    },
    async list(prefix) {
      const entries: StoredEntry[] = [];
      for await (const entry of clerk.list({ prefix })) entries.push(entry);
      return entries;
    },
    watch(prefix, listeners, onError) {
      const open = (listener: WatchListener) =>
        new Promise<void>((resolve) => follow(prefix, listener, resolve).catch(onError));
      return Promise.all(listeners.map(open));
    },
    close: () => store.close(),
  };
}
