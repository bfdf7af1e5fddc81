/**
 * The rules for the order of writes, syncs, renames and deletions. A traced program prints what it
 * has been promised, one line each:
 *
 *     acknowledged VALUE COUNT DIRECTORY   COUNT replicas in DIRECTORY have VALUE from now on
 *     released                             the acknowledged values may be deleted
 *     durable PATH                         all changes at and below PATH are durable
 */
import { basename, dirname, join, relative } from 'node:path';
import { isLockName } from '../../../../src/runtime/storage/directory/process-lock.js';
import type { Syscall } from './strace.js';
import { type Change, type DiskObserver, type Inode, TracedDisk } from './traced-disk.js';

/** A test's value, a log's reference to a snapshot, and the start of a copy in a journal. */
const WORDS = /VALUE\d{4}|\d{8}\.snapshot|(?:g\d+n\d+|log-[a-z])(?=\/\d{8}\.log)/g;

interface Acknowledged {
  readonly value: string;
  readonly count: number;
  readonly directory: string;
}

/** No start reads these files, so they may be in any state after a power failure. */
function isScratch(path: string): boolean {
  return /\.(tmp|copy)$|\/retired(\/|$)/.test(path) || isLockName(basename(path));
}

function needsSync({ type, path }: Change): boolean {
  // The next start deletes an obsolete snapshot again.
  if (type === 'removal' && path.endsWith('.snapshot')) return false;
  // A log's identity is updated in place, and its previous text stays true.
  if (type === 'write') return isScratch(path) || basename(dirname(path)) !== 'log-ids';
  return !isScratch(path);
}

export class SyncRules implements DiskObserver {
  readonly violations = new Set<string>();
  /** The number of printed promises that were checked. */
  promiseCount = 0;
  /** The paths that were renamed or deleted, relative to the root. */
  readonly moved: string[] = [];
  readonly #root: string;
  readonly #disk: TracedDisk;
  #acknowledged: Acknowledged[] = [];

  constructor(root: string, calls: readonly Syscall[]) {
    this.#root = root;
    this.#disk = new TracedDisk(root, this);
    this.#disk.follow(calls);
  }

  wordsIn(data: string): readonly string[] {
    return data.match(WORDS) ?? [];
  }

  /** A log refers only to durable snapshots. Recovery may rewrite an outdated reference. */
  beforeWrite(path: string, words: readonly string[]): void {
    for (const word of words.filter((it) => it.endsWith('.snapshot'))) {
      const snapshot = join(dirname(path), 'snapshots', word);
      if (this.#disk.within(snapshot).length > 0) this.#requirePath(snapshot, `${path} names it`);
    }
  }

  beforeMove(call: Syscall, from: string, to: string | undefined): void {
    const disk = this.#disk;
    const directory = dirname(from);
    this.moved.push(relative(this.#root, from));
    // Data is synced before it gets its final name.
    if (to !== undefined && isScratch(from) && !isScratch(to)) {
      this.#require(disk.unsynced(from), `the rename to ${to}`);
      if (basename(dirname(to)) === 'log-ids') {
        this.#requirePath(join(to, '../../actors', basename(to, '.members')), `${to} names it`);
      }
    }
    // A JSON file describes the others, so it changes after the earlier steps of its thread.
    if (isScratch(from) ? to?.endsWith('.json') : to === undefined && from.endsWith('.json')) {
      const own = disk.unsynced(directory).filter((it) => {
        return it.call.thread === call.thread && !isScratch(it.path);
      });
      this.#require(own, `the change of ${to ?? from}`);
    }
    if (!from.endsWith('.log')) return;
    // A log never has a gap. It loses one segment at a time, or its directory is renamed first.
    if (isScratch(directory)) this.#requirePath(directory, 'its segments are deleted');
    else if (to !== undefined) {
      const removals = disk.unsynced(directory).filter(({ type }) => type === 'removal');
      this.#require(removals, `the removal of ${from}`);
    }
  }

  /** A removal may reach the disk at once, so the replacement must be durable already. */
  afterMove(from: string): void {
    for (const it of this.#acknowledged) this.#requireValue(it, `after the removal of ${from}`);
  }

  printed(line: string): void {
    const [verb, ...words] = line.split(' ');
    this.promiseCount++;
    if (verb === 'released') this.#acknowledged = [];
    else if (verb === 'durable') {
      const path = words.join(' ');
      const when = `promise ${this.promiseCount}`;
      const inodes = this.#disk.within(path).filter((it) => !isScratch(it.path));
      const changes = inodes.flatMap((it) => it.changes);
      this.#requirePath(path, when);
      this.#require(changes, when);
    } else if (verb === 'acknowledged') {
      const [value = '', count, ...path] = words;
      const acknowledged = { value, count: Number(count), directory: path.join(' ') };
      this.#acknowledged.push(acknowledged);
      this.#requireValue(acknowledged, 'when it is acknowledged');
    } else throw new Error(`the program has printed '${line}'`);
  }

  #require(changes: readonly Change[], before: string): void {
    for (const { type, path } of changes.filter((it) => !it.isDurable && needsSync(it))) {
      this.#violate(`the ${type} of ${path} is not synced before ${before}`);
    }
  }

  #requirePath(path: string, before: string): void {
    if (this.#disk.hasDurablePath(path)) return;
    this.#violate(`the path ${path} is not synced before ${before}`);
  }

  #requireValue({ value, count, directory }: Acknowledged, when: string): void {
    const holders = new Set<string>();
    for (const file of this.#disk.within(directory)) {
      if (!/\.(log|backup)$/.test(file.path) || isScratch(dirname(file.path))) continue;
      let owner = basename(dirname(file.path));
      for (const word of this.#durableWords(file)) {
        if (word === value) holders.add(owner);
        else if (word.endsWith('.snapshot')) {
          const [snapshot] = this.#disk.within(join(file.path, '../..', owner, 'snapshots', word));
          if (snapshot && this.#durableWords(snapshot).includes(value)) holders.add(owner);
        } else if (!word.startsWith('VALUE')) owner = word;
      }
    }
    if (holders.size >= count) return;
    this.#violate(`${value} is durable on ${holders.size} of ${count} replicas ${when}`);
  }

  #durableWords({ path, changes }: Inode): readonly string[] {
    if (!this.#disk.hasDurablePath(path)) return [];
    return changes.flatMap(({ isDurable, words }) => (isDurable ? words : []));
  }

  #violate(message: string): void {
    this.violations.add(message.replaceAll(`${this.#root}/`, ''));
  }
}
