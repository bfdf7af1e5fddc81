import { existsSync, readdirSync } from 'node:fs';
import { join } from 'node:path';
import { t as file, test } from 'tap';
import { ActorSystem } from '../../../src/runtime/system/actor-system.js';
import { projectWith } from '../../tools/cli/user-project.js';
import { until } from '../../until.js';
import { rejection, scene, UNRULY } from './host-actors.js';

file.setTimeout(0);

const QUICK = { supervision: { backoffMs: 5 } };

test('host: every kind of crash restarts the actor and has no other effect', async (t) => {
  const { system, event, tell, ask, events } = await scene(t);
  await system.spawn({ name: 'bystander', module: UNRULY });
  const limits = { maxOldGenerationSizeMb: 24, maxYoungGenerationSizeMb: 4 };
  await system.spawn({ name: 'a', module: UNRULY, limits, supervision: { backoffMs: 5 } });
  const deaths = [
    ['throw', /told to: now/],
    ['throwFunction', /what no clone takes/],
    ['exit', /exit/],
    ['reject', /nobody waits for this/],
    ['exhaust', /memory/],
  ] as const;
  let incarnation = 1;
  for (const [verb, reason] of deaths) {
    tell('a', verb, 'now');
    const exited = await event('exited', (e) => e.actor === 'a' && e.incarnation === incarnation);
    t.equal(exited.death.cause, 'failed', verb);
    t.match(exited.death.error?.message, reason, verb);
    t.equal(exited.restartInMs, 5 * 2 ** (incarnation - 1), 'pauses double');
    incarnation++;
    await event('spawned', (e) => e.actor === 'a' && e.incarnation === incarnation);
    t.same(await ask('a', 'ping'), ['a', incarnation]);
  }
  t.same(await ask('bystander', 'ping'), ['bystander', 1]);
  tell('a', 'throw', 'once too often');
  const last = await event('exited', (e) => e.incarnation === incarnation);
  t.equal(last.restartInMs, undefined, 'the sixth death within the window is the last');
  t.equal(events.filter((e) => e.type === 'exited').length, 6);
  t.match(await rejection(system.stats('a')), { code: 'ACTOR_FAILED' });
  await system.restart('a');
  t.same(await ask('a', 'ping'), ['a', 7], 'the operator can still restart it');
});

test('host: an actor whose disk is full comes back by itself, however often it dies', async (t) => {
  const { system, event, tell, ask } = await scene(t);
  await system.spawn({ name: 'a', module: UNRULY, supervision: { backoffMs: 1, restartsMax: 2 } });
  for (let incarnation = 1; incarnation <= 6; incarnation++) {
    tell('a', 'fillDisk');
    const exited = await event('exited', (e) => e.incarnation === incarnation);
    t.equal(exited.restartInMs, 2 ** (incarnation - 1));
    await event('spawned', (e) => e.incarnation === incarnation + 1);
  }
  t.same(await ask('a', 'ping'), ['a', 7]);
});

test("host: the operator's latest command overrides the supervisor and earlier commands", async (t) => {
  const { system, event, tell, ask, events } = await scene(t);
  const slow = { supervision: { backoffMs: 50 } };
  await system.spawn({ name: 'a', module: UNRULY, ...slow });
  tell('a', 'throw', 'now');
  await event('exited', (e) => e.restartInMs === 50);
  await system.kill('a');
  await system.spawn({ name: 'b', module: UNRULY });
  await system.kill('b');
  t.match(events.at(-1), { type: 'exited', actor: 'b', death: { cause: 'killed' } });
  t.equal(system.incarnationOf('a'), 1, 'killed in the supervisor’s pause, it stays dead');
  t.match(await rejection(system.spawn({ name: 'b', module: UNRULY })), { code: 'NAME_IN_USE' });

  const first = rejection(system.restart('a'));
  const second = system.restart('a');
  t.match(await first, { code: 'ACTOR_FAILED', message: /later command/ });
  await second;
  t.equal(system.incarnationOf('a'), 2, 'two concurrent restarts create one incarnation');
  t.same(await ask('a', 'ping'), ['a', 2]);

  tell('a', 'throw', 'again');
  await event('exited', (e) => e.incarnation === 2);
  await Promise.all([rejection(system.restart('a')), system.kill('a')]);
  t.equal(system.incarnationOf('a'), 2, 'a kill ends the restart before it');
  await system.stop('a');
  await system.spawn({ name: 'a', module: UNRULY });
  t.same(await ask('a', 'ping'), ['a', 3], 'a reused name keeps its incarnation count');
});

test('host: a failed spawn reports its cause and frees the name', async (t) => {
  const { system, events, ask } = await scene(t);
  const missing = new URL('./no-such-module.js', import.meta.url);
  const bad = [
    [{ name: 'a', module: missing }, /actor 'a': .*no-such-module/],
    [{ name: 'a', module: UNRULY, exportName: 'none' }, /does not export a binding 'none'/],
    [{ name: 'a', module: UNRULY, exportName: 'notABinding' }, /'notABinding'/],
    [{ name: 'a', module: UNRULY, input: { no: () => 1 } }, /not plain data/],
  ] as const;
  for (const [spec, message] of bad) {
    t.match(await rejection(system.spawn(spec)), { code: 'ACTOR_FAILED', message });
  }
  const thrower = 'data:text/javascript,throw new Error("bad module")';
  t.match(await rejection(system.spawn({ name: 'a', module: thrower })), {
    code: 'ACTOR_FAILED',
    message: /bad module/,
  });
  t.notOk(events.some((e) => e.type === 'exited' && e.restartInMs !== undefined));
  await system.spawn({ name: 'a', module: UNRULY });
  t.match(await ask('a', 'ping'), ['a', Number]);
  t.match(await rejection(system.spawn({ name: 'watcher', module: UNRULY })), {
    code: 'NAME_IN_USE',
  });
  t.throws(() => system.endpoint('a'), { code: 'NAME_IN_USE' });
  const twice = { name: 'c', module: UNRULY };
  t.match(await rejection(system.spawnTogether([twice, twice])), { code: 'NAME_IN_USE' });
  t.match(await rejection(system.kill('nobody')), { code: 'NO_SUCH_ACTOR' });
});

test('host: a failed boot during a restart is handled like any other crash', async (t) => {
  const { system, event, tell, ask } = await scene(t);
  const bootFailures = new SharedArrayBuffer(4);
  await system.spawn({ name: 'a', module: UNRULY, input: { bootFailures }, ...QUICK });
  new Int32Array(bootFailures)[0] = 2;
  tell('a', 'throw', 'now');
  await event('spawned', (e) => e.incarnation === 4);
  t.same(await ask('a', 'ping'), ['a', 4], 'two boots failed, the third did not');
});

test('host: actors that share a thread start, crash and stop together', async (t) => {
  const { system, event, tell, ask } = await scene(t);
  const specs = ['a', 'b', 'c'].map((name) => ({ name, module: UNRULY }));
  await system.spawnTogether(specs, QUICK);
  const before = await system.stats('a');
  t.same(
    before.actors.map(({ name }) => name),
    ['a', 'b', 'c'],
  );
  tell('b', 'throw', 'now');
  for (const name of ['a', 'b', 'c']) {
    const { death } = await event('exited', (e) => e.actor === name);
    t.match(death, { cause: 'failed', actor: 'b' }, 'the one that threw is named');
    await event('spawned', (e) => e.actor === name && e.incarnation === 2);
    t.same(await ask(name, 'ping'), [name, 2]);
  }
  await system.kill('c');
  t.match(await event('exited', (e) => e.actor === 'a' && e.incarnation === 2), {
    death: { cause: 'killed' },
  });
  await system.restart('b');
  t.same(await ask('a', 'ping'), ['a', 3]);
  await system.stop('a');
  t.throws(() => system.stats('c'), { code: 'NO_SUCH_ACTOR' });
  await system.spawn({ name: 'c', module: UNRULY });
  t.same(await ask('c', 'ping'), ['c', 4]);
});

test('host: an actor pauses between turns; messages queue, and a timer fires late and once', async (t) => {
  const { system, ask, tell, event, watcher } = await scene(t);
  const word = new SharedArrayBuffer(4);
  const count = new Int32Array(word);
  await system.spawn({ name: 'a', module: UNRULY, input: { word } });
  await system.spawn({ name: 'b', module: UNRULY });
  tell('a', 'count');
  await ask('a', 'arm', 500_000);
  const due = system.now() + 500_000;
  const [, turnsBefore] = (await ask('a', 'about')) as number[];
  system.pause('a');
  const answers = [ask('a', 'about'), ask('a', 'about')];
  let isAnswered = false;
  void answers[0]?.then(() => {
    isAnswered = true;
  });
  // The actor pauses at the latest when the first message wakes it. Its interval then stops
  // counting.
  for (let last = -1; last !== count[0] || system.now() < due;) {
    last = count[0] as number;
    await new Promise((resolve) => setTimeout(resolve, 60));
  }
  await ask('b', 'ping');
  t.notOk(isAnswered, 'no turn while paused');
  system.resume('a');
  const [, turns, timers] = (await answers[1]) as number[];
  t.equal(turns, (turnsBefore as number) + 1, 'both messages came in one turn');
  t.equal(timers, 0, 'messages go before timers');
  t.same((await ask('a', 'about'))[2], 1, 'the timer fired once');

  system.pause('a');
  const unanswered = rejection(ask('a', 'write', 1, 10));
  await system.kill('a');
  await system.restart('a');
  t.same(await ask('a', 'about'), [2, 1, 0], 'a paused actor dies, and its pause with it');
  system.pause('a');
  await system.stop('a');
  t.match(await event('exited', ({ incarnation }) => incarnation === 2), {
    death: { cause: 'stopped' },
  });
  watcher.close();
  t.match(await unanswered, { code: 'CLOSED' });
});

test('host: a finished actor first sends the messages that wait for a slow disk', async (t) => {
  const dataDir = join(projectWith(t, {}), 'data');
  const { system, event, events, ask, tell } = await scene(t, { dataDir });
  const module = new URL('../../fixtures/slow-finisher.js', import.meta.url);
  await system.spawn({ name: 'a', module });
  // After one slow sync, the next one runs in the background.
  t.same(await ask('a', 'first'), ['first']);
  const last = ask('a', 'last');
  await event('log', ({ message }) => message === 'stored 2');
  tell('a', 'late');
  t.same(await last, ['last']);
  t.match(await event('exited'), { death: { cause: 'finished' } });
  t.notMatch(JSON.stringify(events), /stored 3/, 'it takes no step while it waits');
});

test('host: a finished actor leaves its shared thread to the others', async (t) => {
  const { system, event, tell, ask } = await scene(t);
  const sharedThread = { index: 0, limits: {} };
  for (const name of ['final', 'other']) await system.spawn({ name, module: UNRULY, sharedThread });
  tell('final', 'end');
  t.match(await event('exited'), { actor: 'final', death: { cause: 'finished' } });
  t.throws(() => system.stats('final'), { code: 'NO_SUCH_ACTOR' }, 'its name is free');
  await t.resolves(ask('other', 'ping'));
});

test('host: an actor that does not stop is killed, and close() works in any state', async (t) => {
  const { system, event, tell, ask } = await scene(t);
  const word = new SharedArrayBuffer(4);
  await system.spawn({ name: 'spinner', module: UNRULY, input: { word }, stopTimeoutMs: 50 });
  await system.spawn({ name: 'clinger', module: UNRULY, stopTimeoutMs: 50 });
  await system.spawn({ name: 'thrower', module: UNRULY, ...QUICK });
  await system.spawn({ name: 'killed', module: UNRULY });
  await system.spawn({ name: 'paused', module: UNRULY });
  await system.spawn({ name: 'final', module: UNRULY });
  tell('final', 'end');
  t.match(await event('exited', (e) => e.actor === 'final'), { death: { cause: 'finished' } });
  t.throws(() => system.stats('final'), { code: 'NO_SUCH_ACTOR' }, 'its name is free');
  await ask('clinger', 'ping');
  tell('spinner', 'spin');
  tell('clinger', 'clingOn');
  tell('thrower', 'throw', 'now');
  while (new Int32Array(word)[0] === 0) await new Promise((resolve) => setImmediate(resolve));
  system.pause('paused');
  const booting = rejection(system.spawn({ name: 'booting', module: UNRULY }));
  const restarting = rejection(system.restart('killed'));
  const closings = [system.close(), system.close()];
  await Promise.all(closings);
  t.equal(closings[0], closings[1]);
  t.match((await booting).code ?? 'booted', /ACTOR_FAILED|booted/);
  t.match((await restarting).code, /CLOSED|ACTOR_FAILED/);
  const { death } = await event('exited', (e) => e.actor === 'spinner');
  t.equal(death.cause, 'killed');
  t.match(await rejection(system.spawn({ name: 'x', module: UNRULY })), { code: 'CLOSED' });
  t.throws(() => system.endpoint('y'), { code: 'CLOSED' });
});

test('host: a log line with unusual fields arrives and causes no crash', async (t) => {
  const { system, event, ask } = await scene(t);
  await system.spawn({ name: 'a', module: UNRULY });
  await ask('a', 'log');
  t.match(await event('log'), { actor: 'a', level: 'info', message: 'a line' });
  t.same(await ask('a', 'ping'), ['a', 1]);
});

test('host: spawns and kills at any instant leak no thread or port', async (t) => {
  const { system, ask, tell } = await scene(t);
  await system.spawn({ name: 'peer', module: UNRULY });
  const round = async (instant: number): Promise<void> => {
    const booted = rejection(system.spawn({ name: 'a', module: UNRULY }));
    if (instant % 3 > 0) await new Promise((resolve) => setTimeout(resolve, 5 * (instant % 9)));
    tell('a', 'ping');
    await system.kill('a');
    await booted;
    await system.stop('a');
  };
  await round(1);
  const before = { ports: portCount(), threads: threadCount() };
  for (let i = 0; i < 30; i++) await round(i);
  await ask('peer', 'ping');
  // Piscina ends a thread that was aborted during startup a moment later. A leak makes this test
  // time out.
  while (portCount() > before.ports || threadCount() > before.threads) {
    await new Promise((resolve) => setTimeout(resolve, 20));
  }
  t.ok(portCount() <= before.ports && threadCount() <= before.threads);
  await system.close();
  await until(() => portCount() <= 0);
});

/** Threads of this process as the system counts them; 0 where it does not say. */
function threadCount(): number {
  return existsSync('/proc/self/task') ? readdirSync('/proc/self/task').length : 0;
}

function portCount(): number {
  return process.getActiveResourcesInfo().filter((name) => name === 'MessagePort').length;
}

test('host: a wrong preset leaves nothing behind', async (t) => {
  const dataDir = t.testdir();
  const network = { preset: 'no such' as 'wan' };
  await t.rejects(ActorSystem.start({ network, dataDir }), { message: /no preset/ });
  const system = await ActorSystem.start({ dataDir });
  await system.close();
});
