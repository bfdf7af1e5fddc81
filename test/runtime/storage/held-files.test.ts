import fs from 'node:fs';
import { syncBuiltinESMExports } from 'node:module';
import { join } from 'node:path';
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

test('storage: a tree is removed whole although another process removes a part', async (t) => {
  const root = join(t.testdir({ job: { 'map-0': {}, 'map-1': {}, 'plan.json': '' } }), 'job');
  const { rmSync } = fs;
  const vanishing = ['map-0', 'map-1'];
  // Node.js returns from the call as soon as an entry that it has listed is missing.
  const { restore } = t.capture(fs, 'rmSync', (_, options) => {
    rmSync(join(root, vanishing.pop() ?? ''), options);
  });
  syncBuiltinESMExports();
  try {
    removeTree(root);
  } finally {
    restore();
    syncBuiltinESMExports();
  }
  t.notOk(fs.existsSync(root));
});
