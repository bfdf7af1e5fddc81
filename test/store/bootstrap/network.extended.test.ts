/**
 * A three-machine cluster under a sequence of packet-loss faults. Timing and leader stability need
 * an idle machine, so `network.long.test.ts` checks them.
 */
import { t as file, test } from 'tap';
import { enterOwnNetwork } from '../../own-network.js';
import { NO_OPENSSL } from '../../runtime/gateway/certificates.js';
import { until } from '../../until.js';
import { Machines, NAMES } from './machines.js';
import { Writers } from './writers.js';

const skip = enterOwnNetwork() || NO_OPENSSL;
file.setTimeout(0);

test('network: three machines', { skip }, async (t) => {
  const machines = new Machines(t);

  await t.test(
    'partitioned servers name the peers they wait for, then bootstrap one cluster',
    async (t) => {
      machines.cut('ac', 'ca', 'bc', 'cb');
      const started = machines.startAll();
      const [a, c] = [machines.get('a'), machines.get('c')];
      await a.until(() => /waiting for .*c\.test:6370: it does not answer/.test(a.stderr));
      await c.until(() => /waiting for .*a\.test.*b\.test/.test(c.stderr));
      t.same(
        NAMES.map((name) => machines.get(name).port),
        [0, 0, 0],
        'not even the majority serves',
      );
      machines.cut();
      await started;
      await machines.ask('a', 'SET', 'key', 'value');
      t.equal(await machines.ask('c', 'GET', 'key'), 'value');
    },
  );

  for (const ways of [['ac', 'ca'], ['ac']] as const) {
    await t.test(`writes go on while packets vanish: ${ways.join(', ')}`, async (t) => {
      const writers = new Writers();
      const wire = await machines.connect('b');
      void writers.write(wire);
      machines.cut(...ways);
      await until(async () => !(await machines.reaches('a', 'c')));
      await until(async () => !(await machines.reaches('c', 'a')));
      await writers.progress();
      machines.cut();
      await until(() => machines.reaches('c', 'a'));
      wire.close();
      t.same(await writers.lost((...words) => machines.ask('c', ...words)), []);
    });
  }

  await t.test('every host name resolves to a new address while the servers run', async (t) => {
    machines.renumber(77);
    // A server disconnects its clients while it is cut off from the others.
    const set = (name: (typeof NAMES)[number]) =>
      machines.ask(name, 'SET', name, 'moved').catch(() => {});
    for (const name of NAMES) await until(async () => (await set(name)) === 'OK');
    t.equal(await machines.ask('b', 'GET', 'key'), 'value');
  });
});
