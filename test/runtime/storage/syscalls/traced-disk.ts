/**
 * A model of a directory tree that follows a trace, and knows which changes are durable. It assumes
 * only what POSIX promises: the sync of a file covers its data, and the sync of a directory covers
 * its entries. A sync covers the calls that returned before it started, and counts once it returns.
 */
import { basename, dirname, resolve } from 'node:path';
import type { Syscall } from './strace.js';

/** A write to a file, or a change of one entry in a directory. */
export interface Change {
  readonly call: Syscall;
  readonly type: 'write' | 'creation' | 'removal';
  readonly path: string;
  /** The recognizable parts of the written data, in order. */
  readonly words: readonly string[];
  isDurable: boolean;
}

export interface Inode {
  path: string;
  readonly changes: Change[];
  /** The change that gave it its current name. */
  entry?: Change;
}

/** Receives the calls that the rules apply to. */
export interface DiskObserver {
  wordsIn(data: string): readonly string[];
  beforeWrite(path: string, words: readonly string[]): void;
  /** `to` is undefined for a deletion. */
  beforeMove(call: Syscall, from: string, to: string | undefined): void;
  afterMove(from: string): void;
  printed(line: string): void;
}

function isWithin(path: string, directory: string): boolean {
  return path === directory || path.startsWith(`${directory}/`);
}

export class TracedDisk {
  readonly #root: string;
  readonly #observer: DiskObserver;
  readonly #inodes = new Map<string, Inode>();
  readonly #descriptors = new Map<number, { inode: Inode; isWriteThrough: boolean }>();
  /** The changes that become durable when a running call returns. */
  readonly #covered = new Map<Syscall, readonly Change[]>();

  /** `root` must be empty when the trace starts. */
  constructor(root: string, observer: DiskObserver) {
    this.#root = root;
    this.#observer = observer;
    this.#inodes.set(root, { path: root, changes: [] });
  }

  follow(calls: readonly Syscall[]): void {
    const steps = calls.flatMap((call) => [
      { at: call.start, run: () => this.#start(call) },
      { at: call.end, run: () => this.#end(call) },
    ]);
    for (const { run } of steps.sort((a, b) => a.at - b.at)) run();
  }

  /** The file or directory at `path`, and everything below it. */
  within(path: string): Inode[] {
    return [...this.#inodes.values()].filter((inode) => isWithin(inode.path, path));
  }

  unsynced(path: string): Change[] {
    return this.within(path).flatMap(({ changes }) => changes.filter((it) => !it.isDurable));
  }

  /** Whether every entry from the root to `path` is durable. */
  hasDurablePath(path: string): boolean {
    if (path === this.#root) return true;
    return this.#inodes.get(path)?.entry?.isDurable === true && this.hasDurablePath(dirname(path));
  }

  #start(call: Syscall): void {
    if (call.kind === 'write' || call.kind === 'copy') this.#write(call);
    else if (call.kind === 'rename' || call.kind === 'remove') this.#move(call);
    else if (call.kind === 'mkdir') this.#create(call);
    else if (call.kind === 'sync') {
      const changes = this.#openFile(call.args)?.inode.changes ?? [];
      const finished = changes.filter((it) => it.call.end < call.start);
      this.#covered.set(call, finished);
    }
  }

  #end(call: Syscall): void {
    for (const change of this.#covered.get(call) ?? []) change.isDurable = true;
    if (call.kind !== 'open') return;
    if (call.args.includes('O_CREAT')) this.#create(call);
    const inode = this.#inodes.get(pathsOf(call)[0] ?? '');
    const isWriteThrough = /\bO_D?SYNC\b/.test(call.args);
    if (inode === undefined) this.#descriptors.delete(call.result);
    else this.#descriptors.set(call.result, { inode, isWriteThrough });
  }

  /** Looks up the descriptor at the start of `args`. A socket may have reused its number. */
  #openFile(args: string): { inode: Inode; isWriteThrough: boolean } | undefined {
    const [, number, path = ''] = /^(\d+)<([^>]*)>/.exec(args) ?? [];
    return isWithin(path, this.#root) ? this.#descriptors.get(Number(number)) : undefined;
  }

  #create(call: Syscall): void {
    const [path = ''] = pathsOf(call);
    if (!isWithin(path, this.#root) || this.#inodes.has(path)) return;
    this.#inodes.set(path, { path, changes: [], entry: this.#changeEntry(call, 'creation', path) });
  }

  #write(call: Syscall): void {
    const { args, name } = call;
    if (args.startsWith('1<')) this.#observer.printed(/"(.*)\\n"/.exec(args)?.[1] ?? '');
    const file = this.#openFile(name === 'copy_file_range' ? (args.split(', ')[2] ?? '') : args);
    if (file === undefined) return;
    const { path, changes } = file.inode;
    const words = call.kind === 'copy' ? [] : this.#observer.wordsIn(args.slice(args.indexOf('"')));
    this.#observer.beforeWrite(path, words);
    const change: Change = { call, type: 'write', path, words, isDurable: false };
    changes.push(change);
    if (file.isWriteThrough) this.#covered.set(call, [change]);
  }

  #move(call: Syscall): void {
    const [from = '', to] = pathsOf(call);
    const moved = this.#inodes.get(from);
    if (moved === undefined) return;
    this.#observer.beforeMove(call, from, to);
    this.#changeEntry(call, 'removal', from);
    const isReplacement = to !== undefined && this.hasDurablePath(to);
    for (const inode of this.within(from)) {
      this.#inodes.delete(inode.path);
      if (to === undefined) continue;
      inode.path = to + inode.path.slice(from.length);
      this.#inodes.set(inode.path, inode);
    }
    if (to !== undefined) {
      const entry = this.#changeEntry(call, 'creation', to);
      // A rename is atomic, so a name that it replaces exists after any crash.
      moved.entry = isReplacement ? { ...entry, isDurable: true } : entry;
    }
    this.#observer.afterMove(from);
  }

  #changeEntry(call: Syscall, type: Change['type'], path: string): Change {
    const parent = this.#inodes.get(dirname(path));
    if (parent === undefined) throw new Error(`the trace lacks the parent of ${basename(path)}`);
    const change = { call, type, path, words: [], isDurable: false };
    parent.changes.push(change);
    return change;
  }
}

/** A path may be relative to the descriptor before it. */
function pathsOf({ args }: Syscall): string[] {
  const found = [...args.matchAll(/(?:<([^>]*)>, )?"([^"]*)"/g)];
  return found.map(([, directory = '/', path = '']) => resolve(directory, path));
}
