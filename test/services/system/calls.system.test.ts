/** Calls on real threads: restarts before a reply, fatal steps, and other servers. */
// biome-ignore-all lint/suspicious/noExplicitAny: the modules have no types.
import { test } from 'tap';
import { FOREVER, starterOf } from './module-project.js';

/** `exitAfterWrite` ends the thread when the step is stored, just before its reply would leave. */
const MODULES = {
  main: `import { existsSync, writeFileSync } from 'node:fs';
const exitOnce = fromCallback(({ receive }) => receive(({ file }) => {
  if (existsSync(file)) return;
  writeFileSync(file, '');
  process.exit(1);
}));
const count = assign({ count: ({ context }) => context.count + 1 });
const reply = sendTo(sender, ({ context }) => ({ type: 'count', count: context.count }));
const machine = createMachine({
  context: { count: 0 },
  invoke: { id: 'exit', src: exitOnce },
  on: {
    add: { actions: [count, reply] },
    exitAfterWrite: { actions: [count, forwardTo('exit'), reply] },
    exit: { actions: () => process.exit(1) },
  },
});
export default defineSystem({
  actors: { one: { machine, persist: true }, plain: { machine, persist: false } },
  families: { box: { machine, persist: true } },
});`,
};
const SHARED = { shareThreads: true };
const add = { type: 'add' };
const upTo = (count: number) => Array.from({ length: count }, (_, at) => at + 1);
const countsOf = async (asks: Promise<any>[]) => (await Promise.all(asks)).map((it) => it.count);

for (const name of ['one', 'box']) {
  const refOf = (system: any) => system.actors[name] ?? system.families.box.get('A');

  test(`calls: those to ${name} apply once and in order through restarts`, async (t) => {
    const system = await starterOf(t, MODULES)('main', SHARED);
    const ref = refOf(system);
    const asks = [ref.ask(add, FOREVER)];
    asks.push(ref.ask({ type: 'exitAfterWrite', file: `${t.testdir()}/exited` }, FOREVER));
    for (let restarts = 0; restarts < 4; restarts++) {
      for (let count = 0; count < 200; count++) asks.push(ref.ask(add, FOREVER));
      await asks.at(-150);
      await system.restart(name);
    }
    t.same(await countsOf(asks), upTo(802));
    t.equal((await ref.getSnapshot()).context.count, 802);
    t.ok(system.events.some((it: any) => it.death?.cause === 'failed'));
  });

  test(`calls: one that ends the thread of ${name} is rejected, and no other`, async (t) => {
    const system = await starterOf(t, MODULES)('main', SHARED);
    const ref = refOf(system);
    const asks = [];
    const rejections = [];
    for (let count = 0; count < 2; count++) {
      asks.push(ref.ask(add, FOREVER));
      const fatal = ref.send({ type: 'exit' }, { ...FOREVER, idempotencyKey: 'a' });
      rejections.push(t.rejects(fatal, { code: 'STEP_FAILED', message: /ended the thread/ }));
    }
    asks.push(ref.ask(add, FOREVER));
    t.same(await countsOf(asks), [1, 2, 3]);
    await Promise.all(rejections);
  });
}

test('calls: those to another server outlast a restart there, and take keys', async (t) => {
  const start = starterOf(t, MODULES);
  const a = await start('main', { ...SHARED, server: 'a', listen: '127.0.0.1:0' });
  const b = await start('main', { ...SHARED, server: 'b', listen: '127.0.0.1:0' });
  a.servers.add('b', `127.0.0.1:${b.servers.port}`);
  b.servers.add('a', `127.0.0.1:${a.servers.port}`);
  await Promise.all([a.servers.connected('b'), b.servers.connected('a')]);
  const ref = a.remote('box@b', 'A');
  const asks = [ref.ask(add, FOREVER)];
  await asks[0];
  await b.kill('box');
  asks.push(ref.ask(add, FOREVER), ref.ask(add, FOREVER));
  await a.remote('one@b').send(add, FOREVER);
  await b.restart('box');
  const keyed = { ...FOREVER, idempotencyKey: 'a' };
  asks.push(ref.ask(add, keyed));
  await Promise.all(asks);
  asks.push(b.families.box.get('A').ask(add, keyed));
  t.same(await countsOf(asks), [1, 2, 3, 4, 4]);
  await t.rejects(a.remote('plain@b').send(add, keyed), { code: 'USAGE', message: /persist/ });
});
