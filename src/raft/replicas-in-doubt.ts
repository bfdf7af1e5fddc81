/**
 * Replicas of one group whose logs did not wait for their disks, after a power failure that took
 * them all: each has the log that it had at some moment, not all at the same. Raft rests on what
 * a majority has on disk. Left to themselves they could elect one that lacks what another has
 * applied and holds in a snapshot only, or use a term twice. So before any of them begins, the most
 * complete log is found, and what the others lack of it is written to theirs. What no disk has is
 * lost; the rest is a state that the group can have been in.
 */
import { constants, copyFileSync, existsSync, mkdirSync, readdirSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { MalformedMessage } from '../../actors/codec/fields.js';
import { LogCache } from '../../actors/log-cache.js';
import {
  hardStateRecord,
  type Recovered,
  recover,
  writeEntries,
} from '../../actors/raft/records.js';
import { SnapshotStore, type StoredSnapshot } from '../../actors/raft/snapshot-store.js';
import { NO_MEMBERS } from '../../machines/raft/configuration.js';
import {
  isUpToDate,
  type LogMetadata,
  lastTerm,
  termAt,
} from '../../machines/raft/log-metadata.js';
import { hasCode } from '../errors.js';
import { syncDirectory, syncFile } from '../storage/atomic-file.js';
import { actorPath } from '../storage/data-directory.js';
import { openDiskSnapshots } from '../storage/disk-log.js';
import { repairDiskLog } from '../storage/disk-repair.js';
import { PRIVATE_DIRECTORY } from '../storage/file-modes.js';
import { removeTree, renameFile } from '../storage/held-files.js';
import { CorruptLogError } from '../storage/log-recovery.js';
import { CUT_LOG } from '../storage/log-repair.js';
import type { SegmentedLog } from '../storage/segmented-log.js';
import { isInDoubt, SYNC_MARK, syncMarkOf } from '../storage/sync-mark.js';

const PIECE_BYTES = 1024 * 1024;

export interface GroupInDoubt {
  /** A data directory that this process has opened. */
  readonly dataDir: string;
  readonly nodes: readonly string[];
  /** Whether the system is to wait for its disks from now on. */
  readonly fsync: boolean;
  /** Hears what was cut off, in a line for the operator. */
  readonly tell: (node: string, message: string) => void;
}

/** What a replica has on its disk. */
interface Replica {
  readonly node: string;
  readonly directory: string;
  readonly log: SegmentedLog;
  /** Undefined: nothing can be made of it. */
  readonly contents: Contents | undefined;
}

interface Contents {
  readonly state: Recovered;
  readonly cache: LogCache;
}

type Sound = Replica & { readonly contents: Contents };

/** Before any of the nodes begins. Does nothing if their disks have all that they were given. */
export function agreeAfterPowerFailure({ dataDir, nodes, fsync, tell }: GroupInDoubt): void {
  const there = nodes
    .map((node) => ({ node, directory: actorPath(dataDir, node) }))
    .filter(({ directory }) => existsSync(directory));
  if (!there.some(({ directory }) => isInDoubt(directory, fsync ? 'always' : 'never'))) return;
  // All are in doubt until all agree, also for a start after this one was cut off.
  for (const { directory } of there) syncMarkOf(directory).write(false);
  const replicas: Replica[] = [];
  try {
    for (const it of there) replicas.push(open(it, tell));
    agree(replicas, tell);
  } finally {
    for (const { log } of replicas) log.close();
  }
  for (const { directory } of there) syncMarkOf(directory).write(true);
}

function open(
  { node, directory }: Pick<Replica, 'node' | 'directory'>,
  tell: GroupInDoubt['tell'],
): Replica {
  let contents: Contents | undefined;
  const { log, cutAt } = repairDiskLog(directory, (records) => {
    contents = read(directory, records);
  });
  if (cutAt !== undefined) tell(node, `${CUT_LOG} ${cutAt}`);
  return { node, directory, log, contents };
}

/** Undefined: what the log builds on is not there. */
function read(directory: string, records: Iterable<Uint8Array>): Contents | undefined {
  const cache = new LogCache();
  const snapshots = new SnapshotStore({ files: openDiskSnapshots(directory) });
  try {
    const state = recover(records, NO_MEMBERS, cache, snapshots);
    readThrough(snapshots.latest);
    return { state, cache };
  } catch (error) {
    // A damaged log is cut, and read again.
    if (error instanceof CorruptLogError) throw error;
    if (error instanceof MalformedMessage || hasCode(error, 'DATA_CORRUPT')) return undefined;
    throw error;
  } finally {
    (snapshots.latest?.source as { close?(): void } | undefined)?.close?.();
  }
}

/** Each block has a checksum, which is looked at when it is read. */
function readThrough(snapshot: StoredSnapshot | undefined): void {
  if (snapshot?.file == null) return;
  const { source } = snapshot;
  for (let at = 0; at < source.sizeBytes; at += PIECE_BYTES) source.read(at, PIECE_BYTES);
}

function agree(replicas: readonly Replica[], tell: GroupInDoubt['tell']): void {
  const best = mostComplete(replicas.filter((it): it is Sound => it.contents !== undefined));
  const terms = replicas.map(({ contents }) => contents?.state.currentTerm ?? 0);
  const currentTerm = Math.max(0, ...terms);
  const behind = replicas.filter((it) => it !== best && !(best && bringUp(it, best)));
  for (const { log, contents } of replicas) {
    // Nobody may lead a second time in a term of which some disk has entries.
    if ((contents?.state.currentTerm ?? currentTerm) < currentTerm) {
      log.append(hardStateRecord(currentTerm, null), 1);
    }
    log.close();
  }
  const isEmpty = best === undefined || best.contents.state.log.lastIndex === 0;
  for (const { node, directory } of behind) {
    if (isEmpty) setAside(node, directory, tell);
    else replaceBy(best.directory, directory);
  }
}

/**
 * Among those that have what any snapshot covers, the one that would win an election. What is in a
 * snapshot was committed: no other log can be more complete than all of these.
 */
export function mostComplete<T extends { readonly contents: { readonly state: Recovered } }>(
  replicas: readonly T[],
): T | undefined {
  const logOf = ({ contents }: T): LogMetadata => contents.state.log;
  const latest = replicas
    .map((it) => logOf(it).snapshot)
    .reduce((a, b) => (b.index > a.index ? b : a), { index: 0, term: 0 });
  return replicas
    .filter((it) => termAt(logOf(it), latest.index) === latest.term)
    .reduce<T | undefined>((best, it) => {
      const log = logOf(it);
      return best && !isUpToDate(logOf(best), lastTerm(log), log.lastIndex) ? best : it;
    }, undefined);
}

/** Writes to a log what it lacks; false if it must be replaced as a whole. */
function bringUp({ log, contents }: Replica, { contents: best }: Sound): boolean {
  if (contents === undefined) return false;
  const { log: full } = best.state;
  const common = lastInCommon(contents.state.log, full);
  if (common === undefined) return false;
  const missing = { log: full, cache: best.cache, first: common + 1, last: full.lastIndex };
  writeEntries(missing, (record) => log.append(record, 1));
  return true;
}

/** Up to there two logs are the same; undefined: one of them begins behind that. */
export function lastInCommon(a: LogMetadata, b: LogMetadata): number | undefined {
  const first = Math.max(a.firstIndex, b.firstIndex) - 1;
  for (let index = Math.min(a.lastIndex, b.lastIndex); index >= first; index--) {
    if (termAt(a, index) === termAt(b, index)) return index;
  }
  return undefined;
}

/** A crash on the way leaves logs that are in doubt, and a part of a sound one among them. */
function replaceBy(source: string, directory: string): void {
  for (const name of readdirSync(directory)) {
    if (name !== SYNC_MARK) removeTree(join(directory, name));
  }
  copyInto(source, directory);
}

function copyInto(source: string, directory: string): void {
  for (const entry of readdirSync(source, { withFileTypes: true })) {
    const [from, to] = [join(source, entry.name), join(directory, entry.name)];
    if (entry.isDirectory()) {
      mkdirSync(to, PRIVATE_DIRECTORY);
      copyInto(from, to);
    } else if (entry.name !== SYNC_MARK && !entry.name.endsWith('.tmp')) {
      copyFileSync(from, to, constants.COPYFILE_FICLONE);
      syncFile(to);
    }
  }
  syncDirectory(directory);
}

/** For who can make more of it than its replica can, which begins anew. */
function setAside(node: string, directory: string, tell: GroupInDoubt['tell']): void {
  const aside = `${directory}.lost`;
  removeTree(aside);
  renameFile(directory, aside);
  mkdirSync(directory, PRIVATE_DIRECTORY);
  syncDirectory(dirname(directory));
  tell(node, `a power failure has left nothing usable of its log; what there is, is in ${aside}`);
}
