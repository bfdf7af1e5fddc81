/**
 * Workloads that call the file layer one operation at a time. In a whole store, the sync of another
 * operation often hides a missing one.
 */
import { once } from 'node:events';
import { existsSync, renameSync, watch, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { ACTORS, DataDirectory } from '../../../../src/runtime/storage/directory/data-directory.js';
import { retireActorDirectory } from '../../../../src/runtime/storage/directory/retired-files.js';
import { openDiskLog, openDiskSnapshots } from '../../../../src/runtime/storage/disk/disk-log.js';
import { allowNewLogs } from '../../../../src/runtime/storage/disk/disk-log-identity.js';
import { repairIfInDoubt } from '../../../../src/runtime/storage/disk/disk-repair.js';
import { LOG_IDS } from '../../../../src/runtime/storage/disk/log-identity-file.js';
import { writeLayoutFile } from '../../../../src/runtime/storage/files/layout-file.js';
import { diskJournal } from '../../../../src/runtime/storage/journal/disk-journal.js';
import type { SegmentedLog } from '../../../../src/runtime/storage/log/segmented-log.js';
import { diskRecorder } from '../disk-recorder.js';
import { acknowledged, durable, newValue, released } from './promises.js';

/** A segment holds three records of the default size. */
const segmentSizes = { firstBytes: 2048, maxBytes: 2048 };

function append(log: SegmentedLog, sizeBytes = 400): string {
  const value = newValue();
  log.append(Buffer.from(value.padEnd(sizeBytes)), 1);
  return value;
}

function write(log: SegmentedLog): string {
  const value = append(log);
  log.sync();
  return value;
}

async function writeInBackground(log: SegmentedLog, sizeBytes?: number): Promise<string> {
  const value = append(log, sizeBytes);
  log.flush();
  await new Promise<void>((resolve) => log.settleSoon(resolve));
  log.settle();
  return value;
}

/** Creates a log, writes and truncates it in both ways, reopens it, and retires it. */
export async function log(dataDir: string): Promise<void> {
  const data = await DataDirectory.open(dataDir);
  durable(dataDir);
  allowNewLogs([join(dataDir, ACTORS, 'log-a')]);
  durable(dataDir);
  writeLayoutFile(join(dataDir, 'layout.json'), { version: 1 });
  durable(dataDir);
  const directory = data.actorDirectory('log-a');
  // Recovery differs for a last segment with one batch and with several.
  for (let incarnation = 0; incarnation < 4; incarnation++) {
    const log = openDiskLog({ directory, segmentSizes });
    if (incarnation === 0) openDiskSnapshots(directory, true);
    log.sync();
    durable(dataDir);
    for (let count = 0; count < 5; count++) acknowledged(write(log), dataDir);
    for (let count = 0; count < 6; count++) acknowledged(await writeInBackground(log), dataDir);
    released();
    await new Promise<void>((resolve) => log.truncateSoon(Number.POSITIVE_INFINITY, resolve));
    durable(dataDir);
    log.truncateBefore(Number.POSITIVE_INFINITY, 1);
    durable(dataDir);
    log.close();
    if (incarnation === 0) interruptDeletion(directory, '00000003.log');
  }
  retireActorDirectory(dataDir, 'log-a', 0);
  durable(dataDir);
  data.close();
}

/** Leaves the state of a process that has died before the directory sync of a deletion. */
function interruptDeletion(directory: string, segment: string): void {
  renameSync(join(directory, segment), join(directory, 'segment-0.tmp'));
}

/** A log without fsync is durable when it is secured, truncated, closed or repaired. */
export async function unsyncedLog(dataDir: string): Promise<void> {
  const data = await DataDirectory.open(dataDir);
  const directory = data.actorDirectory('log-a');
  const identity = diskRecorder(directory);
  const open = () => openDiskLog({ directory, segmentSizes, fsync: 'never', identity });
  const log = open();
  log.sync();
  durable(join(dataDir, LOG_IDS));
  openDiskSnapshots(directory, true);
  log.secure();
  durable(dataDir);
  for (const step of [() => log.secure(), () => log.truncateBefore(5), () => log.close()]) {
    for (let count = 0; count < 5; count++) write(log);
    step();
    durable(dataDir);
  }
  const abandoned = open();
  for (let count = 0; count < 8; count++) write(abandoned);
  writeFileSync(join(directory, '00000008.log'), 'a lost header', { flag: 'r+' });
  repairIfInDoubt(directory, 'never');
  durable(dataDir);
  data.close();
}

/** Writes one snapshot on the actor's thread, and one on the I/O threads. */
export async function snapshots(dataDir: string): Promise<void> {
  const data = await DataDirectory.open(dataDir);
  const directory = data.actorDirectory('log-a');
  openDiskLog({ directory, segmentSizes }).close();
  const files = openDiskSnapshots(directory);
  for (const canWait of [false, true]) {
    const writer = files.create(canWait);
    writer.append(Buffer.alloc(300_000, 's'));
    if (canWait) {
      writer.end?.();
      await new Promise<void>((resolve) => writer.whenWritten?.(resolve) || resolve());
      await new Promise<void>((resolve) => writer.syncSoon?.(resolve));
    }
    files.keepOnly([writer.finish().file]);
    durable(dataDir);
  }
  data.close();
}

/** One journal has a checkpoint and ends cleanly. A second one is abandoned and replayed. */
export async function journal(dataDir: string): Promise<void> {
  const data = await DataDirectory.open(dataDir);
  // Only the journal of a store has a record.
  writeLayoutFile(join(dataDir, 'shards.json'), { version: 1 });
  const thread = diskJournal(join(dataDir, ACTORS), 0);
  const open = (name: string) => {
    const journal = thread.join(name, true, () => {});
    return openDiskLog({ directory: data.actorDirectory(name), journal });
  };
  const logs = new Map(['log-a', 'log-b'].map((name) => [name, open(name)]));
  const writeToAll = async (sizeBytes: number): Promise<void> => {
    const writes = [...logs.values()].map(async (log) => {
      acknowledged(await writeInBackground(log, sizeBytes), dataDir);
    });
    await Promise.all(writes);
  };
  // The first batches bypass the journal. The others fill its first segment.
  await writeToAll(40_000);
  for (let round = 0; round < 6; round++) await writeToAll(30_000);
  const directory = join(dataDir, ACTORS, 'journal.0');
  const watcher = watch(directory);
  while (existsSync(join(directory, '00000001.log'))) await once(watcher, 'change');
  watcher.close();
  await writeToAll(100);
  for (const [name, log] of logs) {
    log.close();
    await new Promise<void>((resolve) => thread.leave(name, resolve));
    durable(data.actorDirectory(name));
  }
  durable(dataDir);
  for (const name of logs.keys()) logs.set(name, open(name));
  await writeToAll(100);
  data.close();
  (await DataDirectory.open(dataDir)).close();
  durable(dataDir);
}
