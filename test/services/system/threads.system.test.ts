import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { type Test, test } from 'tap';
import { type SystemOptions, senderOf, startSystem } from '../../../src/services/system/index.js';
import { BACKLOG_MAX } from '../../../src/services/system/threads/feed.js';
import type counters from '../../fixtures/counter-system.js';
import { projectWith } from '../../tools/cli/user-project.js';

const module = new URL('../../fixtures/counter-system.js', import.meta.url);
const WRITER = fileURLToPath(new URL('../../fixtures/counter-writer.js', import.meta.url));
const add = { type: 'add' } as const;
const forever = { timeoutMs: Infinity };

async function start(t: Test, options: Partial<SystemOptions> = {}) {
  const { dataDir = join(projectWith(t, {}), 'data') } = options;
  const system = await startSystem<typeof counters>({ module, dataDir, ...options });
  t.teardown(() => system.close());
  return system;
}

test('startSystem: a restart keeps a persistent actor, and resets another', async (t) => {
  const emitted: string[] = [];
  const system = await start(t, { onEmit: (actor) => emitted.push(actor) });
  const { stored, volatile } = system.actors;
  const totals: number[] = [];
  volatile.subscribe(({ context }) => totals.push(context.total));
  for (const name of ['stored', 'volatile'] as const) {
    await system.actors[name].send(add);
    await system.actors[name].getSnapshot();
    await system.kill(name);
    await t.rejects(system.actors[name].getSnapshot({ timeoutMs: 1 }), { code: 'TIMEOUT' });
    await system.restart(name);
  }
  t.same(await stored.ask({ type: 'get' }), { type: 'total', total: 1 });
  t.equal((await volatile.getSnapshot()).context.total, 0);
  // @ts-expect-error: the references are typed.
  await t.rejects(stored.send('add'), { code: 'USAGE' });
  const waiting = t.rejects(
    stored.waitFor(() => false),
    { code: 'CLOSED' },
  );
  await system.close();
  await waiting;
  t.same(totals, [1, 0]);
  t.same(emitted.sort(), ['stored', 'volatile', 'volatile'], 'no entry action runs again');
});

test('startSystem: a subscriber sees every step, and a read sees every awaited send', async (t) => {
  const { actors } = await start(t);
  for (const actor of [actors.stored, actors.volatile]) {
    await actor.getSnapshot();
    const totals: number[] = [];
    actor.subscribe(({ context }) => totals.push(context.total));
    const expected = Array.from({ length: 2 * BACKLOG_MAX }, (_, at) => at + 1);
    await Promise.all(expected.map(() => actor.send(add, forever)));
    t.equal((await actor.getSnapshot(forever)).context.total, expected.length);
    t.equal(totals.join(), expected.join());
  }
});

test('startSystem: promises do real I/O, and a finished actor stays readable', async (t) => {
  const system = await start(t);
  const { stored, volatile, reader } = system.actors;
  const read = async (path: string) => {
    await reader.send({ type: 'read', path });
    return (await reader.waitFor((it) => it.matches('idle'))).context.result;
  };
  t.equal(await read(WRITER), readFileSync(WRITER, 'utf8'));
  t.match(await read(`${WRITER}.missing`), { code: 'ENOENT' });
  await stored.send({ type: 'finish' });
  await volatile.waitFor(({ context }) => context.total === 1);
  await system.restart('stored');
  await t.rejects(stored.ask({ type: 'get' }), { code: 'FINISHED' });
  await t.rejects(
    stored.waitFor(() => false),
    { code: 'FINISHED' },
  );
  system.network.disconnect('stored');
  await t.rejects(stored.send(add, { timeoutMs: 1 }), /no reply to 'add' from 'stored'/);
  t.equal((await stored.getSnapshot()).status, 'done');
});

test('startSystem: callers learn of a crash, and of the end of the restarts', async (t) => {
  const { stored } = (await start(t, { supervision: { restartsMax: 1 }, onEvent() {} })).actors;
  await stored.send(add);
  await t.rejects(stored.send({ type: 'throw' }), /the event 'throw' threw in 'stored': .*JSON/);
  t.equal((await stored.getSnapshot(forever)).context.total, 1);
  const waiting = t.rejects(
    stored.waitFor(() => false),
    { code: 'ACTOR_FAILED' },
  );
  await t.rejects(stored.send({ type: 'throw' }), { code: 'STEP_FAILED' });
  await waiting;
});

test('startSystem: a stored caller cannot receive the reply of a later run', async (t) => {
  const dataDir = join(projectWith(t, {}), 'data');
  const first = await start(t, { dataDir });
  const held = t.rejects(first.actors.stored.ask({ type: 'hold' }, forever), { code: 'CLOSED' });
  await first.actors.stored.send(add);
  await first.close();
  await held;
  const second = await start(t, { dataDir });
  const unanswered = t.rejects(second.actors.stored.ask(add, forever), { code: 'CLOSED' });
  await second.actors.stored.send({ type: 'release' });
  await second.close();
  await unanswered;
});

test('startSystem: actors and callers reach NAME@SERVER, and any actor may reply', async (t) => {
  const bank = await start(t, { server: 'bank', listen: '127.0.0.1:0' });
  const peers = { bank: `127.0.0.1:${bank.servers.port}` };
  const shop = await start(t, { server: 'shop', listen: '127.0.0.1:0', peers });
  bank.servers.add('shop', `127.0.0.1:${shop.servers.port}`);
  await Promise.all([shop.servers.connected('bank'), bank.servers.connected('shop')]);
  await shop.remote('stored@bank').send(add);
  t.match(await shop.remote('stored@bank').ask({ type: 'get' }), { total: 1 });
  for (const to of ['volatile', 'volatile@bank']) {
    t.equal(senderOf(await shop.actors.stored.ask({ type: 'relay', to })), to);
  }
});

test('startSystem: a killed process loses nothing that an actor has acknowledged', async (t) => {
  const dataDir = join(projectWith(t, {}), 'data');
  const callers = 8;
  let acknowledged = 0;
  for (let kills = 1; kills <= 3; kills++) {
    const child = spawn(process.execPath, [WRITER, dataDir, `${callers}`], {
      stdio: ['ignore', 'pipe', 'inherit'],
    });
    child.stdout.on('data', (dots) => {
      acknowledged += dots.length;
      if (acknowledged > 500 * kills) child.kill('SIGKILL');
    });
    t.same(await once(child, 'close'), [null, 'SIGKILL']);
  }
  const { total } = (await (await start(t, { dataDir })).actors.stored.getSnapshot()).context;
  t.ok(total >= acknowledged && total <= acknowledged + 3 * callers, `${total}, ${acknowledged}`);
});

test('startSystem: it refuses what it cannot run, and keeps the stored state', async (t) => {
  const folder = projectWith(t, {});
  const dataDir = join(folder, 'data');
  const startWith = (state: string, n: number) => {
    const file = join(folder, `${state}${n}.ts`);
    const config = `{ context: { n: ${n} as number }, initial: '${state}', states: { ${state}: {} } }`;
    writeFileSync(
      file,
      `import { defineSystem } from 'conclave/system'; import { createMachine } from 'xstate';
      const machine = createMachine(${config});
      export default defineSystem({ actors: { stored: { machine, persist: true }, b: { machine, persist: false } } });`,
    );
    return start(t, { module: file, dataDir });
  };
  await (await startWith('old', 1)).close();
  await t.rejects(
    startWith('renamed', 2),
    /'stored'.*the state 'old' was removed.*stored state is unchanged/,
  );
  t.match((await (await startWith('old', 3)).actors.stored.getSnapshot()).context, { n: 1 });
  await t.rejects(
    startSystem({ module }),
    /'stored' has 'persist', so startSystem needs a dataDir/,
  );
  await t.rejects(startSystem({ module: './missing.ts' }), /there is no file/);
  await t.rejects(startSystem({ module, datadir: '' } as never), /did you mean 'dataDir'/);
});

test('startSystem: no actor runs if the stored state of another is refused', async (t) => {
  const folder = projectWith(t, {});
  const dataDir = join(folder, 'data');
  const marker = join(folder, 'ran');
  const startWith = (id: string) => {
    const file = join(folder, `${id}.js`);
    writeFileSync(
      file,
      `import { writeFileSync } from 'node:fs';
      import { defineSystem } from 'conclave/system';
      import { createMachine } from 'xstate';
      const entry = () => writeFileSync(${JSON.stringify(marker)}, '${id}');
      const edited = { machine: createMachine({ id: '${id}' }), persist: true };
      export default defineSystem({ actors: { edited, b: { machine: createMachine({ entry }), persist: false } } });`,
    );
    return start(t, { module: file, dataDir });
  };
  await (await startWith('old')).close();
  await t.rejects(startWith('new'), /'edited'.*stored state is unchanged/);
  t.equal(readFileSync(marker, 'utf8'), 'old');
});
