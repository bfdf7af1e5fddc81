/**
 * Loaded into the process of each test file before the file, and by its threads, which need nothing
 * of it: source maps are for assertions, and each thread of actors would read all of them anew.
 *
 * What a test left open would keep the process alive for ever. When all its tests have ended, it
 * is told to end with the signal at which tap says what is still open.
 */
import { isMainThread } from 'node:worker_threads';
import { SENDS_SIGNALS } from '../src/system.js';

const IDLE_MS = Number(process.env['CONCLAVE_TEST_IDLE_MS'] ?? 60_000);

if (isMainThread && /\.test\.m?js$/.test(process.argv[1] ?? '')) {
  process.setSourceMapsEnabled(true);
  const { t: file } = await import('tap');
  // A file bounds itself for who runs it alone; here its end is up to the runner.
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
