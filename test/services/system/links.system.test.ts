/** Reliable links on real threads: deploys, poison, network faults, backups and other servers. */
// biome-ignore-all lint/suspicious/noExplicitAny: the modules have no types.
import { spawnSync } from 'node:child_process';
import { existsSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import type { Test } from 'tap';
import { checkDeploy } from '../../../src/services/system/index.js';
import { repeatTest, test } from '../../repeats.js';
import { until } from '../../until.js';
import { FOREVER, starterOf } from './module-project.js';

const MACHINES = `import { enqueueActions } from 'xstate';
import { writeFileSync } from 'node:fs';
const targetOf = (to) => (to.includes('#') ? member(...to.split('#')) : peer(to));
const relay = createMachine({ context: { sent: 0 }, on: { relay: { actions: enqueueActions(({ context, event, enqueue }) => {
  const { to, count = 1, ...more } = event;
  for (let at = 1; at <= count; at++) enqueue.sendTo(targetOf(to), { ...more, type: 'note', n: context.sent + at });
  enqueue.assign({ sent: context.sent + count });
}) } } });
const explode = ({ event: { n, poison, how, file } }) => {
  if (n !== poison) return;
  if (how === 'exit') process.exit(1);
  if (how === 'kill') process.kill(process.pid, 'SIGKILL');
  writeFileSync(file, '');
  for (;;);
};
// The context has the ranges of consecutive numbers that have arrived.
const note = assign(({ context: { seen }, event: { n } }) => {
  const [first, last] = seen.at(-1) ?? [];
  return { seen: n === last + 1 ? seen.with(-1, [first, n]) : [...seen, [n, n]] };
});
const sinkWith = (type, state = 'open') =>
  createMachine({ id: 'sink', context: { seen: [] }, initial: state, states: { [state]: {} }, on: { [type]: { actions: [explode, note] } } });
const from = { machine: relay, persist: true };
const sink = { machine: sinkWith('note'), persist: true };
`;
const moduleOf = (fields: string) => `${MACHINES}export default defineSystem({ ${fields} });`;
const MODULES = {
  main: moduleOf('actors: { from, to: sink }, families: { box: sink }'),
  alone: moduleOf('actors: { from }'),
  lossy: moduleOf("actors: { from, to: sink }, families: { box: sink }, lossy: ['to', 'box']"),
  volatile: moduleOf('actors: { to: { ...sink, persist: false } }'),
  renamed: moduleOf(`actors: { from, to: { ...sink, machine: sinkWith('memo') } },
    families: { box: { ...sink, machine: sinkWith('note', 'renamed') } }`),
};
const SHARED = { shareThreads: true };

const refOf = (system: any, name: string) =>
  system.actors[name] ?? system.families.box.get(name.slice(4));
const send = (system: any, to: string, more: object = {}) =>
  system.actors.from.send({ type: 'relay', to, ...more }, FOREVER);
const lettersOf = async (system: any) =>
  (await system.deadLetters.list()).map(
    (it: any) => `${it.receiver} ${it.event.n} ${it.error.code}`,
  );
const isQuiet = (system: any) => until(() => system.health().actors.from.outgoing === 0);

/** Waits for the number `last`, and returns all ranges. */
async function seenUpTo(system: any, name: string, last: number) {
  const has = ({ context }: any) => context.seen.some((it: number[]) => it[1] === last);
  return (await refOf(system, name).waitFor(has)).context.seen;
}

repeatTest(
  'links: more messages than a mailbox holds wait for a receiver that is down',
  async (t) => {
    const system = await starterOf(t, MODULES)('main', SHARED);
    await system.kill('to');
    for (let count = 0; count < 70; count++) await send(system, 'to', { count: 1000 });
    t.has(system.health().actors.to, { waiting: 70_000, dropped: 0 });
    await system.restart('to');
    t.same(await seenUpTo(system, 'to', 70_000), [[1, 70_000]]);
    await isQuiet(system);
    t.has(system.health().actors.to, { waiting: 0, dropped: 0 });
    t.same(system.logs(), []);
  },
);

test('links: loss, duplicates, reordering and a cut only delay messages', async (t) => {
  const system = await starterOf(t, MODULES)('main', SHARED);
  const delay = { kind: 'uniform', minMicros: 0, maxMicros: 5000 };
  for (const [a, b] of [
    ['from', 'box'],
    ['box', 'from'],
  ]) {
    system.network.setLink(a, b, { dropPpm: 200_000, duplicatePpm: 200_000, delay, reorder: true });
  }
  for (let count = 0; count < 200; count++) await send(system, 'box#A');
  system.network.disconnect('box');
  await send(system, 'box#A');
  system.network.connect('box');
  t.same(await seenUpTo(system, 'box#A', 201), [[1, 201]]);
  t.equal(system.health().families.box.dropped, 0);
});

test('links: a backup under load has each message once', async (t) => {
  const start = starterOf(t, MODULES);
  const system = await start('main');
  const folder = t.testdir();
  let isLoaded = true;
  const callers = Array.from({ length: 4 }, async () => {
    while (isLoaded) await send(system, 'to', { count: 3 });
  });
  await system.actors.to.waitFor(({ context }: any) => context.seen.length > 0);
  const paths = ['a', 'b', 'c'].map((it) => join(folder, it));
  for (const path of paths) await system.backup(path);
  isLoaded = false;
  await Promise.all(callers);
  for (const dataDir of paths) {
    const restored = await start('main', { ...SHARED, dataDir });
    await send(restored, 'to');
    const { sent } = (await restored.actors.from.getSnapshot()).context;
    t.same([await seenUpTo(restored, 'to', sent), restored.logs()], [[[1, sent]], []]);
    await restored.close();
  }
});

test('links: a deploy keeps the messages that the new code cannot handle', async (t) => {
  const start = starterOf(t, MODULES);
  const options = { ...SHARED, skipIncompatible: true };
  let system = await start('main', options);
  await send(system, 'box#A');
  await send(system, 'to');
  await isQuiet(system);
  await Promise.all([system.kill('to'), system.kill('box')]);
  await send(system, 'to');
  await send(system, 'box#A');
  const backup = join(t.testdir(), 'backup');
  await system.backup(backup);
  await system.close();
  t.same((await checkDeploy({ module: start.pathOf('renamed'), backup })).warnings, [
    "up to 1 pending 'note' messages go to 'to', which no longer handles them, so they become dead letters",
  ]);
  t.equal((await checkDeploy({ module: start.pathOf('alone'), backup })).warnings.length, 2);

  system = await start('renamed', options);
  await isQuiet(system);
  t.same(await lettersOf(system), ['to 3 EVENT_IGNORED']);
  t.equal(system.health().families.box.waiting, 1, 'the incompatible member has a held message');
  await system.kill('to');
  await send(system, 'to');
  await system.close();

  system = await start('alone', options);
  const [removed] = await system.deadLetters.list();
  t.has(removed, { receiver: 'to', event: { n: 5 }, error: { code: 'NO_SUCH_ACTOR' } });
  await t.rejects(system.deadLetters.retry(removed.id), { code: 'NO_SUCH_ACTOR' });
  await system.close();

  system = await start('main', options);
  for (const { id } of await system.deadLetters.list()) await system.deadLetters.retry(id);
  t.same(await seenUpTo(system, 'box#A', 4), [
    [1, 1],
    [4, 4],
  ]);
  t.same(await seenUpTo(system, 'to', 5), [
    [2, 3],
    [5, 5],
  ]);
});

test('links: a receiver that a deploy has made lossy gets its pending messages', async (t) => {
  const start = starterOf(t, MODULES);
  const first = await start('main', SHARED);
  await send(first, 'to');
  await first.kill('to');
  await send(first, 'to', { count: 2 });
  await first.close();
  t.same(await seenUpTo(await start('lossy', SHARED), 'to', 3), [[1, 3]]);
});

for (const name of ['to', 'box#A']) {
  test(`links: a message that ends the thread of ${name} is a dead letter`, async (t) => {
    const system = await starterOf(t, MODULES)('main', SHARED);
    await send(system, name, { count: 10, poison: 5, how: 'exit' }).catch(() => {});
    t.same(await seenUpTo(system, name, 10), [
      [1, 4],
      [6, 10],
    ]);
    t.same(await lettersOf(system), [`${name} 5 STEP_FAILED`]);
    const [{ id }] = await system.deadLetters.list();
    await t.rejects(system.deadLetters.retry(id), { code: 'ACTOR_FAILED' });
    t.equal((await lettersOf(system)).length, 1);
  });
}

repeatTest('links: several messages that end their thread make no actor fail', async (t) => {
  const system = await starterOf(t, MODULES)('main', SHARED);
  await system.kill('box');
  for (const poison of [1, 2, 3, 0]) await send(system, 'box#A', { poison, how: 'exit' });
  await system.restart('box').catch(() => {});
  t.same(await seenUpTo(system, 'box#A', 4), [[4, 4]]);
  t.equal((await lettersOf(system)).length, 3);
});

test('links: a message that hangs its thread is a dead letter after two restarts', async (t) => {
  const system = await starterOf(t, MODULES)('main');
  const file = join(t.testdir(), 'hangs');
  await send(system, 'to', { count: 3, poison: 2, file });
  for (let count = 0; count < 2; count++) {
    await until(() => existsSync(file));
    await system.kill('to');
    rmSync(file);
    await system.restart('to');
  }
  t.same(await seenUpTo(system, 'to', 3), [
    [1, 1],
    [3, 3],
  ]);
});

repeatTest('links: a message that ends the process is a dead letter, and no other', async (t) => {
  const start = starterOf(t, MODULES);
  const dataDir = join(t.testdir(), 'data');
  const first = await start('main', { ...SHARED, dataDir });
  await Promise.all([first.kill('to'), first.kill('box')]);
  await send(first, 'to', { count: 10, poison: 5, how: 'kill' });
  await send(first, 'box#A', { count: 10 });
  await first.close();
  const program = start.pathOf('program');
  writeFileSync(
    program,
    `import { startSystem } from 'conclave/system';
const system = await startSystem({ module: process.argv[2], dataDir: process.argv[3], shareThreads: true });
await system.actors.to.waitFor(({ context }) => context.seen.at(-1)?.[1] === 10);
await system.close();`,
  );
  let deaths = 0;
  const run = () => spawnSync(process.execPath, [program, start.pathOf('main'), dataDir]);
  while (deaths < 10 && run().signal === 'SIGKILL') deaths++;
  t.equal(deaths, 4);
  const last = await start('main', { ...SHARED, dataDir });
  t.same(await seenUpTo(last, 'to', 10), [
    [1, 4],
    [6, 10],
  ]);
  t.same(await seenUpTo(last, 'box#A', 20), [[11, 20]]);
  t.same(await lettersOf(last), ['to 5 STEP_FAILED']);
});

/** Starts the servers `a` and `b`. Each start of one connects it to the other. */
function serversOf(t: Test) {
  const start = starterOf(t, MODULES);
  const folder = t.testdir();
  const running: Record<string, any> = {};
  return async (server: 'a' | 'b', module: string, data: string = server) => {
    const name = server === 'a' ? 'b' : 'a';
    await running[server]?.close({ drainMs: 0 });
    const other = running[name];
    const options = { ...SHARED, server, listen: '127.0.0.1:0', dataDir: join(folder, data) };
    const system = await start(module, options);
    running[server] = Object.assign(system, { folder });
    if (other === undefined) return system;
    other.servers.forget(server);
    other.servers.add(server, `127.0.0.1:${system.servers.port}`);
    system.servers.add(name, `127.0.0.1:${other.servers.port}`);
    return system;
  };
}

test('links: messages wait for another server, and a restore reports its gap', async (t) => {
  const start = serversOf(t);
  let a = await start('a', 'alone');
  await send(a, 'to@b', { count: 2 });
  await send(a, 'nobody@b');
  let b = await start('b', 'main');
  t.same(await seenUpTo(b, 'to', 2), [[1, 2]]);
  await isQuiet(a);
  t.same(await lettersOf(a), ['nobody@b 3 NO_SUCH_ACTOR']);
  await a.backup(join(a.folder, 'old a'));
  await b.backup(join(b.folder, 'old b'));
  await send(a, 'to@b');
  await isQuiet(a);

  b = await start('b', 'main', 'old b');
  await send(a, 'to@b');
  t.same(await seenUpTo(b, 'to', 5), [
    [1, 2],
    [5, 5],
  ]);
  await until(() => b.logs().length > 0);
  t.match(b.logs()[0], /'to' has older data .* from 'from@a' may be lost/);
  a = await start('a', 'alone', 'old a');
  await send(a, 'to@b', { count: 3 });
  t.same(await seenUpTo(b, 'to', 6), [
    [1, 2],
    [5, 5],
    [4, 6],
  ]);
  await until(() => b.logs().length > 1);
  t.match(b.logs()[1], /'from@a' has older data/);
});

repeatTest(
  'links: an actor without persist on another server gets messages at most once',
  async (t) => {
    const start = serversOf(t);
    const a = await start('a', 'alone');
    const b = await start('b', 'volatile');
    await send(a, 'to@b', { count: 3 });
    t.same(await seenUpTo(b, 'to', 3), [[1, 3]]);
    await b.kill('to');
    await send(a, 'to@b');
    await isQuiet(a);
    t.same(await lettersOf(a), []);

    const reliable = await start('b', 'main');
    await send(a, 'to@b');
    await send(a, 'application@b');
    t.same([await seenUpTo(reliable, 'to', 5), reliable.logs()], [[[5, 5]], []]);
    await isQuiet(a);
    t.same(await lettersOf(a), []);
  },
);
