/**
 * Recovers a group that ran without fsync after a power failure has hit all of its replicas. Each
 * replica's log survives up to a different point, which breaks Raft's assumption that acknowledged
 * writes are durable. The group could reuse a term, or elect a leader that lacks entries which
 * another replica holds only in a snapshot.
 *
 * Before any replica starts, this module finds the most complete log and copies its entries to the
 * others. Writes that reached no disk are lost, but the result is a valid state of the group.
 */

import { existsSync, mkdirSync, readdirSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { MalformedMessage } from '../../../actors/codec/fields.js';
import { LogCache } from '../../../actors/log-cache.js';
import {
  hardStateRecord,
  type Recovered,
  recover,
  writeEntries,
} from '../../../actors/raft/records.js';
import { SnapshotStore } from '../../../actors/raft/snapshot-store.js';
import { NO_MEMBERS } from '../../../machines/raft/configuration.js';
import {
  isUpToDate,
  type LogMetadata,
  lastTerm,
  termAt,
} from '../../../machines/raft/log-metadata.js';
import { actorPath } from '../../runtime/storage/directory/data-directory.js';
import { verifySnapshot } from '../../runtime/storage/directory/replica-check.js';
import { openDiskSnapshots } from '../../runtime/storage/disk/disk-log.js';
import {
  acceptAnyLog,
  allowNewLogs,
  forgetLogIdentity,
  readLogIdentity,
} from '../../runtime/storage/disk/disk-log-identity.js';
import { repairDiskLog } from '../../runtime/storage/disk/disk-repair.js';
import { isInDoubt, SYNC_MARK, syncMarkOf } from '../../runtime/storage/disk/sync-mark.js';
import { syncDirectory } from '../../runtime/storage/files/atomic-file.js';
import { PRIVATE_DIRECTORY } from '../../runtime/storage/files/file-modes.js';
import { removeTree, renameFile } from '../../runtime/storage/files/held-files.js';
import { CorruptLogError } from '../../runtime/storage/log/log-recovery.js';
import { CUT_LOG } from '../../runtime/storage/log/log-repair.js';
import type { SegmentedLog } from '../../runtime/storage/log/segmented-log.js';
import { hasCode } from '../../runtime/support/errors.js';
import { copyReplicaFiles } from './rebuild-replicas.js';

export interface GroupInDoubt {
  /** A data directory that this process has opened. */
  readonly dataDir: string;
  readonly nodes: readonly string[];
  /** Whether the group will run with fsync from now on. */
  readonly fsync: boolean;
  /** Receives a message for the operator when data is discarded. */
  readonly warn: (node: string, message: string) => void;
}

/** The on-disk state of one replica. */
interface Replica {
  readonly node: string;
  readonly directory: string;
  readonly log: SegmentedLog;
  /** Undefined if the replica's data is unusable. */
  readonly contents: Contents | undefined;
}

interface Contents {
  readonly state: Recovered;
  readonly cache: LogCache;
}

type UsableReplica = Replica & { readonly contents: Contents };

/** Call this before any node starts. Does nothing unless unsynced writes may have been lost. */
export function agreeAfterPowerFailure({ dataDir, nodes, fsync, warn }: GroupInDoubt): void {
  const there = nodes
    .map((node) => ({ node, directory: actorPath(dataDir, node) }))
    .filter(({ directory }) => existsSync(directory));
  if (!there.some(({ directory }) => isInDoubt(directory, fsync ? 'always' : 'never'))) return;
  // Mark all logs as unsynced first, so that an interrupted recovery runs again at the next start.
  for (const { directory } of there) syncMarkOf(directory).write(false);
  const replicas: Replica[] = [];
  try {
    for (const it of there) replicas.push(open(it, warn));
    agree(replicas, warn);
  } finally {
    for (const { log } of replicas) log.close();
  }
  for (const { directory } of there) syncMarkOf(directory).write(true);
}

function open(
  { node, directory }: Pick<Replica, 'node' | 'directory'>,
  warn: GroupInDoubt['warn'],
): Replica {
  let contents: Contents | undefined;
  // The log may be shortened or replaced. A replica without a record may have no log until then.
  const isRecorded = readLogIdentity(directory) !== undefined;
  if (isRecorded) acceptAnyLog(directory);
  const { log, cutAt } = repairDiskLog(directory, (records) => {
    contents = read(directory, records);
  });
  if (!isRecorded) acceptAnyLog(directory);
  if (cutAt !== undefined) warn(node, `${CUT_LOG} ${cutAt}`);
  return { node, directory, log, contents };
}

/** Returns undefined if the records are malformed or their snapshot is missing or corrupt. */
function read(directory: string, records: Iterable<Uint8Array>): Contents | undefined {
  const cache = new LogCache();
  const snapshots = new SnapshotStore({ files: openDiskSnapshots(directory) });
  try {
    const state = recover(records, NO_MEMBERS, cache, snapshots);
    verifySnapshot(snapshots.latest);
    return { state, cache };
  } catch (error) {
    // The caller truncates a corrupt log and reads it again.
    if (error instanceof CorruptLogError) throw error;
    if (error instanceof MalformedMessage || hasCode(error, 'DATA_CORRUPT')) return undefined;
    throw error;
  } finally {
    (snapshots.latest?.source as { close?(): void } | undefined)?.close?.();
  }
}

function agree(replicas: readonly Replica[], warn: GroupInDoubt['warn']): void {
  const best = mostComplete(replicas);
  const terms = replicas.map(({ contents }) => contents?.state.currentTerm ?? 0);
  const currentTerm = Math.max(0, ...terms);
  const behind = replicas.filter((it) => it !== best && !(best && bringUp(it, best)));
  for (const { log, contents } of replicas) {
    // Raise every replica to the highest term, so that no term can get a second leader.
    if ((contents?.state.currentTerm ?? currentTerm) < currentTerm) {
      log.append(hardStateRecord(currentTerm, null), 1);
    }
    log.close();
  }
  const isEmpty = best === undefined || best.contents.state.log.lastIndex === 0;
  for (const { node, directory } of behind) {
    if (isEmpty) setAside(node, directory, warn);
    else replaceBy(best.directory, directory);
  }
}

/**
 * The most up-to-date log among those that contain the newest snapshot's last entry. That entry was
 * committed, so a log without it cannot be the right choice.
 */
function mostComplete(replicas: readonly Replica[]): UsableReplica | undefined {
  const usable = replicas.filter((it): it is UsableReplica => it.contents !== undefined);
  const logOf = ({ contents }: UsableReplica): LogMetadata => contents.state.log;
  const latest = usable
    .map((it) => logOf(it).snapshot)
    .reduce((a, b) => (b.index > a.index ? b : a), { index: 0, term: 0 });
  return usable
    .filter((it) => termAt(logOf(it), latest.index) === latest.term)
    .reduce<UsableReplica | undefined>((best, it) => {
      const log = logOf(it);
      return best && !isUpToDate(logOf(best), lastTerm(log), log.lastIndex) ? best : it;
    }, undefined);
}

/** Appends the entries that a replica lacks. Returns false if its log must be replaced instead. */
function bringUp({ log, contents }: Replica, { contents: best }: UsableReplica): boolean {
  if (contents === undefined) return false;
  const { log: full } = best.state;
  const common = lastInCommon(contents.state.log, full);
  if (common === undefined) return false;
  const missing = { log: full, cache: best.cache, first: common + 1, last: full.lastIndex };
  writeEntries(missing, (record) => log.append(record, 1));
  return true;
}

/** The last index at which two logs match, or undefined if one was compacted past that index. */
function lastInCommon(a: LogMetadata, b: LogMetadata): number | undefined {
  const first = Math.max(a.firstIndex, b.firstIndex) - 1;
  for (let index = Math.min(a.lastIndex, b.lastIndex); index >= first; index--) {
    if (termAt(a, index) === termAt(b, index)) return index;
  }
  return undefined;
}

/** Replaces a replica's files with a copy. After a crash here, recovery runs again. */
function replaceBy(source: string, directory: string): void {
  for (const name of readdirSync(directory)) {
    if (name !== SYNC_MARK) removeTree(join(directory, name));
  }
  copyReplicaFiles(source, directory);
}

/** Moves an unusable directory aside for manual recovery. The replica starts empty. */
function setAside(node: string, directory: string, warn: GroupInDoubt['warn']): void {
  const aside = `${directory}.lost`;
  forgetLogIdentity(directory);
  allowNewLogs([directory]);
  removeTree(aside);
  renameFile(directory, aside);
  mkdirSync(directory, PRIVATE_DIRECTORY);
  syncDirectory(dirname(directory));
  warn(node, `its log is unusable after a power failure; the files were moved to ${aside}`);
}
