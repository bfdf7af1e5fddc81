import { test } from 'tap';
import { startStore } from '../../../src/services/kv/index.js';
import { Lifecycle } from '../../../src/store/replicas/lifecycle.js';

test('lifecycle: a conflict is reported in every state until the threads stop', async (t) => {
  const lifecycle = new Lifecycle();
  let reported: unknown[] = [];
  lifecycle.onConflictChange(() => reported.push(lifecycle.conflict));
  for (const type of ['opened', 'replicasBooted', 'caughtUp', 'stopRequested'] as const) {
    lifecycle.send({ type });
    const { state } = lifecycle;
    reported = [];
    for (const reason of ['first', 'second', undefined]) lifecycle.setConflict(reason);
    t.same([reported, lifecycle.state], [['first', 'second', undefined], state], state);
  }
});

test('lifecycle: a store starts with a null signal', async (t) => {
  const store = await startStore({ replicas: 1, signal: null as never, memory: true });
  await t.resolves(store.close());
});
