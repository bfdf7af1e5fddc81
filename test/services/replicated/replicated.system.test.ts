import { join } from 'node:path';
import { t as file, test } from 'tap';
import { encode } from '../../../actors/codec/positional.js';
import { type Prng, stream } from '../../../src/runtime/random/prng.js';
import { startReplicated } from '../../../src/services/kv/index.js';
import { recover } from '../../../src/services/recovery/recover.js';
import { PlainMachine, resultOf } from '../../../src/services/replicated/plain-machine.js';
import { until } from '../../until.js';

file.setTimeout(0);

const BANK = new URL('../../fixtures/bank.js', import.meta.url);
const ACCOUNTS = ['a', 'b', 'c', 'd'];
const RICHES = 1000;

function transferBy(random: Prng) {
  const [from = '', to = ''] = random.shuffle(ACCOUNTS);
  return { from, to, amount: random.below(400) };
}

test('replicated: a bank that loses no money, whatever happens to its replicas', async (t) => {
  const dataDir = t.testdir();
  const options = { stateMachine: BANK, replicas: 3, maxRaftState: 4096, dataDir };
  const bank = await startReplicated({ ...options, network: { seed: 1 } });
  t.teardown(() => bank.close());
  for (const open of ACCOUNTS) await bank.submit({ open, amount: RICHES });
  const total = RICHES * ACCOUNTS.length;
  let isOver = false;
  let moved = 0;
  const refused: unknown[] = [];
  const teller = async (seed: number): Promise<void> => {
    const random = stream(seed, 'teller');
    while (!isOver) {
      try {
        await bank.submit(transferBy(random));
        moved++;
      } catch (error) {
        refused.push(error);
      }
    }
  };
  const tellers = [1, 2, 3, 4].map(teller);
  for (let kill = 1; kill <= 3; kill++) {
    const leader = await bank.leader();
    await bank.kill(leader);
    t.equal(await bank.read('total'), total, 'while a replica is dead');
    await bank.restart(leader);
  }
  bank.network.partition([
    ['n1', 'client-1'],
    ['n2', 'n3'],
  ]);
  await new Promise((resolve) => setTimeout(resolve, 300));
  bank.network.heal();
  await until(() => moved > 50);
  isOver = true;
  await Promise.all(tellers);
  for (const error of refused) t.match(error, { code: 'APP', message: /has \d+, not \d+/ });
  t.equal(await bank.read('total'), total);
  t.equal(await bank.read('transfers'), moved, 'each transfer took effect once');
  await bank.close();

  const again = await startReplicated(options);
  t.teardown(() => again.close());
  t.equal(await again.read('total'), total, 'from the disks');
  t.equal(await again.read('transfers'), moved);
  await t.rejects(again.read('x'), { code: 'APP', message: /no account 'x'/ });
});

test('replicated: apply() gets the same times and ids after a failover and a replay', async (t) => {
  const folder = t.testdir({
    'orders.mjs': `import { randomUUID } from 'node:crypto';
      const { now } = Date;
      let orders = [];
      export default {
        apply: () => orders[orders.push([randomUUID(), now(), Math.random()]) - 1],
        read: () => orders,
        snapshot: () => orders,
        restore: (state) => (orders = state),
      };`,
  });
  const stateMachine = join(folder, 'orders.mjs');
  const options = { stateMachine, dataDir: join(folder, 'data'), maxRaftState: -1 };
  await using shop = await startReplicated(options);
  const orders = await Promise.all(ACCOUNTS.map((it) => shop.submit<unknown[]>(it)));
  t.equal(new Set(orders.map(([id]) => id)).size, orders.length);
  await shop.kill(shop.leader());
  t.same(new Set(await shop.read<unknown[]>()), new Set(orders));
  await shop.close();
  await recover({ dataDir: options.dataDir, stateMachine, confirm: () => true });
  await using recovered = await startReplicated({ ...options, replicas: 1 });
  t.same(new Set(await recovered.read<unknown[]>()), new Set(orders));
});

test('replicated: a module that is not a state machine is reported', async (t) => {
  const wrong = (text: string) => new URL(`data:text/javascript,${encodeURIComponent(text)}`);
  const start = (text: string) =>
    startReplicated({ stateMachine: wrong(text), replicas: 1, memory: true });
  await t.rejects(start('export const x = 1'), { code: 'APP', message: /does not export a state/ });
  await t.rejects(start('throw new Error("no")'), { code: 'APP', message: /cannot be loaded: no/ });
  const half = 'export default () => ({ apply() {} })';
  await t.rejects(start(half), { code: 'APP', message: /has no method 'snapshot'/ });
  const late = 'export default () => ({ async apply() {}, snapshot() {}, restore() {} })';
  await t.rejects(start(late), { code: 'APP', message: /'apply' of .* is async/ });
});

test('replicated: an operation that returns a promise is refused (I8)', async (t) => {
  const machine = {
    apply: () => Promise.reject(new Error()),
    snapshot: () => 0,
    restore: () => {},
  };
  const result = new PlainMachine(machine).apply(encode(1), { index: 1, timeMicros: 0 });
  t.throws(() => resultOf(result), { code: 'APP', message: /returned a promise/ });
});

test('replicated: an operation that no replica can answer has an unknown outcome', async (t) => {
  const bank = await startReplicated({ stateMachine: BANK, replicas: 3, memory: true });
  t.teardown(() => bank.close());
  await bank.submit({ open: 'a', amount: 1 });
  const leader = await bank.leader();
  for (const node of bank.nodes) if (node !== leader) await bank.kill(node);
  const late = bank.submit({ open: 'b', amount: 1 }, { timeoutMs: 300 });
  await t.rejects(late, { code: 'TIMEOUT', message: /it may have taken effect, or may still/ });
  await t.rejects(bank.read('a', { timeoutMs: 300 }), { code: 'TIMEOUT', message: /no answer/ });
  const waiting = bank.submit({ open: 'c', amount: 1 });
  const closed = t.rejects(waiting, { code: 'CLOSED' });
  await bank.close();
  await closed;
});
