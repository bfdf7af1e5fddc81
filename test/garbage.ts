/** Helpers for testing that objects can be garbage-collected. */
import { setImmediate } from 'node:timers/promises';
import { setFlagsFromString } from 'node:v8';
import { runInNewContext } from 'node:vm';

/** Makes garbage go, as a full collection does. */
export async function collect(): Promise<void> {
  setFlagsFromString('--expose-gc');
  // The target of a new weak reference stays alive until the current job ends.
  await setImmediate();
  (runInNewContext('gc') as () => void)();
}
