/** The text that the commands `admin backup`, `restore` and `recover` have in common. */
import { plural } from '../../runtime/support/counts.js';
import type { BackupInfo } from '../../store/backup/backup-file.js';

export function describeBackup(info: BackupInfo): string {
  const { content, shards, createdAt, sizeBytes, clusterId } = info;
  const source = clusterId === undefined ? '' : ` from cluster ${clusterId}`;
  const size = `${sizeBytes.toLocaleString('en-US')} bytes`;
  const count = plural(shards, 'shard');
  return `a backup of '${content}' with ${count}, taken${source} at ${createdAt} (${size})`;
}

export function describeSystemBackup(info: { createdAt: string; sizeBytes: number }): string {
  const size = `${info.sizeBytes.toLocaleString('en-US')} bytes`;
  return `a backup of a system, taken at ${info.createdAt} (${size})`;
}

export function nextSteps(dataDir: string): string {
  return (
    `Next, start the server that uses ${dataDir}. For a cluster, start the other servers with ` +
    'empty directories and the same --join list; they copy the data from this one.'
  );
}
