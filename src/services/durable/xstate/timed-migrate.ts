/** `migrate` runs during any call or query that loads an instance, so it must not block forever. */
import { type Context, createContext, Script } from 'node:vm';
import { getOrAdd } from '../../../../actors/get-or-add.js';
import { codeOf } from '../../../runtime/support/errors.js';
import { performance } from '../../../runtime/support/timers.js';
import type { Definition, Migrate, StoredState } from '../definition.js';

/** After a timeout, an instance is refused for this many timeouts without another attempt. */
const BACKOFF_FACTOR = 24;

/** Only a script's timeout can terminate synchronous code. */
const CALL = new Script('run()');
let context: Context | undefined;
/** For each function, the end of the backoff by the id of the instance. */
const backoffs = new WeakMap<Migrate, Map<string, number>>();

export function timedMigrate(definition: Definition, stored: StoredState): ReturnType<Migrate> {
  const { migrate, migrateTimeoutMs: timeout } = definition;
  if (migrate === undefined) return undefined;
  if (performance.now() >= (backoffs.get(migrate)?.get(stored.id) ?? 0)) {
    context ??= createContext();
    context['run'] = () => migrate(stored);
    try {
      return CALL.runInContext(context, { timeout, displayErrors: false });
    } catch (error) {
      if (codeOf(error) !== 'ERR_SCRIPT_EXECUTION_TIMEOUT') throw error;
      const nowMs = performance.now();
      const ends = getOrAdd(backoffs, migrate, () => new Map<string, number>());
      for (const [id, endMs] of ends) if (endMs <= nowMs) ends.delete(id);
      ends.set(stored.id, nowMs + BACKOFF_FACTOR * timeout);
    }
  }
  throw new Error(`'migrate' did not return within ${timeout} ms; fix it, or raise leaseMs`);
}
