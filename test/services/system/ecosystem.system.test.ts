// biome-ignore-all lint/suspicious/noExplicitAny: the modules have no types.
/** Idioms of XState and of Node.js programs, on real threads. */
import { spawnSync } from 'node:child_process';
import { test } from 'tap';
import { projectWith } from '../../tools/cli/user-project.js';
import { FOREVER, starterOf } from './module-project.js';

test('ecosystem: a machine has one result as an actor, with persist and as a member', async (t) => {
  const start = starterOf(t, {
    shop: `
const ROLE = Object.freeze({ guest: Object.freeze({ rank: 0 }), admin: Object.freeze({ rank: 9 }) });
const hall = { name: 'hall' };
const initial = { items: [], role: ROLE.guest, room: hall, seats: new Map([[hall, 5]]) };
const src = fromPromise(async ({ input }) => [input.role === ROLE.admin, input.seats.get(input.room), input.items.length]);
const machine = createMachine({
  context: initial,
  initial: 'idle',
  states: {
    idle: { on: { go: { target: 'busy', actions: [assign(initial), assign({ role: ROLE.admin })] } } },
    busy: { invoke: { src, input: ({ context }) => context, onDone: { target: 'done', actions: assign({ result: ({ event }) => event.output }) } } },
    done: {},
  },
});
const specs = { plain: { machine, persist: false }, stored: { machine, persist: true } };
export default defineSystem({ actors: specs, families: { plains: specs.plain, storeds: specs.stored } });`,
  });
  const { actors, families } = await start('shop');
  for (const actor of [
    actors.plain,
    actors.stored,
    families.plains.get('a'),
    families.storeds.get('a'),
  ]) {
    await actor.send({ type: 'go' }, FOREVER);
    const { context } = await actor.waitFor((it: any) => it.matches('done'));
    t.same(context.result, [true, 5, 0], actor.name);
  }
});

test('ecosystem: the lost events of a stopped callback get one warning for each invoke', async (t) => {
  const start = starterOf(t, {
    lines: `
const src = fromCallback(({ sendBack }) => queueMicrotask(() => { for (const type of ['hello', 'line', 'other']) sendBack({ type }); }));
const machine = createMachine({
  initial: 'greeting',
  states: {
    greeting: { invoke: { id: 'first', src }, on: { hello: 'ready' } },
    ready: { invoke: { id: 'second', src }, on: { line: 'done' } },
    done: {},
  },
});
export default defineSystem({ families: { link: { machine, persist: false } } });`,
  });
  const system = await start('lines', { threads: 2 });
  for (const key of 'abcdefgh') {
    await system.families.link.get(key).send({ type: 'open' }, FOREVER);
    await system.families.link.get(key).waitFor((it: any) => it.matches('done'));
  }
  await system.close();
  t.match(system.logs(), [
    /dropped 'line' from the invoke 'first' of 'link#a'.*invoke it in a parent state/,
    /dropped 'other' from the invoke 'second'/,
  ]);
});

test('ecosystem: an observer gets the snapshots, and then the end of its actor', async (t) => {
  const start = starterOf(t, {
    lamp: `
const machine = createMachine({
  initial: 'off',
  states: { off: { on: { go: 'on', break: { actions: () => JSON.parse('{') } } }, on: { type: 'final' } },
});
export default defineSystem({ families: { lamp: { machine, persist: false } } });`,
  });
  const system = await start('lamp', { supervision: { restartsMax: 0 } });
  const observe = (key: string) => {
    const seen: string[] = [];
    return new Promise((resolve) => {
      system.families.lamp.get(key).subscribe({
        next: (it: any) => seen.push(it.value),
        error: (error: any) => resolve([...seen, error.code]),
        complete: () => resolve([...seen, 'complete']),
      });
    });
  };
  const onlyError = new Promise((error) => system.families.lamp.get('b').subscribe({ error }));
  const [finished, failed, absent] = ['a', 'b', 'c'].map(observe);
  await system.families.lamp.get('a').send({ type: 'go' }, FOREVER);
  await t.rejects(system.families.lamp.get('b').send({ type: 'break' }, FOREVER));
  t.same(
    [await finished, await failed],
    [
      ['off', 'on', 'complete'],
      ['off', 'ACTOR_FAILED'],
    ],
  );
  t.same(await observe('a'), ['complete']);
  t.match(await onlyError, { code: 'ACTOR_FAILED' });
  t.equal(await system.families.lamp.get('c').getSnapshot(FOREVER), undefined);
  t.throws(() => system.families.lamp.get('a').subscribe('next'), { code: 'USAGE' });
  await system.close();
  t.same(await absent, ['complete']);
  t.match(system.logs(), [/'lamp#b' crashed, and will not restart/]);
});

test('ecosystem: listeners that throw, unknown options and tracing', async (t) => {
  const cwd = projectWith(t, {
    'preload.mjs': 'globalThis.traced = [...(globalThis.traced ?? []), "preload"];',
    'tracing.mjs': 'globalThis.traced = [...(globalThis.traced ?? []), "import"];',
    'lamp.mjs': `import './tracing.mjs';
import { defineSystem } from 'conclave/system';
import { createMachine } from 'xstate';
const states = { off: { on: { go: 'on' } }, on: {} };
const machine = createMachine({ context: { traced: globalThis.traced }, initial: 'off', states });
export default defineSystem({ actors: { lamp: { machine, persist: false } } });`,
    'main.mjs': `import { once } from 'node:events';
import { startSystem } from 'conclave/system';
const seen = [];
await startSystem({ module: './lamp.mjs', inspect() {} }).catch((it) => console.error(it.message));
const system = await startSystem({ module: './lamp.mjs', onSnapshot: (_, it) => seen.push(it.value) });
const { lamp } = system.actors;
const { traced } = (await lamp.getSnapshot({ timeoutMs: Infinity })).context;
lamp.subscribe(() => { throw new Error('a mistake'); });
lamp.subscribe({ next: (it) => seen.push('next ' + it.value) });
const [[error]] = await Promise.all([once(process, 'uncaughtException'), lamp.send({ type: 'go' }, { timeoutMs: Infinity })]);
await system.close();
console.log(JSON.stringify({ seen, traced, error: error.message }));`,
  });
  const env = { ...process.env, NODE_OPTIONS: '--import ./preload.mjs' };
  const { stdout, stderr } = spawnSync(process.execPath, ['main.mjs'], {
    cwd,
    env,
    encoding: 'utf8',
  });
  t.same(JSON.parse(stdout), {
    seen: ['off', 'next on', 'on'],
    traced: ['preload', 'import'],
    error: 'a mistake',
  });
  t.match(stderr.match(/.*has no option.*/g), [/startSystem has no option 'inspect'/]);
  t.notMatch(stderr, /beforeStart|onSummary|storesRequests/);
});
