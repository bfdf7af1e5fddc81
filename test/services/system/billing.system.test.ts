/** Subscription billing stays exact while its server is stopped and killed under load. */
import { join } from 'node:path';
import { scaledTest, seedCount } from '../../repeats.js';
import { checkBilling, startProvider, startServer } from './billing.js';

const STOPS = seedCount({ system: 4, extended: 20 });

scaledTest(
  'billing: no invoice is charged twice or stays open, and wallets are exact',
  async (t) => {
    const provider = await startProvider(t, '127.0.0.1');
    const options = { dataDir: join(t.testdir(), 'data') };
    let server = Promise.resolve(startServer(provider, options));
    t.teardown(async () => void (await server).child.kill('SIGKILL'));
    await checkBilling(t, {
      provider,
      urlOf: async () => (await server).url,
      async disturb(payment) {
        for (let stop = 0; stop < STOPS; stop++) {
          const { child, exited, url } = await server;
          await url;
          await payment();
          child.kill(stop % 3 === 2 ? 'SIGTERM' : 'SIGKILL');
          server = exited.then(() => startServer(provider, options));
        }
      },
    });
  },
);
