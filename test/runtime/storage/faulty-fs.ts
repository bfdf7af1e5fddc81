/**
 * Intercepts this process's file operations in one directory. A test can fail any of them, decide
 * when background calls run, and find leaked descriptors. Syncs are skipped, because they are slow.
 */
// Own process: this module replaces the functions of `node:fs`.
import assert from 'node:assert/strict';
import fs from 'node:fs';
import { syncBuiltinESMExports } from 'node:module';
import { join } from 'node:path';
import type { Test } from 'tap';
import {
  type IoCall,
  type IoDone,
  ioThreads,
} from '../../../src/runtime/storage/files/io-threads.js';
import { nextTurn } from '../../../src/runtime/support/timers.js';

type FsFunction = (...args: unknown[]) => unknown;

const FUNCTIONS = fs as unknown as Record<string, FsFunction>;
const FALLIBLE = /^(open|read(File|dir)?|write(File|v)?|f(data)?sync|rename|mkdir)Sync$/;
const INFALLIBLE = /^(close|rm|statfs)Sync$/;
let current: FaultyFs | undefined;

export class FaultyFs {
  readonly root: string;
  readonly descriptors = new Set<unknown>();
  /** Returns the error code with which a call fails, if any. */
  fault: (name: string, target: unknown) => string | undefined = () => undefined;
  /** Returns the number of bytes that a read or write of `length` bytes transfers. */
  transfer: (length: number) => number = (length) => length;
  freeBytes = 2 ** 40;
  /** Replaces the contents of files and directories, by path. */
  contents = new Map<unknown, unknown>();
  readonly #background: { call: IoCall; done: IoDone }[] = [];
  /** Some functions of `node:fs` call others. Only the outer call counts. */
  #isInCall = false;

  constructor(root: string) {
    fs.mkdirSync(root, { recursive: true });
    this.root = root;
    current = this;
    ioThreads.urgent = (call, done) => void this.#background.push({ call, done });
    ioThreads.bulk = ioThreads.urgent;
  }

  /** Splits each read and write into three calls, of which the first two are short. */
  shortenTransfers(): void {
    let count = 0;
    this.transfer = (length) => (++count % 3 === 0 ? length : Math.ceil(length / 2));
  }

  /** Runs background calls until none is left, and returns their number. */
  drain(): number {
    let count = 0;
    for (let next = this.#background.shift(); next; next = this.#background.shift()) {
      const [name, ...args] = next.call;
      let result: Parameters<IoDone>;
      try {
        result = [null, FUNCTIONS[`${name}Sync`]?.(...args)];
      } catch (error) {
        result = [error as Error];
      }
      next.done(...result);
      count++;
    }
    return count;
  }

  /** Runs background calls until `start` calls back. It returns false if it will not call back. */
  async complete(start: (done: () => void) => unknown): Promise<void> {
    let isDone = false;
    const done = (): void => {
      isDone = true;
    };
    if (start(done) === false) return;
    for (let turn = 0; !isDone; turn++) {
      assert(turn < 100, 'the operation stalls');
      if (this.drain() === 0) await nextTurn();
    }
  }

  intercept(name: string, real: FsFunction, args: unknown[]): unknown {
    const [target] = args;
    if (this.contents.has(target)) return this.contents.get(target);
    const isOwn = this.descriptors.has(target) || String(target).startsWith(this.root);
    if (this.#isInCall || !isOwn) return real(...args);
    const code = FALLIBLE.test(name) ? this.fault(name, target) : undefined;
    if (code !== undefined) throw Object.assign(new Error(`injected ${code}`), { code });
    if (name.endsWith('syncSync')) return undefined;
    if (name === 'statfsSync') return { bsize: 1, blocks: 2 ** 40, bavail: this.freeBytes };
    if (/^(read|write)Sync/.test(name)) args[3] = this.transfer(Number(args[3]));
    if (name === 'writevSync') {
      const bytes = Buffer.concat(args[1] as Uint8Array[]);
      args[1] = [bytes.subarray(0, this.transfer(bytes.length))];
    }
    this.#isInCall = true;
    try {
      const result = real(...args);
      if (name === 'openSync') this.descriptors.add(result);
      if (name === 'closeSync') this.descriptors.delete(target);
      return result;
    } finally {
      this.#isInCall = false;
    }
  }
}

for (const name of Object.keys(fs).filter((it) => FALLIBLE.test(it) || INFALLIBLE.test(it))) {
  const real = FUNCTIONS[name] as FsFunction;
  FUNCTIONS[name] = (...args) => (current ? current.intercept(name, real, args) : real(...args));
}

// The retry of a failed read does not wait.
Atomics.wait = () => 'timed-out';

// The calls of a file handle do not fail, but they can be short.
const { open } = fs.promises;
fs.promises.open = async (path, ...rest) => {
  const disk = current;
  const handle = await open(path, ...rest);
  if (disk === undefined || !String(path).startsWith(disk.root)) return handle;
  const methods = handle as unknown as Record<'read' | 'write', FsFunction>;
  for (const name of ['read', 'write'] as const) {
    const real = methods[name].bind(handle);
    methods[name] = (bytes, offset, length, position) =>
      real(bytes, offset, disk.transfer(Number(length)), position);
  }
  return handle;
};
syncBuiltinESMExports();

interface Workload {
  run(): unknown;
  /** Runs without faults. `failed` names the call that has failed, and `error` is from `run`. */
  check(failed: string | undefined, error: unknown): unknown;
}

/**
 * Runs a workload once for each of its file operations, which fails, and once without a fault.
 * Reads and writes are short in every run.
 */
export async function failEachCall(t: Test, prepare: (disk: FaultyFs) => Workload): Promise<void> {
  const root = t.testdir();
  for (let at = 0; ; at++) {
    const disk = new FaultyFs(join(root, String(at)));
    disk.shortenTransfers();
    const { run, check } = prepare(disk);
    const calls: string[] = [];
    // A read that fails with `EIO` would be retried.
    const codeFor = (name: string): string => (/^read(File)?Sync$/.test(name) ? 'ENOMEM' : 'EIO');
    disk.fault = (name) => (calls.push(name) === at + 1 ? codeFor(name) : undefined);
    let error: unknown;
    try {
      await run();
    } catch (thrown) {
      error = thrown;
    }
    disk.fault = () => undefined;
    try {
      if (error !== undefined) assert.match(String(error), /injected/);
      await check(calls[at], error);
      disk.drain();
      assert.equal(disk.descriptors.size, 0, 'a descriptor has leaked');
    } catch (problem) {
      t.fail(`after a failure of call ${at} (${calls[at]}): ${(problem as Error).stack}`);
      return;
    }
    if (calls[at] !== undefined) continue;
    t.ok(at > 0, `each of ${at} calls has failed once`);
    return;
  }
}
