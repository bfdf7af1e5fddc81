/** Subscription billing stays exact on three machines, through every kind of fault. */
import { fileURLToPath } from 'node:url';
import { t as file, test } from 'tap';
import { enterOwnNetwork } from '../../../own-network.js';
import { NO_OPENSSL } from '../../../runtime/gateway/certificates.js';
import { Machines, NAMES } from '../../../store/bootstrap/machines.js';
import { until } from '../../../until.js';
import { below, checkBilling, startProvider, startServer } from '../billing.js';

const skip = enterOwnNetwork() || NO_OPENSSL;
file.setTimeout(0);

type Name = (typeof NAMES)[number];

const NEXT_VERSION = fileURLToPath(
  new URL('../../../fixtures/billing-system-v2.js', import.meta.url),
);
const ROUNDS = Number(process.env['SEEDS'] ?? 1);

test('billing stays exact through failovers and a rolling deploy', { skip }, async (t) => {
  const machines = new Machines(t);
  const provider = await startProvider(t, '10.0.0.1');
  const servers = new Map<Name, ReturnType<typeof startServer>>();
  const urls = new Map<Name, string>();
  t.teardown(() => {
    for (const { child } of servers.values()) child.kill('SIGKILL');
  });
  const start = async (name: Name, more = {}): Promise<void> => {
    const join = NAMES.map((it) => `${it}.test`);
    const options = { name, join, certs: machines.certsOf(name), dataDir: machines.dataOf(name) };
    const place = { launcher: ['ip', 'netns', 'exec', name], host: `${name}.test` };
    const server = startServer(provider, { ...options, ...more }, place);
    servers.set(name, server);
    urls.set(name, await server.url);
  };
  const signal = (name: Name, it: NodeJS.Signals) => servers.get(name)?.child.kill(it);
  const stop = async (name: Name, it: NodeJS.Signals): Promise<void> => {
    signal(name, it);
    await servers.get(name)?.exited;
  };
  const get = async (name: Name, path: string) => (await fetch(urls.get(name) + path)).json();
  /** The active server as `asked` sees it, once that is not `former`. */
  const active = async (asked: Name, former?: Name): Promise<Name> => {
    let name: Name | undefined;
    await until(async () => {
      name = Object(await get(asked, '/cluster')).active?.server;
      return name !== undefined && name !== former;
    });
    return name as Name;
  };
  const othersOf = (name: Name) => NAMES.filter((it) => it !== name) as [Name, Name];

  await Promise.all(NAMES.map((it) => start(it)));
  await checkBilling(t, {
    provider,
    urlOf: () => urls.get(NAMES[below(NAMES.length)] as Name) as string,
    async disturb(payment) {
      const faults: ((victim: Name, others: [Name, Name]) => Promise<void>)[] = [
        async (victim) => {
          await stop(victim, 'SIGKILL');
          await payment();
          await start(victim);
        },
        async (victim) => {
          await stop(victim, 'SIGUSR2');
          await payment();
          await start(victim);
        },
        async (victim, [other]) => {
          signal(victim, 'SIGSTOP');
          await active(other, victim);
          await payment();
          signal(victim, 'SIGCONT');
        },
        async (victim, others) => {
          machines.cut(...others.flatMap((it) => [`${victim}${it}`, `${it}${victim}`] as const));
          await active(others[0], victim);
          await payment();
          machines.cut();
          await active(victim, victim);
        },
        async () => {
          await Promise.all(NAMES.map((it) => stop(it, 'SIGKILL')));
          await Promise.all(NAMES.map((it) => start(it)));
        },
      ];
      for (const fault of Array.from({ length: ROUNDS }, () => faults).flat()) {
        await payment();
        const victim = await active('a');
        await payment();
        await fault(victim, othersOf(victim));
      }
      for (const name of NAMES) {
        await payment();
        await stop(name, 'SIGTERM');
        await start(name, { module: NEXT_VERSION });
      }
      await payment();
    },
  });
  t.equal(await get('a', '/currency/ann'), 'EUR', 'the deploy has migrated the wallets');
});
