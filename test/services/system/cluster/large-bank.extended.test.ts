/**
 * A bank whose accounts are mostly idle stays exact through kills, deploys and the replacement of a
 * server. `ACCOUNTS=1000000` sets its size. The default exceeds what the partitions keep loaded.
 */
import { t as file, test } from 'tap';
import { freePorts } from '../../../store/bootstrap/fleet.js';
import { until } from '../../../until.js';
import { clusterOf, type Server } from './processes.js';
import { holdersOn } from './transfers.js';

file.setTimeout(0);

const ACCOUNTS = Number(process.env['ACCOUNTS'] ?? 20_000);

/** Each version stores ten times the units of the one before, and migrates only from that one. */
const bank = (version: number) => `const UNIT = ${10 ** version};
const add = (sign) =>
  assign({ units: ({ context, event }) => context.units + sign * UNIT * event.amount });
const credit = sendTo(
  ({ event }) => member('account', event.to),
  ({ event }) => ({ type: 'credit', amount: event.amount }),
);
const machine = createMachine({
  version: '${version}',
  context: { units: 100 * UNIT, note: 'x'.repeat(180) },
  initial: 'open',
  states: { open: { after: { ${30 * 86_400_000}: 'dormant' } }, dormant: {} },
  on: { pay: { actions: [add(-1), credit] }, credit: { actions: add(1) } },
});
const migrate = ({ value, context }) => ({ value, context: { ...context, units: 10 * context.units } });
export default defineSystem({ families: { account: { machine, persist: true, migrate } } });`;

/** Pays between random accounts. `notes.changes` sums the acknowledged payments of each account. */
function startPaying(server: Server): Promise<void> {
  return server.run(({ system, notes, FOREVER }, accounts) => {
    Object.assign(notes, { changes: new Map(), paid: 0, isPaying: true });
    const pick = () => Math.floor(Math.random() * accounts);
    const pay = async () => {
      for (; notes.isPaying; notes.paid++) {
        const [from, to] = [pick(), pick()];
        const options = { ...FOREVER, idempotencyKey: crypto.randomUUID() };
        const event = { type: 'pay', to: `${to}`, amount: 1 };
        await system.families.account.get(`${from}`).send(event, options);
        notes.changes.set(from, (notes.changes.get(from) ?? 0) - 1);
        notes.changes.set(to, (notes.changes.get(to) ?? 0) + 1);
      }
    };
    notes.paying = Promise.all(Array.from({ length: 16 }, pay));
  }, ACCOUNTS);
}

async function paysMore(server: Server): Promise<void> {
  const paid = () => server.run(({ notes }) => notes.paid);
  const before = await paid();
  await until(async () => (await paid()) > before + 200);
}

async function stopPaying(server: Server, balances: number[]): Promise<void> {
  const changes: [number, number][] = await server.run(async ({ notes }) => {
    notes.isPaying = false;
    await notes.paying;
    return [...notes.changes];
  });
  for (const [account, change] of changes) (balances[account] as number) += change;
}

/** Returns the context of each account, after one event for it if `event` is given. */
function visitAll(server: Server, event?: object): Promise<number[]> {
  return server.run(
    async ({ system, FOREVER }, { accounts, event }) => {
      const units: number[] = [];
      let next = 0;
      const visit = async () => {
        for (let key = next++; key < accounts; key = next++) {
          const account = system.families.account.get(`${key}`);
          if (event) await account.send(event, FOREVER);
          else units[key] = (await account.getSnapshot(FOREVER))?.context.units;
        }
      };
      await Promise.all(Array.from({ length: 256 }, visit));
      return units;
    },
    { accounts: ACCOUNTS, event },
  );
}

test(`a bank of ${ACCOUNTS} accounts stays exact`, async (t) => {
  const cluster = await clusterOf(t, { v1: bank(1), v2: bank(2), v3: bank(3) });
  const ports = await freePorts(4);
  const join = ports.slice(0, 3).map((port) => `127.0.0.1:${port}`);
  const start = (name: string, module: string): Promise<Server> => {
    const peerPort = ports['abcd'.indexOf(name)];
    const options = { join, peerPort, advertise: `127.0.0.1:${peerPort}` };
    return cluster.start(name, module, options).started();
  };
  const [first] = await Promise.all([...'abc'].map((name) => start(name, 'v1')));
  const balances = Array.from({ length: ACCOUNTS }, () => 100);
  await visitAll(first as Server, { type: 'open' });

  /** Runs the fault while a standby pays. The fault gets the active server, and the third one. */
  const whilePaying = async (fault: (active: Server, other: Server) => Promise<unknown>) => {
    const asked = [...cluster.servers.values()].find((it) => it.isAlive) as Server;
    const [active, payer, other] = await cluster.roles(asked);
    await startPaying(payer);
    await paysMore(payer);
    await fault(active, other);
    await paysMore(payer);
    await stopPaying(payer, balances);
    return payer;
  };
  const restart = async (server: Server, module: string, stop: 'kill' | 'close') => {
    await server[stop]();
    return start(server.name, module);
  };

  await whilePaying((active) => restart(active, 'v1', 'kill'));
  // The second deploy follows at once, and a kill interrupts its conversion.
  for (const module of ['v2', 'v3']) {
    const payer = await whilePaying(async (active, other) => {
      await restart(other, module, 'close');
      const [successor] = await cluster.roles(await restart(active, module, 'close'));
      if (module === 'v3') await restart(successor, module, 'kill');
    });
    await restart(payer, module, 'close');
  }
  const payer = await whilePaying(async (active, other) => {
    await active.kill();
    await start('d', 'v3');
    await other.run(({ system }, lost) => system.admin().replace(lost, 'd'), active.name);
    await until(async () => (await holdersOn(other))?.includes('d') === true);
  });

  const counts = await payer.run(({ system, FOREVER }) => system.families.account.count(FOREVER));
  t.same(counts, { total: ACCOUNTS, failed: 0, states: { open: ACCOUNTS, dormant: 0 } });
  await until(() => payer.run(({ system }) => system.health().families.account.outgoing === 0));
  const units = await visitAll(cluster.servers.get('d') as Server);
  const wrong = balances.flatMap((it, key) =>
    units[key] === 1000 * it ? [] : [[key, units[key]]],
  );
  t.same(wrong.slice(0, 10), []);
});
