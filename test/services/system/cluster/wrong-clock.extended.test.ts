/** Timers, idempotency keys and expiry follow the majority's time, on real processes. */
import { t as file, test } from 'tap';
import { until } from '../../../until.js';
import { clusterOf, type Server } from './processes.js';

file.setTimeout(0);

const HOUR_MS = 3_600_000;
const BANK = `const wallet = createMachine({
  context: { cents: 0 },
  initial: 'open',
  states: { open: { after: { ${HOUR_MS}: 'expired' } }, expired: {} },
  on: { topUp: { actions: assign({ cents: ({ context }) => context.cents + 100 }) } },
});
const receipt = createMachine({ initial: 'new', states: { new: { on: { file: 'filed' } }, filed: { type: 'final' } } });
export default defineSystem({ actors: {}, families: {
  wallet: { machine: wallet, persist: true },
  receipt: { machine: receipt, persist: true, expireAfterMs: ${HOUR_MS} },
} });`;

/** Repeats the same calls each time, and returns their effects. */
const pay = (server: Server, key: string) =>
  server.run(async ({ system, FOREVER }, key) => {
    const wallet = system.families.wallet.get(key);
    await wallet.send({ type: 'topUp' }, { ...FOREVER, idempotencyKey: 'payment' });
    const { value, context } = await wallet.getSnapshot(FOREVER);
    const [timer] = await wallet.timers(FOREVER);
    return { value, cents: context.cents, hoursLeft: Math.round(timer?.remainingMs / 3_600_000) };
  }, key);

const receiptsOf = (server: Server) =>
  server.run(async ({ system, FOREVER }) => (await system.families.receipt.count(FOREVER)).total);

test("a server with a wrong clock takes over, and keeps the majority's time", async (t) => {
  const cluster = await clusterOf(t, { bank: BANK, other: `${BANK} // another version` });
  const [first] = await cluster.startAll('bank');
  const [active, standby, other] = await cluster.roles(first as Server);
  const paidOnce = { value: 'open', cents: 100, hoursLeft: 1 };
  t.same(await pay(active, 'first'), paidOnce);
  await active.run(({ system, FOREVER }) => {
    return system.families.receipt.get('first').send({ type: 'file' }, FOREVER);
  });
  // This server only votes from now on, because its version has no majority.
  await other.close();
  const voter = await cluster.start(other.name, 'other').started();
  await standby.close();
  await active.kill();

  // Only two servers run, so these incarnations never find a majority of clocks that agree.
  const behind = await cluster
    .start(standby.name, 'bank', { clockErrorMs: -2 * HOUR_MS })
    .started();
  t.same(await pay(voter, 'second'), paidOnce);
  await behind.close();
  const ahead = await cluster.start(standby.name, 'bank', { clockErrorMs: 2 * HOUR_MS }).started();
  t.same(await pay(voter, 'first'), paidOnce, 'stored by a correct clock');
  t.same(await pay(voter, 'second'), paidOnce, 'stored by a clock that was behind');
  t.equal(await receiptsOf(voter), 1);

  await Promise.all([ahead.kill(), voter.kill()]);
  const [later] = (await cluster.startAll('bank', { clockErrorMs: 2 * HOUR_MS })) as [Server];
  t.has(await pay(later, 'first'), { value: 'expired', cents: 200 }, 'all clocks show later');
  await until(async () => (await receiptsOf(later)) === 0);
});
