import { EventEmitter } from 'node:events';
import { closeSync, existsSync, openSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import type { Worker } from 'node:worker_threads';
import { test } from 'tap';
import { type IoCall, IoThreads } from '../../../src/runtime/storage/files/io-threads.js';

function run(threads: IoThreads, kind: 'urgent' | 'bulk', call: IoCall): Promise<unknown> {
  return new Promise((resolve, reject) => {
    threads[kind](call, (error, value) => (error === null ? resolve(value) : reject(error)));
  });
}

/** A worker that replies only when the test says so. */
class ManualWorker extends EventEmitter {
  readonly calls: IoCall[] = [];
  readonly postMessage = (call: IoCall): number => this.calls.push(call);
  readonly ref = (): void => {};
  readonly unref = (): void => {};
  readonly terminate = (): void => {};
}

const refuseThread = (): Worker => {
  throw new Error('EAGAIN');
};

for (const [where, threads] of [
  ['on workers', new IoThreads()],
  ['at the thread limit', new IoThreads(refuseThread)],
] as const) {
  test(`background I/O ${where}: calls report their results and error codes`, async (t) => {
    const path = join(t.testdir(), 'file');
    const fd = openSync(path, 'w');
    t.equal(await run(threads, 'bulk', ['writev', fd, [Buffer.from('ab')], 0]), 2);
    await run(threads, 'urgent', ['fdatasync', fd]);
    closeSync(fd);
    t.equal(readFileSync(path, 'utf8'), 'ab');
    await run(threads, 'bulk', ['unlink', path]);
    t.notOk(existsSync(path));
    await t.rejects(run(threads, 'bulk', ['unlink', path]), { code: 'ENOENT', path });
  });
}

test('background I/O: a sync does not wait for bulk work, and fails with its worker', async (t) => {
  const workers: ManualWorker[] = [];
  const threads = new IoThreads(() => {
    workers.push(new ManualWorker());
    return workers.at(-1) as unknown as Worker;
  });
  for (const path of ['a', 'b']) void run(threads, 'bulk', ['unlink', path]);
  workers[0]?.emit('message', {});
  t.equal(workers.length, 1, 'bulk calls share one worker');
  const synced = run(threads, 'urgent', ['fdatasync', 7]);
  workers[1]?.emit('message', {});
  t.same(
    workers.map(({ calls }) => calls),
    [[['unlink', 'a']], [['fdatasync', 7]]],
  );
  workers[1]?.emit('error', new Error('out of memory'));
  await t.rejects(synced, /out of memory/);
});
