/** Detects fake timers that were installed before `timers.ts` captured the globals. */
import { usage } from './errors.js';
import { clearInterval, clearTimeout, setImmediate, setInterval, setTimeout } from './timers.js';

/** Throws `USAGE`, because every retry and timeout would hang. */
export function assertRealTimers(): void {
  // Sinon marks its fakes, and Jest and Vitest use them.
  const isMarked = [setTimeout, setInterval, setImmediate].some((it) => 'clock' in it);
  if (!isMarked && reachesEventLoop()) return;
  throw usage(
    'fake timers were installed before Conclave was imported, so it would hang: ' +
      "import 'conclave' first, for example in a setup file, and install them afterwards",
  );
}

/** Accepts spies and other wrappers of the real timers. Only Node.js lists its active timers. */
function reachesEventLoop(): boolean {
  if (process.versions['bun'] ?? process.versions['deno']) return true;
  const before = process.getActiveResourcesInfo().length;
  const [timeout, interval] = [setTimeout(() => {}, 1), setInterval(() => {}, 1)];
  const added = process.getActiveResourcesInfo().length - before;
  clearTimeout(timeout);
  clearInterval(interval);
  return added >= 2;
}
