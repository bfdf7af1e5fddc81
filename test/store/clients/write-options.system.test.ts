/** Every write of every public client refuses the options that it would have to ignore. */
import { t as file, type Test, test } from 'tap';
import { createMachine } from 'xstate';
import {
  type Clerk,
  connectStore,
  type Entry,
  RaftCluster,
  startDurable,
  startKvServer,
  startReplicated,
  startStore,
} from '../../../src/entry/lazy.js';
import { freePorts } from '../bootstrap/fleet.js';

file.setTimeout(0);

type Writes = Readonly<Record<string, (options: never) => unknown>>;

const LOST_LOCK = { lock: '{k}lost', token: 1 };
/** Options that other stores have. A write that ignored one would change the wrong data. */
const FOREIGN: Readonly<Record<string, readonly unknown[]>> = {
  checks: [[LOST_LOCK]],
  revision: [1, null],
  version: [0],
  ifMissing: [true],
  ttl: [100],
};
/** These writes have one of those options. */
const HONOURED = ['keepAlive ifMissing', 'transaction checks'];
const LONG = { ttlMs: 86_400_000 };

const merged = (fields: object, options: object): never => ({ ...fields, ...options }) as never;

async function checkRefusals(t: Test, writes: Writes): Promise<void> {
  for (const [method, write] of Object.entries(writes)) {
    for (const [name, values] of Object.entries(FOREIGN)) {
      if (HONOURED.includes(`${method} ${name}`)) continue;
      const message = new RegExp(`has no option '${name}'`);
      for (const value of values) {
        const call = async () => write({ [name]: value } as never);
        await t.rejects(call, { code: 'USAGE', message }, `${method} with ${name}: ${value}`);
      }
    }
  }
}

/** Fails for a new method, until the test lists it as a write or as another method. */
function checkListed(t: Test, objects: readonly object[], writes: Writes, others: string): void {
  const listed = [...Object.keys(writes), ...others.split(' '), 'constructor'];
  for (const object of objects) {
    const layers = [object];
    for (let at = object; at.constructor !== Object; at = Object.getPrototypeOf(at))
      layers.push(at);
    const methods = layers
      .flatMap((layer) => Object.entries(Object.getOwnPropertyDescriptors(layer)))
      .filter(([name, { value }]) => typeof value === 'function' && !listed.includes(name));
    t.same(Object.keys(Object.fromEntries(methods)), [], object.constructor.name);
  }
}

async function checkClerk(t: Test, clerk: Clerk): Promise<void> {
  const key = '{k}key';
  const put = { key, value: 'stale' };
  await clerk.delete(key);
  await clerk.put(key, 'current');
  const entry = (await clerk.getEntry(key)) as Entry;
  await using held = await clerk.lock('held').acquire(LONG);
  await using leadership = await clerk.election('led').campaign({ value: 'me', ...LONG });
  const [lock, election] = [clerk.lock('free'), clerk.election('free')];
  const values: Writes = {
    put: (options) => clerk.put(key, 'stale', options),
    putWithTtl: (options) => clerk.put(key, 'stale', merged(LONG, options)),
    putKeepingTtl: (options) => clerk.put(key, 'stale', merged({ keepTtl: true }, options)),
    append: (options) => clerk.append(key, 'stale', options),
    fetchAppend: (options) => clerk.fetchAppend(key, 'stale', options),
    putIf: (options) => clerk.putIf(key, 'stale', 1, options),
    delete: (options) => clerk.delete(key, options),
    atomic: (options) => clerk.atomic({ puts: [put] }, options),
    putOfAtomic: (options) => clerk.atomic({ puts: [merged(put, options)] }),
    keepAlive: (options) => clerk.keepAlive(key, 'stale', options).then((kept) => kept?.close()),
    lock: (options) => Reflect.apply(clerk.lock, clerk, ['free', options]),
    election: (options) => Reflect.apply(clerk.election, clerk, ['free', options]),
    acquire: (options) => lock.acquire(options).then((it) => it.release()),
    tryAcquire: (options) => lock.tryAcquire(options).then((it) => it?.release()),
    campaign: (options) =>
      election.campaign(merged({ value: 'me' }, options)).then((it) => it.resign()),
    renew: (options) => held.renew(undefined, options),
    release: (options) => held.release(options),
    resign: (options) => leadership.resign(options),
  };
  const writes: Writes = {
    ...values,
    transaction: (options) => clerk.atomic(merged({ puts: [put] }, options)),
  };
  const reads = 'get getBytes getVersioned getEntry getEntries getTtl list watch holder leader';
  const others = `${reads} close`;
  checkListed(t, [clerk, lock, held, election, leadership], writes, others);

  await checkRefusals(t, writes);
  t.equal(await clerk.keepAlive(key, 'stale', { ifMissing: true }), undefined);
  t.same(await clerk.atomic({ checks: [LOST_LOCK], puts: [put] }), { ok: false });
  for (const call of [
    () => clerk.put(key, 'stale', 100 as never),
    () => clerk.put(key, 'stale', 'EX' as never),
    () => clerk.put(key, 'stale', { ttlMs: '100' as never }),
    () => clerk.put(key, 'stale', { keepTtl: 'no' as never }),
    () => clerk.append(key, 'stale', 100 as never),
    () => clerk.putIf(key, 'stale', entry.revision, 100 as never),
    () => clerk.putIf(key, 'stale', 1, { ttlMs: 100 } as never),
    () => clerk.atomic({ puts: [put] }, { ttlMs: 100 } as never),
    () => clerk.atomic({ deletes: [{ key, revision: 1 } as never] }),
    () => clerk.keepAlive(key, 'stale', { ifMissing: 0 as never }),
    () => clerk.list({ match: 'temp/*' } as never).next(),
    () => clerk.watch({ key } as never).next(),
    () => lock.acquire(5000 as never),
  ]) {
    await t.rejects(call() as Promise<unknown>, { code: 'USAGE' }, String(call));
  }
  t.same(await clerk.getEntry(key), entry, 'nothing is written');
  t.same([await held.renew(), leadership.isLeading], [true, true]);

  for (const [method, write] of Object.entries(values)) {
    await t.resolves(async () => write({ revision: undefined } as never), method);
  }
  await Promise.all(['v'].map(clerk.put.bind(clerk, 'new') as never));
  t.same(await Promise.all(['new'].map(clerk.get as never, clerk)), ['v'], 'an index is no option');
}

test('options: a local or remote clerk refuses unknown and invalid ones', async (t) => {
  const [peerPort = 0] = await freePorts(1);
  const servers = [`127.0.0.1:${peerPort}`];
  const options = { join: servers, peerPort, dataDir: t.testdir(), replicas: 1, shards: 2 };
  await using store = await startStore(options);
  await using remote = await connectStore({ servers });
  await checkClerk(t, store.clerk());
  await checkClerk(t, remote.clerk());
});

test('options: a put of a transaction may have a revision only if it is checked', async (t) => {
  await using server = await startKvServer();
  const clerk = server.clerk();
  await Promise.all([clerk.put('a', 'first'), clerk.put('b', 'second')]);
  const [a, b] = (await clerk.getEntries(['a', 'b'])) as [Entry, Entry];
  t.equal(a.revision, b.revision, 'the keys that precede the first use of revisions share one');
  const missing = { key: 'c', value: 'new', revision: null };
  const refusal = { code: 'USAGE', message: /^a put of atomic has no option 'revision'/ };
  await t.rejects(clerk.atomic({ puts: [a] }), refusal);
  await t.rejects(clerk.atomic({ checks: [missing], puts: [{ ...missing, key: 'a' }] }), refusal);
  const puts = [{ ...a, value: 'changed' }, { ...a, key: 'copy', value: 'derived' }, missing];
  t.same(await clerk.atomic({ checks: [a, missing], puts }), { ok: true });
  const { revision } = (await clerk.getEntry('copy')) as Entry;
  const moved = { key: 'moved', value: 'first', revision };
  const move = { checks: [{ key: 'copy', revision }], puts: [moved], deletes: ['copy'] };
  t.same(await clerk.atomic(move), { ok: true });
  await t.rejects(clerk.put('a', 'v', { revision: false } as never), { code: 'USAGE' });
});

test("options: a command for the user's state machine takes no condition", async (t) => {
  const stateMachine = new URL('../../fixtures/bank.js', import.meta.url);
  await using bank = await startReplicated({ stateMachine, replicas: 1, memory: true });
  const writes: Writes = { submit: (options) => bank.submit({ open: 'a', amount: 1 }, options) };
  await checkRefusals(t, writes);
  t.equal(await bank.read('total'), 0);

  await using raft = await RaftCluster.start({ nodes: 1, memory: true });
  const { index, node } = await raft.submit('first');
  const proposals: Writes = {
    start: (options) => raft.start(node, 'stale', options),
    propose: (options) => raft.propose('stale', options),
    submit: (options) => raft.submit('stale', options),
  };
  await checkRefusals(t, proposals);
  t.equal((await raft.status(node)).lastIndex, index);
});

test('options: the writes of durable statecharts take no condition', async (t) => {
  const door = createMachine({
    initial: 'shut',
    states: { shut: { on: { go: 'open' } }, open: {} },
  });
  await using durable = await startDurable({ machines: { door }, memory: true, replicas: 1 });
  const ref = await durable.create('door', 'a');
  const writes: Writes = {
    create: (options) => durable.create('door', 'b', options),
    send: (options) => ref.send({ type: 'go' }, options),
    delete: (options) => ref.delete(options),
    retry: (options) => ref.retry(options),
    skip: (options) => ref.skip(options),
  };
  await checkRefusals(t, writes);
  t.equal((await ref.getSnapshot()).value, 'shut');
  await t.rejects(durable.get('door', 'b').getSnapshot(), { code: 'NOT_FOUND' });
});
