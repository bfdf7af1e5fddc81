import { once } from 'node:events';
import { existsSync, mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { Worker } from 'node:worker_threads';
import { test } from 'tap';
import { removeTree, retryWhileHeld } from '../../../src/runtime/storage/files/held-files.js';
import { codeOf } from '../../../src/runtime/support/errors.js';

/** The outcome of a change that fails `times` times. */
function outcomeOf(times: number, code: string, shouldRetry = true) {
  let [tries, pausedMs] = [0, 0];
  const change = (): void => {
    if (++tries <= times) throw Object.assign(new Error(code), { code });
  };
  const pause = (ms: number): void => {
    pausedMs += ms;
  };
  try {
    retryWhileHeld(change, { shouldRetry, pause });
    return { pausedMs };
  } catch (error) {
    return { pausedMs, code: codeOf(error) };
  }
}

test('storage: a change to a file waits until a scanner has closed it', (t) => {
  t.same(outcomeOf(2, 'EPERM'), { pausedMs: 15 });
  t.same(outcomeOf(100, 'EBUSY'), { pausedMs: 5115, code: 'EBUSY' }, 'the wait is bounded');
  t.same(
    outcomeOf(2, 'ENOENT'),
    { pausedMs: 0, code: 'ENOENT' },
    'a permanent error is not retried',
  );
  t.same(outcomeOf(2, 'EPERM', false), { pausedMs: 0, code: 'EPERM' }, 'nor on other systems');
  t.end();
});

const REMOVER = `const { workerData: { path, started } } = require('node:worker_threads');
  Atomics.store(started, 0, 1);
  Atomics.notify(started, 0);
  try { require('node:fs').rmSync(path, { recursive: true, force: true }); } catch {}`;

test('storage: a tree is removed whole while another thread removes a part of it', async (t) => {
  const root = join(t.testdir(), 'job');
  const path = join(root, 'attempt');
  for (let round = 0; round < 4; round++) {
    mkdirSync(path, { recursive: true });
    for (let file = 0; file < 300; file++) writeFileSync(join(path, `${file}`), '');
    const started = new Int32Array(new SharedArrayBuffer(4));
    const remover = new Worker(REMOVER, { eval: true, workerData: { path, started } });
    Atomics.wait(started, 0, 0);
    removeTree(root);
    t.notOk(existsSync(root));
    await once(remover, 'exit');
  }
});
