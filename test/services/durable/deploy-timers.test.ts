/** A deploy keeps the link between a failed step and its timer. */
import { test } from 'tap';
import { assign, createMachine } from 'xstate';
import { TestCluster } from './test-cluster.js';

function auction(after: object) {
  return createMachine({ initial: 'open', states: { open: { after } as object, closed: {} } });
}

test('skip() drops a failed timer whose delay a deploy has changed', async (t) => {
  const cluster = new TestCluster();
  const actions = assign(() => JSON.parse('invalid'));
  const old = cluster.start(auction({ 10: { target: 'closed', actions } }), { maxAttempts: 1 });
  await old.create('1');
  await cluster.advance(1_000);
  await old.close();
  const ref = cluster.start(auction({ 20: 'closed' }), { migrate: { m: (it) => it } }).get('1');
  await ref.skip();
  await cluster.advance(1_000);
  t.equal((await ref.getSnapshot()).value, 'open');
});
