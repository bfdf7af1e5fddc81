/** The logs, metrics and readiness of the library's stores. */
import { readFileSync, writeFileSync } from 'node:fs';
import { connect } from 'node:net';
import { join } from 'node:path';
import { PassThrough, Writable } from 'node:stream';
import { t as file, type Test } from 'tap';
import { assign, createMachine } from 'xstate';
import {
  type LogRecord,
  restore,
  startDurable,
  startReplicated,
  startServer,
  startStore,
  startTelemetry,
} from '../../../src/entry/lazy.js';
import {
  makeAuthority,
  makeServerCertificate,
} from '../../../src/runtime/gateway/make-certificates.js';
import { Lifecycle } from '../../../src/store/replicas/lifecycle.js';
import { type CheckedReplicas, ReplicaHealth } from '../../../src/store/replicas/replica-health.js';
import { repeatTest, test } from '../../repeats.js';
import { WireClient } from '../../services/redis/wire-client.js';
import { until } from '../../until.js';
import { ask } from '../bootstrap/fleet.js';
import { sumIn, valuesIn } from './scrape.js';

file.setTimeout(0);

async function observed(t: Test) {
  const records: LogRecord[] = [];
  const onLog = (record: LogRecord) => records.push(record);
  const telemetry = await startTelemetry({ logLevel: 'debug', onLog });
  t.teardown(() => telemetry.close());
  const all = (event: string) => records.filter((it) => it.event === event);
  const logged = async (event: string, isIt = (_: LogRecord): boolean => true) => {
    await until(async () => all(event).some(isIt));
    return all(event).find(isIt);
  };
  const ready = () => until(async () => (await telemetry.whyNotReady()) === undefined);
  const everything = async () => JSON.stringify(records) + (await telemetry.metrics());
  return { telemetry, all, logged, ready, everything };
}

test('startStore: a failover is logged and counted, and counters survive a restart', async (t) => {
  const { telemetry, all, logged, ready } = await observed(t);
  t.match(await telemetry.whyNotReady(), /starting/);
  t.same(valuesIn(await telemetry.metrics(), 'serving'), [0]);
  const lines: unknown[] = [];
  const store = await startStore({
    telemetry,
    dataDir: t.testdir(),
    onEvent: (event) => event.type === 'log' && lines.push(event),
  });
  t.teardown(() => store.close());
  await t.rejects(startStore({ telemetry, memory: true }), {
    code: 'USAGE',
    message: /for each store/,
  });
  await t.rejects(startStore({ telemetry: {} as never, memory: true }), { code: 'USAGE' });
  const clerk = store.clerk();
  for (let n = 0; n < 20; n++) await clerk.put(`k${n}`, 'v');
  await ready();
  const old = await store.leader();
  const before = await telemetry.metrics();
  t.equal(sumIn(before, 'commands_total', '"write"'), 20);
  t.ok(sumIn(before, 'commit_duration_seconds_count') >= 20);
  t.ok(sumIn(before, 'fsync_duration_seconds_sum', old) > 0);

  await store.kill(old);
  const term = sumIn(before, 'replica_term', old);
  const elected = await logged('leader_elected', (it) => Number(it['term']) > term);
  t.match(elected, { level: 'info', source: 'group 1', leader: /^n\d$/, durationMs: Number });
  t.same(valuesIn(await telemetry.metrics(), 'replica_up', old), [0]);
  t.same(valuesIn(await telemetry.metrics(), 'replica_lag_entries', old), [], 'it has no lag');
  const requests = sumIn(await telemetry.metrics(), 'commands_total');
  const { sizeBytes } = await store.backup(new PassThrough().resume());
  t.match(all('backup_finished'), [{ level: 'info', bytes: sizeBytes }]);
  t.equal(sumIn(await telemetry.metrics(), 'commands_total'), requests, 'a backup is no command');
  const broken = new Writable({ write: (_chunk, _encoding, done) => done(new Error('full')) });
  await t.rejects(store.backup(broken.on('error', () => {})));
  await logged('backup_failed');
  await store.restart(old);
  await ready();
  const after = await telemetry.metrics();
  for (const name of ['fsync_duration_seconds_count', 'commit_duration_seconds_count']) {
    t.ok(sumIn(after, name, old) >= sumIn(before, name, old), name);
  }
  t.ok(sumIn(after, 'leader_changes_total') > sumIn(before, 'leader_changes_total'));
  t.ok(sumIn(after, 'election_duration_seconds_count') >= 2);
  const terms = all('leader_elected').map((it) => it['term']);
  t.same(terms, [...new Set(terms)], 'three replicas log each election once');

  await store.close();
  t.same(
    ['starting', 'started', 'stopping', 'stopped'].map((it) => all(it).length),
    [1, 1, 1, 1],
  );
  t.same(lines, [], 'onEvent gets no routine events');
});

repeatTest(
  'startServer: a stalled replica makes it unready, and does not block a scrape',
  async (t) => {
    const { telemetry, logged, ready } = await observed(t);
    const server = await startServer({ telemetry, port: 0, dataDir: t.testdir() });
    t.teardown(() => server.close());
    const leader = await server.leader();
    const [slow = '', other = ''] = server.groups[0]?.nodes.filter((it) => it !== leader) ?? [];
    server.system.pause(slow);
    for (let n = 0; n < 30; n++) await ask(server.port, 'SET', `k${n}`, 'v');
    const behind = new RegExp(`replica ${slow} of group 1 is \\d\\d+ entries behind`);
    await until(async () => behind.test((await server.whyNotReady()) ?? ''));
    await until(async () => sumIn(await telemetry.metrics(), 'replica_lag_entries', slow) >= 30);
    await until(async () => sumIn(await telemetry.metrics(), 'replica_up', slow) === 0);
    server.system.pause(other);
    await until(async () => sumIn(await telemetry.metrics(), 'has_leader', 'group="1"') === 0);
    t.equal(await telemetry.whyNotReady(), 'no leader of group 1 is reachable');
    await logged('leader_stepped_down', ({ source }) => source === leader);
    for (const node of [slow, other]) server.system.resume(node);

    let isWriting = true;
    const writing = (async () => {
      while (isWriting) await ask(server.port, 'INCR', 'count');
    })();
    await t.resolves(ready(), 'it is ready although writes never stop');
    isWriting = false;
    await writing;

    const sets = sumIn(await telemetry.metrics(), 'commands_total', '"set"');
    await ask(server.port, 'CONFIG', 'RESETSTAT');
    await server.system.restart('redis-port');
    t.ok(sets >= 30);
    t.equal(sumIn(await telemetry.metrics(), 'commands_total', '"set"'), sets);
  },
);

repeatTest('startStore: shard moves, membership changes and snapshots are logged', async (t) => {
  const { telemetry, all, logged, ready } = await observed(t);
  const options = {
    telemetry,
    groups: 1,
    shards: 4,
    dataDir: join(t.testdir(), 'data'),
    maxRaftState: 10_000,
  };
  const store = await startStore(options);
  t.teardown(() => store.close());
  const clerk = store.clerk();
  for (let n = 0; n < 100; n++) await clerk.put(`k${n}`, 'v'.repeat(4_000));
  t.match(await logged('snapshot_written'), { bytes: Number, index: Number, durationMs: Number });
  await store.admin().addReplica(1);
  t.match(await logged('snapshot_installed', ({ source }) => source === 'g1n4'), { group: 1 });
  await logged('membership_changed', ({ message }) => /now g1n1, g1n2, g1n3, g1n4$/.test(message));
  await store.admin().removeReplica(1, 'g1n4');
  await until(async () => !(await telemetry.metrics()).includes('g1n4'));
  store.network.disconnect('g2n1');
  store.network.disconnect('g2n2');
  const joined = store.admin().join(2);
  await logged('thread_started', ({ source }) => source === 'g2n3');
  await t.resolves(ready(), 'a group without shards and without a leader does not matter');
  store.network.connect('g2n1');
  store.network.connect('g2n2');
  await joined;
  await logged('group_changed', ({ group, state }) => group === 2 && state === 'serving');
  await until(async () => all('shard_moved').length >= 2);
  const moved = { source: 'group 2', from: 1, shard: Number, durationMs: Number };
  t.match(all('shard_moved'), [moved, moved]);
  t.same([all('shard_move_started').length, all('shard_moved').length], [2, 2]);

  await store.admin().leave(2);
  await until(async () => !(await telemetry.metrics()).includes('group="2"'));
  const backup = join(t.testdirName, 'store.backup');
  await store.backup(backup);

  await store.close();
  const again = await observed(t);
  const reopened = await startStore({ dataDir: options.dataDir, telemetry: again.telemetry });
  t.teardown(() => reopened.close());
  await again.ready();
  t.notMatch(await again.everything(), /"shard_move|membership_/, 'a replay is not logged');

  await reopened.close();
  const dataDir = join(t.testdirName, 'restored');
  await restore({ from: backup, dataDir });
  await (await startStore({ dataDir, telemetry, replicas: 1 })).close();
  t.equal(all('restore_started').length, 1);
});

test('secrets: no key, value, script or password is in the log or the metrics', async (t) => {
  const { telemetry, everything } = await observed(t);
  const dataDir = t.testdir();
  const server = await startServer({ telemetry, port: 0, dataDir, password: 'SECRET-password' });
  t.teardown(() => server.close());
  const client = new WireClient(server.port);
  t.teardown(() => client.close());
  for (const words of [
    ['GET', 'SECRET-key'],
    ['AUTH', 'SECRET-wrong'],
    ['AUTH', 'SECRET-password'],
    ['CLIENT', 'SETNAME', 'SECRET-name'],
    ['SECRET-command', 'SECRET-argument'],
    ['SET', 'SECRET-key', 'SECRET-value'],
    ['INCR', 'SECRET-key'],
    ['PUBLISH', 'SECRET-channel', 'SECRET-message'],
    ['EVAL', 'SECRET syntax error', '0'],
    ['EVAL', 'redis.log(3, "SECRET"); return redis.error_reply("SECRET prefix")', '0'],
    ['CONCLAVE.ADMIN', 'remove-replica', '1', 'SECRET-replica'],
    ['CONCLAVE.ADMIN', 'snapshot', '1'],
  ]) {
    await client.ask(...words);
  }
  await server.restart(server.leader());
  client.send('*1\r\n$SECRET\r\n');
  await client.closed();
  const text = await everything();
  t.same(valuesIn(text, 'commands_total', '"unknown"'), [1]);
  t.same(valuesIn(text, 'command_errors_total', '"other"'), [1]);
  t.same(valuesIn(text, 'command_errors_total', '"WRONGPASS"'), [1]);
  t.notMatch(text, /SECRET/i);
});

test("secrets: the exceptions of a user's state machine are not logged", async (t) => {
  const { telemetry, logged, everything } = await observed(t);
  const folder = t.testdir({
    'machine.mjs': `export default () => ({
      apply(value) { this.value = value; throw new Error(value); },
      read(value) { setImmediate(() => { throw new RangeError(value); }); },
      snapshot() { throw new RangeError(this.value); },
      restore() {},
    });`,
  });
  const stateMachine = join(folder, 'machine.mjs');
  const dataDir = join(folder, 'data');
  const machine = await startReplicated({ telemetry, stateMachine, dataDir, replicas: 1 });
  t.teardown(() => machine.close());
  await t.rejects(machine.submit('SECRET-operation'), /SECRET/);
  machine.read('SECRET-question').catch(() => {});
  const { message } = (await logged('thread_failed')) ?? {};
  t.match(message, /^failed and restarts in \d+ ms: .*RangeError at .*machine\.mjs:3/);
  await machine.close();
  t.match(await everything(), 'took no complete snapshot');
  t.notMatch(await everything(), /SECRET/);
});

test('startDurable: instances are counted, and their ids and data stay private', async (t) => {
  const { telemetry, logged, everything } = await observed(t);
  const fail = (): never => {
    throw new Error('SECRET-error');
  };
  const order = createMachine({
    context: { card: 'SECRET-context' },
    initial: 'open',
    states: {
      open: { on: { 'SECRET-event': 'paying' } },
      paying: { after: { 1: { actions: assign({ card: fail }) } } },
    },
  });
  const durable = await startDurable({
    telemetry,
    machines: { order },
    onError: () => {},
    memory: true,
  });
  t.teardown(() => durable.close());
  await durable.create('order', 'SECRET-first');
  await (await durable.create('order', 'SECRET-second')).send({ type: 'SECRET-event' });
  await logged('statechart_failed');
  await until(async () => sumIn(await everything(), 'durable_instances', '"order"') === 2);
  t.equal(valuesIn(await everything(), 'durable_pending_calls').length, 1);
  t.notMatch(await everything(), /SECRET/);
});

repeatTest('startServer: the certificate for clients has a metric and log events', async (t) => {
  const { telemetry, all, logged } = await observed(t);
  const folder = t.testdir();
  const certs = join(folder, 'server');
  await makeAuthority(folder, 90);
  await makeServerCertificate(folder, certs, { hosts: ['127.0.0.1'], days: 20 });
  const server = await startServer({
    telemetry,
    port: 0,
    replicas: 1,
    certs,
    tls: true,
    memory: true,
  });
  t.teardown(() => server.close());
  const [name, label] = ['certificate_expiry_timestamp_seconds', 'port="redis",kind="own"'];
  const seconds = sumIn(await telemetry.metrics(), name, label) - Date.now() / 1000;
  t.equal(Math.round(seconds / 86_400), 20);

  connect(server.port, '127.0.0.1').end();
  connect(server.port, '127.0.0.1').resume().end('PING SECRET\r\n');
  const malformedHello = Buffer.from([0x16, 3, 1, 0, 4, 0xff, 0, 0, 0]);
  connect(server.port, '127.0.0.1')
    .on('error', () => {})
    .resume()
    .write(malformedHello);
  await logged('tls_refused', ({ message }) => /^refused 127.0.0.1: .*requires TLS/.test(message));
  await logged('tls_refused', ({ message }) => message.includes('handshake failed'));
  writeFileSync(join(certs, 'server.crt'), 'not a certificate');
  t.match(await logged('certificate_invalid'), { level: 'warn', message: /has no certificate/ });
  await makeServerCertificate(folder, certs, { hosts: ['127.0.0.1'], days: 40 });
  await logged('certificate_reloaded');
  t.equal(all('tls_refused').length, 2, 'a connection that sends nothing is not logged');
});

test('a dead replica makes its server unready, but its group still has a leader', async (t) => {
  const { telemetry } = await observed(t);
  const configuration = { voters: ['here', 'there'], outgoing: [], learners: [] };
  const leader = { isLeader: true, currentTerm: 1, commitIndex: 7, configuration } as never;
  const dead = new Set(['here']);
  const replicas: CheckedReplicas = {
    layout: {
      groups: [{ nodes: ['here', 'there'] }],
      serverCount: 3,
      isHere: (it) => it === 'here',
    },
    raft: { heartbeatMicros: 1_000 },
    lifecycle: new Lifecycle(),
    capacity: undefined,
    isDead: (node) => dead.has(node),
    status: async () => leader,
    survey: async () => ({ answers: new Map([['there', leader]]) }),
  };
  const health = new ReplicaHealth(replicas, telemetry);
  health.add('here');
  for (const type of ['opened', 'replicasBooted', 'caughtUp'] as const)
    replicas.lifecycle.send({ type });
  t.match(await telemetry.whyNotReady(), /^replica here of group 1 is down/);
  t.same(valuesIn(await telemetry.metrics(), 'has_leader'), [1]);
  dead.add('there');
  t.same(valuesIn(await telemetry.metrics(), 'has_leader'), [0]);
});

test('startTelemetry: invalid options are refused', async (t) => {
  for (const options of [{ logLevel: 'loud' }, { logFormat: 'xml' }, { port: -1 }, { onLog: 1 }]) {
    const message = new RegExp(`^${Object.keys(options)[0]} must be`);
    await t.rejects(startTelemetry(options as never), { code: 'USAGE', message });
  }
});

repeatTest('the alert rule sees the refused writes and the timeouts of the library', async (t) => {
  const rules = readFileSync(
    new URL('../../../../docs/monitoring/alerts.yml', import.meta.url),
    'utf8',
  );
  const codes = /errors_total\{code=~"(.*?)"/.exec(rules)?.[1]?.split('|') ?? [];
  const diskSpace = async () => ({ freeBytes: 0, reserveBytes: 1 });
  for (const [code, options] of [
    ['MEMORY_FULL', { maxMemory: 1 << 20 }],
    ['DISK_FULL', { diskSpace }],
    ['TIMEOUT', {}],
  ] as const) {
    const { telemetry } = await observed(t);
    const machines = { holder: createMachine({ context: ({ input }) => ({ input }) }) };
    await using durable = await startDurable({
      machines,
      telemetry,
      replicas: 1,
      memory: true,
      ...options,
    });
    if (code === 'TIMEOUT') await durable.store.kill(durable.store.leader());
    const call = { input: 'x'.repeat(100_000), timeoutMs: code === 'TIMEOUT' ? 10 : 60_000 };
    let count = 0;
    const create = () => durable.create('holder', `${count++}`, call).catch((error) => error);
    await until(async () => (await create()).code === code);
    t.same(valuesIn(await telemetry.metrics(), 'command_errors_total', `"${code}"`), [1], code);
    t.ok(codes.includes(code));
  }
});
