/**
 * Preloaded into each test process. Worker threads skip it, because each would reload all source
 * maps.
 *
 * A leaked handle would keep the process alive forever. After the last test, the process therefore
 * gets the signal that makes tap list the open handles and exit.
 */
import { isMainThread } from 'node:worker_threads';
import { SENDS_SIGNALS } from '../src/runtime/platform/system.js';

const IDLE_MS = Number(process.env['CONCLAVE_TEST_IDLE_MS'] ?? 60_000);

if (isMainThread && /(\.test\.m?js|batch-process\.js)$/.test(process.argv[1] ?? '')) {
  const { t: file } = await import('tap');
  // After the import, because loading tap's own source maps would slow down every test file.
  process.setSourceMapsEnabled(process.env['CONCLAVE_TEST_SOURCE_MAPS'] === '1');
  // A file's own timeout applies when it runs alone. Here the runner sets the limit.
  Object.assign(file, { setTimeout: () => {} });
  // Tap removes a test's directory before its teardowns, unless one of them was there first.
  // Windows removes none that is in use.
  file.beforeEach((t) => t.teardown(() => {}));
  let timer: NodeJS.Timeout | undefined;
  file.on('idle', () => {
    clearTimeout(timer);
    timer = setTimeout(() => {
      if (!file.idle) return;
      process.stderr.write('its tests have left something open\n');
      process.kill(process.pid, SENDS_SIGNALS ? 'SIGALRM' : 'SIGKILL');
    }, IDLE_MS);
    timer.unref();
  });
}
