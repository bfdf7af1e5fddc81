import { execFile } from 'node:child_process';
import { readFileSync, rmSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { t as file, test } from 'tap';
import { encode } from '../../../actors/codec/positional.js';
import { DataDirectory } from '../../../src/runtime/storage/directory/data-directory.js';
import { ActorSystem } from '../../../src/runtime/system/actor-system.js';
import { rejection, scene, UNRULY } from './host-actors.js';
import { killWriter, lastWrites } from './writer-kills.js';

file.setTimeout(0);

test('host: killed in the middle of large writes: one writer, nothing acknowledged is lost', async (t) => {
  await killWriter(t, { parts: 2, killsOfPart: 5 });
});

test('host: restarts and kills wait until the previous incarnation has stopped writing', async (t) => {
  const directory = t.testdir();
  const word = new SharedArrayBuffer(4);
  const begun = new Int32Array(word);
  const { system, tell, ask } = await scene(t);
  // Twice: a kill that did not wait would be seen in three of four.
  for (const [incarnation, order] of (['kill', 'kill', 'restart'] as const).entries()) {
    const name = `writer-${incarnation}`;
    const path = join(directory, name);
    await system.spawn({ name, module: UNRULY, input: { word, path } });
    begun[0] = 0;
    tell(name, 'flood');
    // Killed in the middle of one long write, which the end of its thread does not cut short: once
    // the file grows, because a thread that dies before its call of the system writes nothing.
    while (begun[0] === 0 || statSync(path).size === 0) {
      await new Promise((resolve) => setImmediate(resolve));
    }
    if (order === 'kill') await system.kill(name);
    const atDeath = statSync(path).size;
    await system.restart(name);
    const [, atBirth] = (await ask(name, 'fileBytes')) as [number, number];
    await system.stop(name);
    const atEnd = statSync(path).size;
    if (order === 'kill') t.equal(atEnd, atDeath, 'nothing was written after kill() resolved');
    t.equal(atEnd, atBirth, 'nothing was written after the next incarnation started');
    t.ok(atEnd > 0);
    rmSync(path);
  }
});

test('host: without dataDir or memory, a write fails instead of being acknowledged', async (t) => {
  const system = await ActorSystem.start({ onEvent: () => {} });
  t.teardown(() => system.close());
  await system.spawn({ name: 'a', module: UNRULY });
  const write = { to: 'a', kind: 'custom', payload: encode(['write', 1, 100]) } as const;
  const { cause } = await rejection(system.endpoint('me').request(write));
  t.match(cause, { code: 'USAGE', message: /dataDir is not set: .* or memory: true/ });
  await t.rejects(ActorSystem.start({ dataDir: t.testdir(), memory: true }), { code: 'USAGE' });
});

test("host: an actor's data survives into a new system, and its directory is locked while in use", async (t) => {
  const dataDir = t.testdir();
  const first = await scene(t, { dataDir });
  await first.system.spawn({ name: 'a', module: UNRULY });
  await first.ask('a', 'write', 1, 100);
  await first.ask('a', 'write', 2, 100);
  await t.rejects(ActorSystem.start({ dataDir }), { code: 'DATA_LOCKED' });
  const other = new URL('../../../src/runtime/storage/directory/data-directory.js', import.meta.url)
    .href;
  const script = `import { DataDirectory } from '${other}';
    try { await DataDirectory.open(process.argv[1]); } catch (error) { console.log(error.code); }`;
  const args = ['--input-type=module', '-e', script, dataDir];
  const { stdout } = await promisify(execFile)(process.execPath, args);
  t.equal(stdout.trim(), 'DATA_LOCKED', 'for another process too');
  await first.system.close();
  const second = await scene(t, { dataDir });
  await second.system.spawn({ name: 'a', module: UNRULY });
  t.same(await second.ask('a', 'recovered'), [
    1,
    [
      [1, 1],
      [1, 2],
    ],
  ]);
  await second.system.close();
  (await DataDirectory.open(dataDir)).close();
});

test('host: a corrupt log fails the boot, with the file and an error code', async (t) => {
  const dataDir = t.testdir();
  const { system, ask } = await scene(t, { dataDir });
  await system.spawn({ name: 'a', module: UNRULY });
  await ask('a', 'write', 1, 100);
  await ask('a', 'write', 2, 100);
  await system.stop('a');
  const { openSync, writeSync, closeSync } = await import('node:fs');
  const [path] = [...lastWrites(join(dataDir, 'actors', 'a')).keys()].sort();
  const bytes = readFileSync(path as string);
  const at = bytes.indexOf(Buffer.alloc(50, 1));
  const handle = openSync(path as string, 'r+');
  writeSync(handle, Buffer.from([9]), 0, 1, at + 10);
  closeSync(handle);
  const error = await rejection(system.spawn({ name: 'a', module: UNRULY }));
  t.match(error, { code: 'ACTOR_FAILED', message: /damaged/, cause: { code: 'DATA_CORRUPT' } });
});
