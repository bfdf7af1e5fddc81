/** Promises, callbacks and timers that crash or end their thread, on real threads. */
// biome-ignore-all lint/suspicious/noExplicitAny: the modules have no types.
import { readFileSync, rmSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import type { Test } from 'tap';
import { repeatTest, test } from '../../repeats.js';
import { until } from '../../until.js';
import { FOREVER, starterOf } from './module-project.js';

/** The faults occur while the file `broken` exists. The file `runs` has a line for each run. */
const MODULE = `import { appendFileSync, createReadStream, existsSync } from 'node:fs';
import { setImmediate as nextTurn } from 'node:timers/promises';
import { idempotencyKeyOf } from 'conclave/system';
const isBroken = () => existsSync(new URL('broken', import.meta.url));
const note = (line) => appendFileSync(new URL('runs', import.meta.url), line + '\\n');
const never = () => new Promise(() => {});
const openMissing = () => void createReadStream('missing.pdf').resume();
// Like a pool of connections, this calls all its users in the context of the first one.
let pool;
const usePool = (callback) => {
  if (!pool) setInterval(() => pool.shift()?.(), 1);
  (pool ??= []).push(callback);
};
const faults = {
  stream: () => (openMissing(), never()),
  exit: () => nextTurn().then(() => process.exit(1)),
  wait: never,
  openPool: () => (usePool(() => {}), never()),
  throwInPool: () => (usePool(() => JSON.parse('{')), never()),
  leaveStream: async () => void setTimeout(openMissing, 20),
};
const work = async ({ input, self }) => {
  note(input + ' ' + idempotencyKeyOf(self));
  if (isBroken()) await faults[input]();
};
const invokeOf = (src) => ({ id: 'work', src, input: ({ event }) => event.fault, onDone: 'idle', onError: 'rejected' });
const exit = () => (note('step'), isBroken() && process.exit(1));
const machine = createMachine({
  initial: 'idle',
  states: {
    idle: { on: { promise: 'promising', callback: 'listening', timer: 'sleeping', outcome: 'ending', stray: 'straying' } },
    promising: { invoke: invokeOf(fromPromise(work)) },
    listening: { invoke: invokeOf(fromCallback((it) => void work(it).then(() => it.sendBack({ type: 'end' })))), on: { end: 'idle' } },
    sleeping: { after: { 200: { target: 'idle', actions: exit } } },
    ending: { invoke: { src: fromPromise(() => nextTurn()), onDone: { target: 'idle', actions: exit } } },
    straying: {
      invoke: { src: fromCallback(({ sendBack }) => void setTimeout(sendBack, 20, { type: 'late' })) },
      on: { late: { actions: () => isBroken() && openMissing() } },
    },
    rejected: {},
  },
});
export default defineSystem({
  actors: { named: { machine, persist: true } },
  families: { job: { machine, persist: true }, cache: { machine, persist: false } },
});`;

async function startBroken(t: Test) {
  const starter = starterOf(t, { main: MODULE });
  const pathOf = (name: string) => join(dirname(starter.pathOf('main')), name);
  writeFileSync(pathOf('broken'), '');
  const start = () => starter('main', { threads: 1 });
  return {
    start,
    system: await start(),
    repair: () => rmSync(pathOf('broken')),
    runsOf: (fault: string) =>
      readFileSync(pathOf('runs'), 'utf8')
        .split('\n')
        .filter((it) => it.startsWith(fault)),
  };
}

const failureOf = async (ref: any) => {
  let inspection: any;
  await until(async () => {
    inspection = await ref.inspect(FOREVER);
    return inspection?.status === 'failed';
  });
  return inspection;
};
const untilIdle = (ref: any) => ref.waitFor((it: any) => it.matches('idle'));
const threadCrashesOf = (system: any) =>
  system.events.filter((it: any) => it.type === 'exited' && it.actor === 'cache partition 1');

for (const type of ['promise', 'callback']) {
  for (const fault of ['stream', 'exit']) {
    const define = type === 'callback' && fault === 'exit' ? repeatTest : test;
    define(`a ${type} that crashes by '${fault}' fails only its member`, async (t) => {
      const { system, repair, runsOf } = await startBroken(t);
      const [healthy, bad] = ['healthy', 'bad'].map((it) => system.families.job.get(it));
      await healthy.send({ type: 'promise', fault: 'wait' });
      await bad.send({ type, fault }, FOREVER);
      const { snapshot, invokes, error } = await failureOf(bad);
      t.not(snapshot.value, 'rejected');
      t.match(invokes[0].outcome.unstorable, fault === 'exit' ? /ended the thread/ : /missing.pdf/);
      t.match(error.message, /the invoke 'work'/);
      t.has(await healthy.inspect(FOREVER), { status: 'active', isRunning: true });
      t.equal(threadCrashesOf(system).length, fault === 'exit' ? 2 : 0);
      repair();
      await bad.retry(FOREVER);
      await untilIdle(bad);
      t.same(runsOf(fault), Array(3).fill(`${fault} ${invokes[0].idempotencyKey}`));
    });
  }
}

test('crashing promises of many members run twice each, and not after a restart', async (t) => {
  const { system, start, runsOf } = await startBroken(t);
  const event = { type: 'promise', fault: 'stream' };
  await Promise.all(
    Array.from({ length: 200 }, (_, at) => system.families.job.get(`${at}`).send(event, FOREVER)),
  );
  await until(async () => (await system.families.job.count(FOREVER)).failed === 200);
  await system.close();
  t.has(await (await start()).families.job.count(FOREVER), { failed: 200 });
  t.equal(runsOf('stream').length, 400);
});

test('a named actor fails when its promise has crashed twice, until restart', async (t) => {
  const { system, repair, runsOf } = await startBroken(t);
  const { named } = system.actors;
  await named.send({ type: 'promise', fault: 'stream' }, FOREVER);
  const { invokes } = await failureOf(named);
  repair();
  await system.restart('named');
  await untilIdle(named);
  t.same(runsOf('stream'), Array(3).fill(`stream ${invokes[0].idempotencyKey}`));
});

test("a member does not fail for another member's exception in its connection", async (t) => {
  const { system, runsOf } = await startBroken(t);
  const { job } = system.families;
  await job.get('opener').send({ type: 'promise', fault: 'openPool' });
  for (let count = 1; count <= 3; count++) {
    await job.get(`${count}`).send({ type: 'promise', fault: 'throwInPool' });
    await until(() => system.logs().length >= count && runsOf('openPool').length === 2);
  }
  t.has(await job.get('opener').inspect(), { status: 'active', isRunning: true });
  t.same(threadCrashesOf(system), []);
});

test('an exception after the end of a promise is only reported', async (t) => {
  const { system } = await startBroken(t);
  const job = system.families.job.get('a');
  await job.send({ type: 'promise', fault: 'leaveStream' });
  await until(() => system.logs().length > 0);
  t.match(system.logs(), [/^job#a: .*the invoke 'work'.*missing.pdf/]);
  t.same(threadCrashesOf(system), []);
});

test('a member without persist starts afresh after its promise has crashed', async (t) => {
  const { system } = await startBroken(t);
  const cache = system.families.cache.get('a');
  await cache.send({ type: 'promise', fault: 'stream' });
  await until(() => system.logs().length > 0);
  await untilIdle(cache);
  t.same(threadCrashesOf(system), []);
});

test("an action's exception is not blamed on the invoke that has woken the thread", async (t) => {
  const { system, repair } = await startBroken(t);
  await system.families.job.get('a').send({ type: 'stray' });
  await until(() => threadCrashesOf(system).length + system.logs().length > 0);
  repair();
  t.notMatch(system.logs().join(), /the invoke/);
});

for (const type of ['timer', 'outcome']) {
  repeatTest(`${type} steps that end the thread fail only their members`, async (t) => {
    const { system, repair, runsOf } = await startBroken(t);
    const jobs = ['a', 'b', 'c', 'd'].map((it) => system.families.job.get(it));
    await Promise.all(jobs.map((it) => it.send({ type }, FOREVER)));
    for (const job of jobs) t.match((await failureOf(job)).error.message, /ended the thread/);
    t.equal(runsOf('step').length, 2 * jobs.length);
    repair();
    for (const job of jobs) await job.retry(FOREVER).then(() => untilIdle(job));
  });
}
