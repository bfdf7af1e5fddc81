import { execFile } from 'node:child_process';
import { copyFileSync, renameSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import { promisify } from 'node:util';
import { t as file, test } from 'tap';
import { ActorSystem } from '../../../src/entry/lazy.js';
import { TaskPool } from '../../../src/runtime/host/task-pool.js';

file.setTimeout(0);

const run = promisify(execFile);
const LIBRARY = new URL('../../../src/entry/lazy.js', import.meta.url).href;
const ECHO = new URL('../../fixtures/echo-actor.js', import.meta.url);

const PROGRAM = `
  import { startStore } from ${JSON.stringify(LIBRARY)};
  const store = await startStore({ replicas: 1, memory: true });
  await store.clerk().put('k', 'v');
  await store.close();
  console.log('works');
`;

test('threads: they start despite process-wide flags, with and without a loader', async (t) => {
  const program = join(t.testdir(), 'main.mjs');
  writeFileSync(program, PROGRAM);
  const ofProcess = ['--title=shop', '--v8-pool-size=2', '--use-openssl-ca', '--optimize-for-size'];
  const loader = ['--import', 'data:text/javascript,0'];
  const env = { ...process.env, NODE_OPTIONS: '' };
  for (const flags of [ofProcess, [...ofProcess, ...loader], [...loader, ...ofProcess]]) {
    const { stdout } = await run(process.execPath, [...flags, program], { env });
    t.equal(stdout, 'works\n', flags.join(' '));
  }
});

test('threads: one that cannot start says why, and what to do', async (t) => {
  const system = await ActorSystem.start({});
  t.teardown(() => system.close());
  const limits = { maxOldGenerationSizeMb: 4 };
  const small = system.spawn({ name: 'a', module: ECHO, limits });
  await t.rejects(small, { code: 'ACTOR_FAILED', message: /memory|heap/ });
  const tiny = { name: 'a', module: ECHO, limits: { maxOldGenerationSizeMb: 1 } };
  await t.rejects(async () => system.spawn(tiny), { code: 'USAGE', message: /too small/ });

  const directory = t.testdir({
    'task.cjs': "module.exports = async () => (await import('./part.mjs')).default;",
  });
  const part = join(directory, 'part.mjs');
  writeFileSync(part, 'export default 5;');
  const pool = () => {
    const filename = pathToFileURL(join(directory, 'task.cjs')).href;
    const it = new TaskPool<number, unknown>({ what: 'a thread', filename, maxThreads: 1 });
    t.teardown(() => it.destroy());
    return it;
  };
  t.ok(await pool().run(1));
  const gone = {
    code: 'ACTOR_FAILED',
    message: /a thread could not be started: .*restart it.*bundler/,
  };
  renameSync(part, `${part}.away`);
  await t.rejects(pool().run(1), gone, 'a file that it needs');
  copyFileSync(join(directory, 'task.cjs'), part);
  renameSync(join(directory, 'task.cjs'), join(directory, 'away.cjs'));
  await t.rejects(pool().run(1), gone, 'the file that it runs');
});
