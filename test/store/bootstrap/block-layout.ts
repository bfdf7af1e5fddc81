/** Keeps a running server from storing a new layout, as a full disk does. */
import { mkdirSync, renameSync, rmdirSync } from 'node:fs';
import { join } from 'node:path';
import { until } from '../../until.js';
import type { Fleet, ServerProcess } from './fleet.js';

/** Resolves with a function that lets the server store layouts again. */
export async function blockLayout(fleet: Fleet, name: string): Promise<() => Promise<void>> {
  const layout = join(fleet.dataOf(name), 'shards.json');
  // No file can be renamed over a directory.
  await whilePaused(fleet.get(name), () => {
    renameSync(layout, `${layout}.aside`);
    mkdirSync(layout);
  });
  return () =>
    whilePaused(fleet.get(name), () => {
      rmdirSync(layout);
      renameSync(`${layout}.aside`, layout);
    });
}

/** A server stops if it notices that one of its files is missing. */
async function whilePaused(server: ServerProcess, change: () => void): Promise<void> {
  server.child.kill('SIGSTOP');
  await until(async () => server.isPaused);
  change();
  server.child.kill('SIGCONT');
}
