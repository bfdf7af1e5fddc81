import { test } from 'tap';
import { ask } from '../../../bench/peers/resp-ask.js';
import { startServer } from '../../../src/services/redis/server/serve-redis.js';

const HOUR_MS = 3_600_000;

test('serve: a signal aborts startup and stops everything that has started', async (t) => {
  const ending = new AbortController();
  const reason = new Error('enough');
  let alive = 0;
  const server = startServer({
    port: 0,
    groups: 2,
    memory: true,
    // No node starts an election, so startup never completes.
    electionMs: [HOUR_MS, 2 * HOUR_MS],
    signal: ending.signal,
    onEvent: ({ type }) => {
      if (type === 'spawned') alive++;
      if (type === 'exited') alive--;
      if (alive === 9) ending.abort(reason);
    },
  });
  await t.rejects(server, reason);
  t.equal(alive, 0);
});

test('serve: after a clean stop no replica has much log to replay', async (t) => {
  const options = { port: 0, dataDir: t.testdir({}) };
  const value = 'x'.repeat(100_000);
  const keys = Array.from({ length: 20 }, (_, at) => `key${at}`);
  const first = await startServer(options);
  t.teardown(() => first.close());
  for (const key of keys) await ask(first.port, ['SET', key, value]);
  const nodes = first.groups[0]?.nodes ?? [];
  const before = await Promise.all(nodes.map((node) => first.store.status(node)));
  t.same(
    before.map(({ snapshotIndex }) => snapshotIndex),
    [0, 0, 0],
    'none was due',
  );
  // A follower learns of the last commits from the next heartbeat.
  const committed = Math.min(...before.map(({ commitIndex }) => commitIndex));
  await first.close();
  const second = await startServer(options);
  t.teardown(() => second.close());
  for (const node of nodes) {
    t.ok((await second.store.status(node)).snapshotIndex >= committed, node);
  }
  for (const key of keys) t.equal(await ask(second.port, ['STRLEN', key]), ':100000\r\n');
});
