/** The rules of `startSystem` for bad input, a slow application and the end of a callback. */
import { once } from 'node:events';
import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'tap';
import { BACKLOG_MAX } from '../../../src/services/system/threads/feed.js';
import { until } from '../../until.js';
import { FOREVER, starterOf } from './module-project.js';

const go = { type: 'go' };

test('startSystem: a bad module, option or reply has its own error', async (t) => {
  const start = starterOf(t, {
    throwing: "throw new Error('no database');",
    empty: 'export const nothing = 1;',
    app: 'export default defineSystem({ actors: { a: { machine: createMachine({}), persist: false } } });',
  });
  await t.rejects(start('throwing'), { code: 'APP', message: /no database/ });
  await t.rejects(start('empty'), { code: 'USAGE' });
  const system = await start('app', { server: 'one', listen: '127.0.0.1:0' });
  for (const timeoutMs of ['5', -1, Number.NaN]) {
    await t.rejects(system.actors.a.send(go, { timeoutMs }), { code: 'USAGE' });
  }
  const raw = system.actorSystem.endpoint('raw');
  raw.onMessage = (request: unknown) =>
    raw.reply(request, { kind: 'custom', payload: Uint8Array.of(1) });
  await t.rejects(system.remote('raw@one').ask(go, FOREVER), { code: 'APP', reason: 'unanswered' });
});

test('startSystem: a slow listener loses no event, and an unreadable snapshot gets a warning', async (t) => {
  const start = starterOf(t, {
    app: `
const burst = Array(${3 * BACKLOG_MAX}).fill(emit({ type: 'tick' }));
const machine = createMachine({ context: {}, on: { go: { actions: burst }, spoil: { actions: assign({ id: Symbol() }) } } });
export default defineSystem({ actors: { a: { machine, persist: false } } });`,
  });
  let count = 0;
  // The listener is slower than the actor, which therefore reaches the limit of its backlog.
  const onEmit = () => structuredClone(Array(2000).fill(count++));
  const { actors } = await start('app', { onEmit, onSnapshot() {} });
  await actors.a.send(go, FOREVER);
  await until(() => count === 3 * BACKLOG_MAX);
  const warning = once(process, 'warning');
  await actors.a.send({ type: 'spoil' }, FOREVER);
  t.match(await warning, [{ code: 'CONCLAVE_SNAPSHOT' }]);
});

test('startSystem: close runs the cleanup of a callback', async (t) => {
  const folder = t.testdir();
  const start = starterOf(t, {
    app: `import { writeFileSync } from 'node:fs';
const src = fromCallback(({ input }) => () => writeFileSync(${JSON.stringify(folder)} + '/' + input, ''));
const machine = createMachine({ invoke: { src, input: ({ self }) => self.id } });
export default defineSystem({ actors: { named: { machine, persist: false } }, families: { room: { machine, persist: false } } });`,
  });
  const system = await start('app');
  await system.families.room.get('a').send(go, FOREVER);
  await system.close();
  t.ok(['named', 'room#a'].every((it) => existsSync(join(folder, it))));
});

test('startSystem: with a data directory, each actor and family must set persist', async (t) => {
  const start = starterOf(t, {
    app: `const machine = createMachine({});
export default defineSystem({
  actors: { silent: { machine }, volatile: { machine, persist: false } },
  families: { stored: { machine, persist: true }, wallet: { machine } },
});`,
  });
  const dataDir = join(t.testdir(), 'data');
  const message = /'persist' is missing for 'silent', 'wallet';/;
  await t.rejects(start('app', { dataDir }), { code: 'USAGE', message });
  t.notOk(existsSync(dataDir));
});

test('startSystem: an actor on its own thread gets copies of the data in its module', async (t) => {
  const start = starterOf(t, {
    app: `const [initial, input] = [{ items: [] }, { items: [] }];
const machine = createMachine({ context: initial, on: {
  add: { actions: ({ context }) => context.items.push('tea') },
  clear: { actions: assign({ items: [] }) },
  read: { actions: sendTo(sender, ({ context }) => ({ type: 'lists', lists: [context, initial, input] })) },
} });
const given = createMachine({ ...machine.config, context: ({ input }) => input });
export default defineSystem({ actors: { plain: { machine, persist: false }, stored: { machine: given, input, persist: true } } });`,
  });
  const { actors } = await start('app');
  for (const actor of [actors.plain, actors.stored]) {
    for (const type of ['add', 'clear', 'add', 'clear']) await actor.send({ type }, FOREVER);
    t.same((await actor.ask({ type: 'read' }, FOREVER)).lists, Array(3).fill({ items: [] }));
  }
});
