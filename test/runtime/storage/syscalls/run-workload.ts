/** The traced program: `node run-workload.js WORKLOAD DIRECTORY`. */
import { journal, log, snapshots, unsyncedLog } from './file-workloads.js';

// Loading the whole library takes longer than a workload of the file layer.
const stores = async () => {
  const { backup, replicatedStore, shardedStore } = await import('./store-workloads.js');
  return { backup, replicatedStore, shardedStore };
};

const [name = '', directory = ''] = process.argv.slice(2);
const files = { journal, log, snapshots, unsyncedLog };
const workloads: Record<string, typeof log> = name in files ? files : await stores();
await workloads[name]?.(directory);
