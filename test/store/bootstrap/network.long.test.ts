/** Measures how a cluster recovers from network faults. Needs an idle machine. */
import { setTimeout as pause } from 'node:timers/promises';
import { t as file, test } from 'tap';
import { enterOwnNetwork } from '../../own-network.js';
import { NO_OPENSSL } from '../../runtime/gateway/certificates.js';
import { until } from '../../until.js';
import { Machines } from './machines.js';
import { Writers } from './writers.js';

const skip = enterOwnNetwork() || NO_OPENSSL;
file.setTimeout(0);

const VALUE = 'v'.repeat(4 * 2 ** 20);
const CUTS = [
  { what: 'between a leader and a follower, for a minute', ways: ['ac', 'ca'], ms: 60_000 },
  { what: 'from a leader to a follower only', ways: ['ac'], ms: 6_000 },
  { what: 'from a follower to its leader only', ways: ['ca'], ms: 6_000 },
] as const;

async function msOf(done: Promise<unknown>): Promise<number> {
  const start = performance.now();
  await done;
  return Math.round(performance.now() - start);
}

for (const { what, ways, ms } of CUTS) {
  test(`network: packets vanish ${what}`, { skip }, async (t) => {
    const machines = new Machines(t);
    await machines.startAll();
    const status = String(await machines.ask('b', 'CONCLAVE.STATUS'));
    const [node = ''] = /g1n\d@a/.exec(status) ?? [];
    t.equal(await machines.ask('b', 'CONCLAVE.ADMIN', 'transfer', '1', node), 'OK');
    const writers = new Writers();
    for (const name of ['a', 'b'] as const) void writers.write(await machines.connect(name));
    await writers.progress();
    const offices = await machines.offices('b');
    const a = machines.get('a');
    a.stderr = '';
    machines.cut(...ways);
    const noticed = await msOf(a.until(() => /server c.*cannot be reached/.test(a.stderr)));
    t.ok(noticed < 2000, `noticed after ${noticed} ms`);
    await pause(ms);
    machines.cut();
    const again = await msOf(until(() => machines.reaches('a', 'c')));
    t.ok(again < 5000, `connected ${again} ms after the repair`);
    await writers.progress();
    t.same(await writers.lost((...words) => machines.ask('c', ...words)), []);
    t.same(writers.failures, []);
    t.ok(writers.gapMs < 600, `the longest gap in writes: ${writers.gapMs} ms`);
    t.same(await machines.offices('b'), offices, 'the leader has not changed');
  });
}

test('network: long values, a move and a snapshot at 100 Mbit/s cause no leader change', {
  skip,
}, async (t) => {
  const machines = new Machines(t, { words: ['--groups', '2', '--shards', '4'] });
  await machines.startAll();
  const admin = (...words: string[]) => machines.ask('a', 'CONCLAVE.ADMIN', ...words);
  const status = async () => String(await machines.ask('a', 'CONCLAVE.STATUS'));
  const keys = Array.from({ length: 8 }, (_, at) => `key-${at}`);
  const write = () => Promise.all(keys.map((key) => machines.ask('a', 'SET', key, VALUE)));
  await machines.get('c').end('SIGTERM');
  // Spread as they are to be, or one would be handed over on purpose.
  for (const [gid, name] of Object.entries({ 1: 'a', 2: 'b' })) {
    const [node = ''] = new RegExp(`g${gid}n\\d@${name}`).exec(await status()) ?? [];
    t.equal(await admin('transfer', gid, node), 'OK');
  }
  await write();
  t.equal(await admin('snapshot', '1'), 'OK');
  const offices = await machines.offices('a');
  machines.limit(100);
  const [written, moved] = await Promise.all([
    write(),
    admin('move', '0,1,2,3', '2'),
    machines.start('c').ready(),
  ]);
  t.same(new Set([...written, moved]), new Set(['OK']));
  await until(async () => {
    const groups: { replicas: { commitIndex: number }[] }[] = JSON.parse(await status()).groups;
    return groups.every((it) => new Set(it.replicas.map((one) => one.commitIndex)).size === 1);
  });
  t.same(await machines.offices('a'), offices);
  for (const key of keys) t.equal(await machines.ask('c', 'STRLEN', key), VALUE.length);
});
