/** Listing, watching, expiry and transactions, through the clerks of running stores. */
import { once } from 'node:events';
import { cpSync, readFileSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { t as file, type Test, test } from 'tap';
import {
  type Change,
  type Clerk,
  type Entry,
  type KeyCheck,
  type LockCheck,
  restore,
  startKvServer,
  startStore,
} from '../../../src/entry/lazy.js';
import { open, startServers } from '../../store/remote/servers.js';

file.setTimeout(0);

const DAY_MS = 86_400_000;

/** Unlike a `break` in `for await`, this leaves the iterator open. */
async function take<T>(iterator: AsyncIterator<T>, count = Infinity): Promise<T[]> {
  const items: T[] = [];
  while (items.length < count) {
    const { done, value } = await iterator.next();
    if (done) break;
    items.push(value);
  }
  return items;
}

const linesOf = (changes: Change[]) =>
  changes.map(({ type, key, value }) => [type, key, value].join(' ').trim());
const keysOf = async (list: AsyncIterator<Entry>) => (await take(list)).map(({ key }) => key);

async function checkKeys(t: Test, clerk: Clerk): Promise<void> {
  await clerk.put('name/sam', 'user 1');
  const seen = (await clerk.getEntry('name/sam')) as Entry;
  await clerk.delete(seen.key);
  const claim = {
    checks: [{ key: seen.key, revision: null }],
    puts: [{ key: seen.key, value: 'user 2' }],
  };
  t.strictSame(
    [await clerk.atomic(claim), await clerk.atomic(claim)],
    [{ ok: true }, { ok: false }],
  );
  t.strictSame(
    await clerk.atomic({ checks: [seen], puts: [seen] }),
    { ok: false },
    'a stale write',
  );
  t.equal(await clerk.get(seen.key), 'user 2');

  const keys = ['u/', 'u/\0', 'u/a', 'u/{}x', 'u/{é}1', 'u/{é}2', 'u/\uffff', 'u/😀'];
  await Promise.all([...keys, 'u', 'u0'].map((key) => clerk.put(key, key.repeat(40_000))));
  t.strictSame(await keysOf(clerk.list({ prefix: 'u/' })), keys);
  t.strictSame(await keysOf(clerk.list({ after: 'u/', limit: 2 })), keys.slice(1, 3));
  t.strictSame(await keysOf(clerk.list({ prefix: 'u/{é}' })), keys.slice(4, 6));
  t.match(await clerk.getEntries(['{é}', 'u/{é}2']), [null, { key: 'u/{é}2' }]);
  const head = await take(clerk.watch({ prefix: 'u/' }), 3);
  const tail = await take(clerk.watch({ prefix: 'u/', cursor: head[2]?.cursor }), 6);
  t.strictSame([...head, ...tail].map(({ key }) => key).sort(), [...keys.toSorted(), undefined]);
}

async function checkWatches(t: Test, clerk: Clerk): Promise<void> {
  const watch = clerk.watch({ prefix: 'w/' });
  t.strictSame(linesOf(await take(watch, 1)), ['synced']);
  await clerk.atomic({ puts: [...'ab'].map((it) => ({ key: `w/{t}${it}`, value: 'é' })) });
  const [first] = await take(watch, 2);
  const resumed = clerk.watch({ prefix: 'w/', cursor: first?.cursor });
  t.strictSame(linesOf(await take(resumed, 2)), ['put w/{t}b é', 'synced']);
  await clerk.put('w/x', 'v', { ttlMs: 10 });
  t.strictSame(linesOf(await take(watch, 2)), ['put w/x v', 'delete w/x']);

  const earlier = await clerk.keepAlive('w/me', 'one', { ttlMs: 300 * DAY_MS });
  const later = await clerk.keepAlive('w/me', 'two', { ttlMs: DAY_MS });
  await earlier.close();
  t.equal(await clerk.get('w/me'), 'two');
  await later.close();
  t.strictSame(linesOf(await take(watch, 3)), ['put w/me one', 'put w/me two', 'delete w/me']);

  const election = clerk.election('é');
  const leaders = election.watch();
  t.strictSame(await take(leaders, 1), [null]);
  const leadership = await election.campaign({ value: 'a b', ttlMs: 300 * DAY_MS });
  const leader = { value: 'a b', token: leadership.token };
  t.strictSame(await take(election.watch(), 1), [leader]);
  await leadership.resign();
  t.strictSame(await take(leaders, 2), [leader, null]);
  await Promise.all([t.rejects(watch.next(), { code: 'CLOSED' }), clerk.close()]);
}

async function checkBinaryValues(t: Test, clerk: Clerk): Promise<void> {
  // The first three bytes are invalid, and as long as the character that replaces them.
  const value = Uint8Array.of(0xf0, 0x90, 0x80, 0);
  const range = { prefix: '{b}', bytes: true } as const;
  const watches = [clerk.watch(range), clerk.watch(range)];
  for (const watch of watches) await take(watch, 1);
  await clerk.put('{b}1', value);
  for (const changes of [...watches, clerk.watch(range), clerk.list(range)]) {
    const { value: first } = await changes.next();
    t.strictSame(first.value, value);
    first.value.fill(0);
  }
  const entry = (await clerk.getEntry('{b}1', { bytes: true })) as Entry<Uint8Array>;
  t.strictSame(await clerk.atomic({ checks: [entry], puts: [entry] }), { ok: true });
  t.strictSame((await clerk.getEntries(['{b}1'], { bytes: true }))[0]?.value, value);

  const unusual = '\ufeff\ufffd';
  await clerk.put(`{b}${unusual}`, unusual);
  const [listed, text] = await take(clerk.list({ prefix: '{b}' }));
  t.has(text, { key: `{b}${unusual}`, value: unusual });
  const [watched] = await take(clerk.watch({ prefix: '{b}' }), 1);
  for (const read of [listed, watched, await clerk.getEntry('{b}1')]) {
    const puts = [{ key: '{b}1', value: `${read?.value}!` }];
    await t.rejects(clerk.atomic({ puts }), { code: 'USAGE', message: /bytes: true/ });
  }
  const versioned = await clerk.getVersioned('{b}1');
  for (const read of [
    await clerk.get('{b}1'),
    versioned?.value,
    await clerk.fetchAppend('{b}1', ''),
  ]) {
    await t.rejects(clerk.put('{b}1', `${read}`), { code: 'USAGE', message: /getBytes/ });
  }
  t.equal(await clerk.get(`{b}${unusual}`), unusual);
  await t.rejects(clerk.list({ prefix: '\ud83d' }).next(), { code: 'USAGE' });
}

async function checkReturnedRevisions(t: Test, clerk: Clerk): Promise<void> {
  const options = { returnRevision: true } as const;
  const puts = ['{r}é', '{r}b'].map((key) => ({ key, value: 'v' }));
  await clerk.put('{r}old', 'v');
  const watch = clerk.watch({ prefix: '{r}' });
  await take(watch, 2);
  const result = await clerk.atomic({ puts, deletes: ['{r}old', '{r}none'] }, options);
  const changes = await take(watch, 3);
  const written = [
    ...changes.map(({ type, key, revision }) => ({
      key,
      revision: type === 'put' ? revision : null,
    })),
    { key: '{r}none', revision: null },
  ];
  t.strictSame(result, { ok: true, revision: changes[2]?.revision, written });
  const next = { checks: result.written ?? [], puts };
  t.strictSame(await clerk.atomic(next), { ok: true });
  t.strictSame(await clerk.atomic(next, options), { ok: false });
  t.has(await clerk.atomic({ deletes: ['{r}none'] }, options), { ok: true, revision: null });
}

async function checkTtls(t: Test, clerk: Clerk): Promise<void> {
  t.equal(await clerk.getTtl('té'), null);
  const createdVersion = await clerk.put('té', 'new', { keepTtl: true });
  t.equal(await clerk.getTtl('té'), Infinity);
  await clerk.put('té', 'expiring', { ttlMs: DAY_MS });
  t.equal(await clerk.put('té', 'kept', { keepTtl: true }), createdVersion + 2);
  const entry = (await clerk.getEntry('té')) as Entry;
  t.strictSame(entry, { key: 'té', value: 'kept', revision: entry.revision });
  await clerk.atomic({ checks: [entry], puts: [{ ...entry, keepTtl: true }] });
  const leftMs = (await clerk.getTtl('té')) as number;
  t.ok(leftMs > DAY_MS / 2 && leftMs <= DAY_MS, `${leftMs} ms are left`);
  await t.rejects(clerk.put('té', 'v', { keepTtl: true, ttlMs: 1 }), { code: 'USAGE' });

  const claim = (value: string) =>
    clerk.keepAlive('claim', value, { ifMissing: true, ttlMs: DAY_MS });
  const first = await claim('first');
  t.equal(await claim('second'), undefined);
  t.has(await clerk.getEntry('claim'), { value: 'first', revision: first?.revision });
  await first?.close();
  t.ok(await claim('third'));
}

async function checkFencing(t: Test, clerk: Clerk): Promise<void> {
  const write = async (value: string, ...checks: (KeyCheck | LockCheck)[]) =>
    (await clerk.atomic({ checks, puts: [{ key: '{é}fenced', value }] })).ok;
  const election = clerk.election('{é}boss');
  const former = await election.campaign({ value: 'ann', ttlMs: DAY_MS });
  const held = await clerk.lock('{é}job').acquire({ ttlMs: DAY_MS });
  t.equal(await write('first', former, held), true);
  await former.resign();
  t.equal(await write('resigned', former), false);
  t.equal(await write('copied', { ...former, key: '{é}missing', revision: null }), false);
  const leader = await election.campaign({ value: 'bob', ttlMs: DAY_MS });
  t.equal(await write('second', leader), true);
  t.equal(await write('replaced', held, former), false);
  t.equal(await write('exists', { ...held, key: '{é}fenced', revision: null }), false);
  t.strictSame(await clerk.atomic({ checks: [held] }), { ok: true });
  await held.release();
  t.equal(await write('released', leader, held), false);
  t.equal(await clerk.get('{é}fenced'), 'second');
  await t.rejects(write('invalid', { ...held, token: 0 }), { code: 'USAGE' });
}

async function checkClerk(t: Test, clerk: Clerk): Promise<void> {
  const warnings = t.capture(process, 'emitWarning');
  await checkKeys(t, clerk);
  await checkBinaryValues(t, clerk);
  await checkReturnedRevisions(t, clerk);
  await checkTtls(t, clerk);
  await checkFencing(t, clerk);
  await checkWatches(t, clerk);
  t.strictSame(warnings.args(), [], 'no timer overflows');
}

test('a single server has all operations, and invalid arguments are refused', async (t) => {
  await using server = await startKvServer();
  await checkClerk(t, server.clerk());
  const clerk = server.clerk();
  const [{ cursor } = { cursor: '' }] = await take(clerk.watch(), 1);
  for (const call of [
    () => clerk.delete('k', 7 as never),
    () => clerk.put('k', 'v', { ttlMs: 0 }),
    () => clerk.election('e').campaign({ value: 7 as never }),
    () => clerk.list('users/' as never).next(),
    () => clerk.list({ limit: -1 }).next(),
    () => clerk.list(/^users/ as never).next(),
    () => clerk.put('k', 'v', new Date() as never),
    () => Reflect.apply(clerk.put, clerk, ['k', 'v', 'EX', '60']),
    () => clerk.watch({ prefix: 'other', cursor }).next(),
    () => clerk.watch({ cursor: `${cursor}!` }).next(),
    () => clerk.atomic(Promise.resolve({ deletes: ['k'] }) as never),
    () => clerk.atomic({ puts: [{ key: 'k', value: '', ttl: 5 } as never] }),
    () => clerk.atomic({ compare: [] } as never),
    () => clerk.atomic({ checks: [{ key: 'k' } as never] }),
    () => clerk.atomic({ puts: [{ key: 'k', value: '' }], deletes: ['k'] }),
  ]) {
    await t.rejects(call() as Promise<unknown>, { code: 'USAGE' }, String(call));
  }
  await t.rejects(clerk.atomic({ checks: [null as never] }), /checks\[0\] .* revision: null/);
  await t.rejects(clerk.getEntries(Array(1001).fill('k')), { code: 'LIMIT' });
  // The clerk ignores these arguments, which come from `map`, `Set.forEach` and `flag && options`.
  for (const rest of [[0, ['k']], ['k', new Set('k')], [false]]) {
    await clerk.put('k', 'v', { ttlMs: null as never });
    t.equal(await Reflect.apply(clerk.delete, clerk, ['k', ...rest]), true);
  }
  const abort = new AbortController();
  const waiting = clerk.watch({ signal: abort.signal }).next();
  abort.abort();
  await t.rejects(waiting, { code: 'INTERRUPTED' });

  const owner = server.clerk();
  const kept = await owner.keepAlive('kept', 'v', { ttlMs: DAY_MS });
  await Promise.all([once(kept.signal, 'abort'), owner.close()]);
  t.equal(await clerk.get('kept'), null, 'closing a clerk deletes its keys');

  const held = await clerk.lock('l').acquire({ ttlMs: DAY_MS });
  const value = new Uint8Array(2 ** 20);
  let writeCount = 0;
  const writes = Array.from({ length: 40 }, () => clerk.put('k', value).then(() => writeCount++));
  await writes[0];
  t.ok(await held.renew());
  t.ok(writeCount < 30, `a renewal overtakes queued writes: it waited for ${writeCount}`);
  await Promise.all(writes);
});

test('an attached client keeps watching when it takes over, but not after a restore', async (t) => {
  const path = (name: string): string => join(t.testdirName, name);
  t.testdir();
  const options = { dataDir: path('data'), replicas: 1, attach: true };
  await using owner = await startStore(options);
  await using store = await startStore(options);
  await checkClerk(t, store.clerk());
  const watch = store.clerk().watch({ prefix: 'k' });
  await take(watch, 1);
  await store.clerk().put('k', 'saved', { ttlMs: DAY_MS });
  await owner.clerk().watch({ prefix: 'user' }).next();
  await owner.clerk().put('user', 'deleted value');
  await owner.clerk().delete('user');
  await owner.backup(path('backup'));
  t.notOk(readFileSync(path('backup')).includes('deleted value'));
  await owner.close();
  await store.clerk().put('k', 'lost');
  const changes = await take(watch, 2);
  t.strictSame(linesOf(changes), ['put k saved', 'put k lost']);

  await restore({ from: path('backup'), dataDir: path('restored') });
  await using restored = await startStore({ dataDir: path('restored'), replicas: 1 });
  const clerk = restored.clerk();
  const entry = (await clerk.getEntry('k')) as Entry;
  t.equal(entry.value, 'saved');
  for (const { revision = Infinity, cursor } of changes) {
    t.ok(entry.revision > revision);
    await t.rejects(clerk.watch({ prefix: 'k', cursor }).next(), { code: 'CURSOR_EXPIRED' });
  }
});

for (const layout of [{}, { groups: 1, shards: 2 }]) {
  test(`an old copy refuses lost revisions and cursors: ${JSON.stringify(layout)}`, async (t) => {
    const dataDir = join(t.testdir(), 'data');
    const copy = join(t.testdirName, 'copy');
    const options = { dataDir, replicas: 1, ...layout };
    const restartAndPut = async (value: string) => {
      await using store = await startStore(options);
      await store.clerk().put('k', value);
      const [put, synced] = await take(store.clerk().watch(), 2);
      return { key: 'k', revision: put?.revision as number, cursor: synced?.cursor };
    };
    const kept = await restartAndPut('kept');
    cpSync(dataDir, copy, { recursive: true });
    const lost = await restartAndPut('lost');
    rmSync(dataDir, { recursive: true });
    cpSync(copy, dataDir, { recursive: true });

    await using store = await startStore(options);
    const clerk = store.clerk();
    const puts = [{ key: 'k', value: 'new' }];
    t.strictSame(await clerk.atomic({ checks: [kept], puts }), { ok: true });
    t.strictSame(await clerk.atomic({ checks: [lost], puts }), { ok: false });
    await t.rejects(clerk.watch({ cursor: lost.cursor }).next(), { code: 'CURSOR_EXPIRED' });
    const resumed = clerk.watch({ cursor: kept.cursor });
    t.strictSame(linesOf(await take(resumed, 2)), ['put k new', 'synced']);
  });
}

test('embedded and remote watchers follow a shard move and a failover', async (t) => {
  const { servers, stores } = await startServers(t, 3, { groups: 1, shards: 4 });
  const remote = await open(t, servers);
  await checkClerk(t, remote.clerk());
  const clerk = remote.clerk();
  await t.rejects(clerk.getEntries(['a', 'e']), { code: 'USAGE', message: /hash tag/ });
  await t.rejects(clerk.atomic({ deletes: ['{a}1', '{b}1'] }), { code: 'USAGE' });
  const checks = [await clerk.lock('boss').acquire()];
  await t.rejects(clerk.atomic({ checks, deletes: ['{é}1'] }), /name it '\{é\}boss'/);
  await t.rejects(
    clerk.atomic({ checks, deletes: ['k'] }),
    /'\{app\}boss', and the key '\{app\}k'/,
  );
  const watches = [remote, ...stores].map((it) => it.clerk().watch({ prefix: 'm/' }));
  for (const watch of watches) await take(watch, 1);
  await clerk.put('lasting', 'v', { ttlMs: DAY_MS });
  const lasting = await clerk.getEntry('lasting');

  let isOver = false;
  const disrupt = async (): Promise<void> => {
    await stores[0]?.admin().join(2);
    const leader = (await stores[0]?.leader(2)) as string;
    await Promise.any(stores.map((it) => it.kill(leader)));
  };
  const disrupted = disrupt().finally(() => (isOver = true));
  const values: string[] = [];
  const writeRound = () => {
    const value = `${values.push(`${values.length + 1}`)}`;
    return Promise.all([...'abcd'].map((key) => clerk.put(`m/${key}`, value)));
  };
  while (!isOver) await writeRound();
  await disrupted;
  await writeRound();
  for (const watch of watches) {
    const changes = await take(watch, 4 * values.length);
    const valuesOf = (key: string) =>
      changes.filter((it) => it.key === `m/${key}`).map((it) => it.value);
    t.strictSame([...'abcd'].map(valuesOf), Array(4).fill(values));
  }
  t.strictSame(await clerk.getEntry('lasting'), lasting);
});
