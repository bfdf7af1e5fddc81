/** The facts that a store's lifecycle records for its readiness. */

import { test } from 'tap';
import { createActor } from 'xstate';
import { type StoreEvent, storeMachine } from '../../../machines/store/lifecycle.js';

test('store lifecycle: the latest conflict and a finished start are recorded', async (t) => {
  const store = createActor(storeMachine).start();
  const steps: [StoreEvent, hasServed: boolean, conflict?: string][] = [
    [{ type: 'opened' }, false],
    [{ type: 'conflictFound', reason: 'first' }, false, 'first'],
    [{ type: 'replicasBooted' }, false, 'first'],
    [{ type: 'conflictFound', reason: 'second' }, false, 'second'],
    [{ type: 'caughtUp' }, true, 'second'],
    [{ type: 'conflictEnded' }, true],
    [{ type: 'stopRequested' }, true],
    [{ type: 'threadsStopped' }, true],
  ];
  for (const [event, hasServed, conflict] of steps) {
    store.send(event);
    t.strictSame(store.getSnapshot().context, { hasServed, conflict }, event.type);
  }
  t.strictSame(store.getSnapshot().value, { phase: 'stopped', identity: 'noConflict' });
});
