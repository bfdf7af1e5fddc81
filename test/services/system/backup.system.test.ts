// biome-ignore-all lint/suspicious/noExplicitAny: the modules have no types.
import {
  cpSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  rmSync,
  statSync,
  symlinkSync,
  truncateSync,
  writeFileSync,
} from 'node:fs';
import files from 'node:fs/promises';
import { syncBuiltinESMExports } from 'node:module';
import { join } from 'node:path';
import { MessagePort } from 'node:worker_threads';
import type { Test } from 'tap';
import { sleepSync } from '../../../src/runtime/storage/files/held-files.js';
import { checkBackup } from '../../../src/services/system/storage/backup-files.js';
import { repeatTest, test } from '../../repeats.js';
import { until } from '../../until.js';
import { addNotes, bankModule, countsOf, FIRST, KEYS, segmentsOf } from './lost-files.js';
import { FOREVER, starterOf } from './module-project.js';

const ACCOUNTS = 24;
/**
 * Each credit causes the next transfer, through an actor without `persist`. The padding fills the
 * logs, so that they are compacted.
 */
const BANK = `const add = (counts, key) => ({ ...counts, [key]: (counts[key] ?? 0) + 1 });
const nameOf = (self) => self.id.replace('account#', '');
const account = createMachine({
  context: ({ self }) => ({ name: nameOf(self), debits: {}, credits: {}, deposits: 0, padding: 'x'.repeat(4000) }),
  on: {
    deposit: { actions: assign({ deposits: ({ context }) => context.deposits + 1 }) },
    credit: { actions: [
      assign(({ context, event }) => {
        const at = Math.floor(Math.random() * ${ACCOUNTS + 1});
        const next = at === ${ACCOUNTS} ? 'vault' : String(at);
        return { next, credits: event.from ? add(context.credits, event.from) : context.credits, debits: add(context.debits, next) };
      }),
      sendTo(peer('wire'), ({ context }) => ({ type: 'pass', from: context.name, to: context.next })),
    ] },
    break: { actions: raise({ type: 'throw' }, { delay: 1 }) },
    throw: { actions: () => JSON.parse('{') },
    block: { actions: ({ event }) => { while (!existsSync(event.path)); } },
  },
});
const wire = createMachine({ on: { pass: { actions: sendTo(
  ({ event }) => (event.to === 'vault' ? peer('vault') : member('account', event.to)),
  ({ event }) => ({ type: 'credit', from: event.from }),
) } } });
import { existsSync } from 'node:fs';
import { raise } from 'xstate';
const persistent = { machine: account, persist: true };`;
const MODULES = {
  bank: `${BANK} export default defineSystem({ actors: { vault: persistent, wire: { machine: wire, persist: false } }, families: { account: persistent } });`,
  renamed: `${BANK} export default defineSystem({ actors: { safe: persistent } });`,
};
const deposit = { type: 'deposit' };

async function contextsOf(system: any): Promise<Map<string, any>> {
  const { account } = system.families;
  const refs = (await account.list(FOREVER)).map(({ key }: any) => account.get(key));
  const states = await Promise.all([system.actors.vault, ...refs].map((it) => it.inspect(FOREVER)));
  return new Map(states.map(({ snapshot }) => [snapshot.context.name, snapshot.context]));
}

/** Starts a bank with one deposit in the vault and in each of ten accounts. */
async function smallBank(t: Test, options = {}) {
  const start = starterOf(t, MODULES);
  const system = await start('bank', options);
  const accounts = Array.from({ length: 10 }, (_, at) => system.families.account.get(`${at}`));
  await Promise.all([system.actors.vault, ...accounts].map((it) => it.send(deposit, FOREVER)));
  const depositsIn = async (dataDir: string, more = {}): Promise<number> => {
    const restored = await start('bank', { dataDir, shareThreads: true, ...more });
    const contexts = await contextsOf(restored);
    await restored.close();
    return [...contexts.values()].reduce((sum, it) => sum + it.deposits, 0);
  };
  return { start, system, depositsIn, folder: t.testdir() };
}

/** Calls the listener before each file of a backup is created. */
function beforeEachFile(t: Test, listener: () => Promise<unknown>): void {
  const { open } = files;
  files.open = async (...args) => listener().then(() => open(...args));
  syncBuiltinESMExports();
  t.teardown(() => {
    files.open = open;
    syncBuiltinESMExports();
  });
}

test('backup: under load and through compactions, no credit lacks its debit', async (t) => {
  const start = starterOf(t, MODULES);
  const folder = t.testdir();
  const dataDir = join(folder, 'live');
  const system = await start('bank', { dataDir, threads: 4, fsync: false });
  const { account } = system.families;
  for (let at = 0; at < 4 * ACCOUNTS; at++) {
    await account.get(`${at % ACCOUNTS}`).send({ type: 'credit' }, FOREVER);
  }
  const oldestSegment = (): number => {
    const names = readdirSync(join(dataDir, 'actors/account%20partition%201'));
    return Math.min(
      ...names.filter((it) => it.endsWith('.log')).map((it) => Number.parseInt(it, 10)),
    );
  };
  // Otherwise the captures are closer together than the steps of one transfer.
  const { postMessage } = MessagePort.prototype;
  const posts = t.capture(MessagePort.prototype, 'postMessage', function (this: any, ...args: any) {
    if (args[0]?.step === 'capture') sleepSync(20);
    postMessage.apply(this, args);
  });
  const segments = new Set<number>();
  let count = 0;
  while (count < 8 || segments.size < 3) {
    await account.get('0').send(deposit, FOREVER);
    await system.backup(join(folder, `${++count}`), FOREVER);
    segments.add(oldestSegment());
  }
  t.ok(posts().some(({ args }) => args[0]?.step === 'capture'));
  posts.restore();
  await system.close({ drainMs: 0 });

  const credited = new Set<number>();
  for (let at = 1; at <= count; at += Math.floor(count / 8)) {
    const restored = await start('bank', { dataDir: join(folder, `${at}`), shareThreads: true });
    const contexts = await contextsOf(restored);
    await restored.close();
    const credits = [...contexts].flatMap(([to, it]) =>
      Object.entries<number>(it.credits).map(([from, number]) => ({ from, to, number })),
    );
    const unfunded = credits.filter(
      ({ from, to, number }) => !(number <= contexts.get(from).debits[to]),
    );
    t.same([contexts.size, contexts.get('0').deposits, unfunded], [ACCOUNTS + 1, at, []]);
    credited.add(credits.reduce((sum, it) => sum + it.number, 0));
  }
  t.ok(credited.size > 1, 'the transfers went on between the backups');
});

test('backup: it has the actors that are down, have failed, or are not in the module', async (t) => {
  const { start, system, depositsIn, folder } = await smallBank(t, {
    supervision: { restartsMax: 0 },
  });
  const { account } = system.families;
  await account.get('gone').send(deposit, FOREVER);
  await account.remove('gone', FOREVER);
  for (const ref of [system.actors.vault, account.get('3')]) {
    await ref.send({ type: 'break' }, FOREVER);
    await t.rejects(
      ref.waitFor(() => false),
      { code: 'ACTOR_FAILED' },
    );
  }
  const paths = ['failed', 'killed', 'unused'].map((it) => join(folder, 'nested', it)) as [
    string,
    string,
    string,
  ];
  t.has(await system.backup(paths[0], FOREVER), { path: paths[0] });
  await system.kill('account');
  await system.backup(paths[1], FOREVER);
  await system.close();
  const renamed = await start('renamed', { skipIncompatible: true });
  await renamed.backup(paths[2], FOREVER);
  await renamed.close();
  for (const path of paths) t.equal(await depositsIn(path, { skipIncompatible: true }), 11, path);
});

repeatTest('backup: it does not omit unused state that is corrupt or incomplete', async (t) => {
  const start = starterOf(t, MODULES);
  const folder = t.testdir();
  const system = await start('bank', { dataDir: join(folder, 'live') });
  for (const key of 'abcdefgh') await system.families.account.get(key).send(deposit, FOREVER);
  await system.close();
  const remove = (path: string) => rmSync(path, { recursive: true });
  const partitions = [1, 2, 3, 4].map((it) => `account%20partition%20${it}`);
  const cases: [code: string | undefined, entries: string[], change: (path: string) => void][] = [
    ['DATA_MISSING', partitions.slice(0, 1), remove],
    ['DATA_CORRUPT', ['vault/00000001.log'], (path) => writeFileSync(path, 'x', { flag: 'r+' })],
    // The operator has deleted these on purpose.
    [undefined, ['vault', ...partitions], remove],
  ];
  for (const [at, [code, entries, change]] of cases.entries()) {
    const dataDir = join(folder, `${at}`);
    cpSync(join(folder, 'live'), dataDir, { recursive: true });
    for (const entry of entries) change(join(dataDir, 'actors', entry));
    const renamed = await start('renamed', { dataDir, skipIncompatible: true });
    const result = await renamed.backup(`${dataDir}-backup`, FOREVER).catch((it: Error) => it);
    t.equal(result.code, code, result.message);
    await renamed.close();
  }
});

test('backup: a restored directory keeps working, and a damaged backup is refused', async (t) => {
  const { start, system, depositsIn, folder } = await smallBank(t);
  const whole = join(folder, 'whole');
  await system.backup(whole, FOREVER);
  const entries = readdirSync(whole, { recursive: true, encoding: 'utf8' });
  t.same(
    entries.filter((it) => /\.(tmp|actor)$/.test(it)),
    [],
  );
  const log = 'actors/vault/00000001.log';
  const manifest = 'conclave-backup.json';
  const flip = (path: string) => writeFileSync(path, readFileSync(path).fill(1, 600, 601));
  const cases: [code: string, entry: string, damage: (path: string) => void][] = [
    ['DATA_MISSING', log, rmSync],
    ['DATA_MISSING', 'actors', (path) => rmSync(path, { recursive: true })],
    ['DATA_CORRUPT', log, flip],
    ['DATA_CORRUPT', log, (path) => truncateSync(path, 512)],
    ['DATA_CORRUPT', 'actors/vault/00000002.log', (path) => writeFileSync(path, 'other')],
    ['DATA_CORRUPT', manifest, (path) => truncateSync(path, 100)],
    ['DATA_VERSION', manifest, rmSync],
  ];
  for (const [at, [code, entry, damage]] of cases.entries()) {
    const dataDir = join(folder, `${at}`);
    cpSync(whole, dataDir, { recursive: true });
    damage(join(dataDir, entry));
    for (const _ of [1, 2]) await t.rejects(start('bank', { dataDir }), { code }, `${at} ${entry}`);
  }

  t.ok(checkBackup(whole));
  t.same(readdirSync(whole, { recursive: true }), entries);
  const restored = await start('bank', { dataDir: whole });
  t.equal(checkBackup(whole), undefined);
  for (const ref of [restored.actors.vault, restored.families.account.get('1')]) {
    for (let count = 0; count < 5; count++) await ref.send(deposit, FOREVER);
  }
  await restored.close();
  t.equal(await depositsIn(whole), 21);
});

repeatTest('backup: a failure leaves no files, and releases the actors', async (t) => {
  const { start, system, depositsIn, folder } = await smallBank(t);
  const path = join(folder, 'backup');
  const assertHarmless = async (): Promise<void> => {
    t.same(readdirSync(folder), []);
    await system.families.account.get('1').send(deposit, FOREVER);
  };
  let onFile = async (): Promise<unknown> => undefined;
  beforeEachFile(t, () => onFile());

  onFile = () => Promise.reject(Object.assign(new Error('no space'), { code: 'ENOSPC' }));
  await t.rejects(system.backup(path, FOREVER), { code: 'OUTPUT', message: /the disk is full/ });
  await assertHarmless();

  const abort = new AbortController();
  onFile = async () => abort.abort();
  await t.rejects(system.backup(path, { ...FOREVER, signal: abort.signal }), {
    code: 'INTERRUPTED',
  });
  await assertHarmless();

  onFile = async () => {};
  const gate = join(folder, 'gate');
  const blocked = system.actors.vault.send({ type: 'block', path: gate }, FOREVER);
  await until(() =>
    system.actors.vault.getSnapshot({ timeoutMs: 50 }).then(
      () => false,
      () => true,
    ),
  );
  await t.rejects(system.backup(path, { timeoutMs: 50 }), { code: 'TIMEOUT' });
  await assertHarmless();
  mkdirSync(gate);
  await blocked;
  rmSync(gate, { recursive: true });

  // A restart loses the family's capture, so the backup begins again.
  onFile = async () => {
    onFile = async () => {};
    await system.restart('account');
  };
  const other = join(folder, 'other');
  await Promise.all([path, other].map((it) => system.backup(it, FOREVER)));
  await t.rejects(system.backup(path, FOREVER), { code: 'OUTPUT', message: /overwrites nothing/ });
  t.equal(await depositsIn(path), 14);
  for (const it of [path, other]) rmSync(it, { recursive: true });

  let closed: unknown;
  onFile = async () => {
    closed = system.close();
  };
  await t.rejects(system.backup(path, FOREVER), { code: 'CLOSED' });
  await closed;
  t.same(readdirSync(folder), []);
  await t.rejects(system.backup(path), { code: 'CLOSED' });
  const again = await start('bank');
  t.equal((await contextsOf(again)).get('1').deposits, 4);
});

repeatTest(
  'backup: an empty directory stays in place, and no part of a backup starts',
  async (t) => {
    const { start, system, depositsIn, folder } = await smallBank(t);
    const volume = join(folder, 'volume');
    mkdirSync(join(volume, 'lost+found'), { recursive: true, mode: 0o750 });
    symlinkSync(volume, join(folder, 'link'));
    const before = statSync(volume);
    const crashes: string[] = [];
    let isFull = true;
    beforeEachFile(t, async () => {
      if (isFull) throw new Error('no space');
      crashes.push(join(folder, `${crashes.length}`));
      cpSync(volume, crashes.at(-1) as string, { recursive: true });
    });
    await t.rejects(system.backup(volume, FOREVER), { code: 'OUTPUT' });
    t.same(readdirSync(volume), ['lost+found']);
    isFull = false;
    await system.backup(join(folder, 'link'), FOREVER);
    t.has(statSync(volume), { ino: before.ino, mode: before.mode });
    await t.rejects(system.backup(volume, FOREVER), { message: /overwrites nothing/ });
    t.ok(crashes.length > 2);
    for (const dataDir of crashes) {
      await t.rejects(start('bank', { dataDir }), { code: 'DATA_VERSION' });
    }
    t.equal(await depositsIn(volume), 11);
  },
);

test('backup: a partition that needs several segments is restored whole', async (t) => {
  const start = starterOf(t, { notes: bankModule() });
  const system = await start('notes', { fsync: false, shareThreads: true });
  await addNotes(system, KEYS);
  const dataDir = join(t.testdir(), 'backup');
  await system.backup(dataDir, FOREVER);
  await system.close();
  t.ok(segmentsOf(dataDir, FIRST).length > 2);
  const restored = await start('notes', { dataDir, shareThreads: true });
  t.equal((await countsOf(restored)).members, KEYS.length);
  await restored.close();
});

test('backup: a bad destination is refused', async (t) => {
  const folder = t.testdir({ file: 'text' });
  const dataDir = join(folder, 'data');
  const system = await starterOf(t, MODULES)('renamed', { dataDir });
  for (const bad of [undefined, '', 7, dataDir, join(dataDir, 'actors/backup')]) {
    await t.rejects(system.backup(bad), { code: 'USAGE' });
  }
  for (const bad of ['file', 'file/below', '.']) {
    await t.rejects(system.backup(join(folder, bad)), { code: 'OUTPUT' });
  }
  await system.close();
});
