import { test } from 'tap';
import { startReplicated } from '../../../src/services/replicated/start-replicated.js';

const BANK = new URL('../../fixtures/slow-bank.js', import.meta.url);

test('replicated: it elects a leader and answers on disks whose sync takes 300 ms', async (t) => {
  const bank = await startReplicated({ stateMachine: BANK, replicas: 3, dataDir: t.testdir() });
  t.teardown(() => bank.close());
  for (const open of ['a', 'b', 'c', 'd']) await bank.submit({ open, amount: 10 });
  t.equal(await bank.read('total'), 40);
  await bank.kill(await bank.leader());
  await bank.submit({ open: 'e', amount: 10 });
  t.equal(await bank.read('total'), 50, 'and with the next leader');
});
