/** Waits for the real event loop, even if the test has installed fake timers before this import. */
import { MessageChannel } from 'node:worker_threads';
import { setImmediate } from '../../runtime/support/timers.js';

const { nextTick } = process;

/** Resolves in the next turn of the event loop. */
export function afterTurn(): Promise<void> {
  return new Promise((resolve) => {
    if (!isFake(setImmediate)) setImmediate(resolve);
    // The fakes of `node:test` have no mark, but no test runner fakes a message port.
    const { port1, port2 } = new MessageChannel();
    port1.once('message', resolve);
    port2.postMessage(undefined);
    port2.close();
  });
}

/** Resolves when no promise callback is left to run, which is still in the same turn. */
export async function afterMicrotasks(): Promise<void> {
  if (isFake(nextTick)) return afterTurn();
  // A tick that a microtask has scheduled waits for all other microtasks.
  await undefined;
  return new Promise((resolve) => nextTick(resolve));
}

/** Sinon marks its fakes, and Jest and Vitest use them. */
function isFake(timer: object): boolean {
  return 'clock' in timer;
}
