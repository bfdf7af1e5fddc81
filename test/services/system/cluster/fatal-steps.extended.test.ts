/** Steps that hang, or that end their process slowly, on three processes. */
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { t as file, type Test, test } from 'tap';
import { until } from '../../../until.js';
import { clusterOf, type Server } from './processes.js';

file.setTimeout(0);

/** Each run of a bad step adds the id of its process to the file `runs`. */
const MODULE = `import { appendFileSync, existsSync } from 'node:fs';
const block = (ms) => Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, ms);
const note = () => appendFileSync('runs', process.pid + '\\n');
const hang = () => {
  note();
  while (!existsSync('released')) block(20);
};
const dieSlowly = () => {
  note();
  block(2000);
  process.kill(process.pid, 'SIGKILL');
};
const count = assign({ count: ({ context }) => context.count + 1 });
const machine = createMachine({
  context: { count: 0 },
  initial: 'idle',
  states: { idle: { on: { plan: 'planned' } }, planned: { after: { 500: { target: 'idle', actions: dieSlowly } } } },
  on: {
    add: { actions: count },
    hang: { actions: [hang, count] },
    forward: { actions: [sendTo(peer('worker'), { type: 'hang' }), sendTo(peer('worker'), { type: 'add' })] },
  },
});
export default defineSystem({ actors: { desk: { machine, persist: true }, worker: { machine, persist: true } } });`;

async function startCluster(t: Test) {
  const cluster = await clusterOf(t, { main: MODULE });
  const path = join(cluster.folder, 'runs');
  writeFileSync(path, '');
  const runs = () => readFileSync(path, 'utf8').split('\n').slice(0, -1).map(Number);
  const [first] = await cluster.startAll('main');
  return {
    ...cluster,
    first: first as Server,
    runs,
    /** Waits for this run of the step, counted from 1, and returns its server. */
    async serverOfRun(number: number): Promise<Server> {
      await until(() => runs().length >= number);
      return cluster.servers.values().find((it) => it.child.pid === runs()[number - 1]) as Server;
    },
  };
}

const send = (server: Server, actor: string, type: string) =>
  server.run(({ system, FOREVER }, it) => system.actors[it.actor].send(it.event, FOREVER), {
    actor,
    event: { type },
  });

/** Waits until the worker has counted this far, and returns the errors of the dead letters. */
const lettersAtCount = (server: Server, count: number) =>
  server.run(async ({ system, FOREVER }, count) => {
    await system.actors.worker.waitFor(
      (it: { context: { count: number } }) => it.context.count === count,
    );
    const letters = await system.deadLetters.list(FOREVER);
    return letters.map(({ error }: { error: Error }) => error.message);
  }, count);

test('a hung step blocks only its thread, and is a dead letter after two restarts', async (t) => {
  const cluster = await startCluster(t);
  await send(cluster.first, 'desk', 'forward');
  for (const number of [1, 2]) {
    await cluster.serverOfRun(number);
    for (const server of cluster.servers.values()) await send(server, 'desk', 'add');
    await cluster.first.run(({ system }) => system.restart('worker'));
  }
  t.match(await lettersAtCount(cluster.first, 1), [/has ended the thread/]);
  t.equal(cluster.runs().length, 2);
});

test('a server with a hung step closes, and the next one repeats that step', async (t) => {
  const cluster = await startCluster(t);
  await send(cluster.first, 'desk', 'forward');
  await (await cluster.serverOfRun(1)).close();
  const next = await cluster.serverOfRun(2);
  writeFileSync(join(cluster.folder, 'released'), '');
  t.same(await lettersAtCount(next, 2), []);
});

test('failovers without a death make no dead letter of a hung step', async (t) => {
  const cluster = await startCluster(t);
  await send(cluster.first, 'desk', 'forward');
  for (let number = 1; number <= 6; number++) {
    const { child } = await cluster.serverOfRun(number);
    child.kill('SIGSTOP');
    await cluster.serverOfRun(number + 1);
    child.kill('SIGCONT');
  }
  writeFileSync(join(cluster.folder, 'released'), '');
  t.same(await lettersAtCount(cluster.first, 2), []);
});

test("a timer's step that needs seconds to end its process fails only its actor", async (t) => {
  const cluster = await startCluster(t);
  void send(cluster.first, 'worker', 'plan').catch(() => {});
  let error: string | undefined;
  await until(async () => {
    for (const { name, isAlive } of cluster.servers.values()) {
      if (!isAlive) cluster.start(name, 'main');
    }
    error = await cluster.servers
      .get('a')
      ?.run(({ system }) => system.health().actors.worker.lastError?.message)
      .catch(() => undefined);
    return Boolean(error) || cluster.runs().length > 4;
  });
  t.match(error, /has ended the process/);
  await send(cluster.servers.get('a') as Server, 'desk', 'add');
});
