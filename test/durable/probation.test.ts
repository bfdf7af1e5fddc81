/** The probation of a suspect does not delay an ordinary takeover. */
import { test } from 'tap';
import { createMachine, fromCallback } from 'xstate';
import { TestCluster } from './test-cluster.js';

test('a first restart does not wait for the last probation of another instance', async (t) => {
  const cluster = new TestCluster();
  const starts: unknown[] = [];
  const src = fromCallback(({ input }) => void starts.push(input));
  const machine = createMachine({ invoke: { src, input: ({ self }) => self.id } });
  const start = () => cluster.start(machine, { maxAttempts: 3 });
  let process = start();
  await process.create('suspect');
  for (const count of [2, 3]) {
    process.kill();
    process = start();
    for (let i = 0; i < 200 && starts.length < count; i++) await cluster.advance(100);
  }
  const other = start();
  await other.create('healthy');
  await other.close();
  await cluster.advance(2_000);
  t.same(starts, ['suspect', 'suspect', 'suspect', 'healthy', 'healthy']);
});
