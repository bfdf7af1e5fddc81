/** An error of the environment is named as such, and a harmless one does not stop a server. */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import fs, { chownSync, closeSync, mkdirSync, openSync, readdirSync, statSync } from 'node:fs';
import { syncBuiltinESMExports } from 'node:module';
import { join } from 'node:path';
import { t as file, type Test, test } from 'tap';
import { recover, restore, startStore } from '../../../src/entry/lazy.js';
import { Supervisor } from '../../../src/runtime/host/supervision.js';
import { ask, freePorts } from '../../store/bootstrap/fleet.js';
import { MAIN } from '../../tools/cli/child.js';
import { until } from '../../until.js';

file.setTimeout(0);

const USER = 65_534;
const systemError = (code: string): Error => Object.assign(new Error(`${code}: test`), { code });

async function stoppedStore(t: Test, owner?: number): Promise<{ dataDir: string; from: string }> {
  const [dataDir, from] = [join(t.testdir(), 'data'), join(t.testdirName, 'backup')];
  await using store = await startStore({ dataDir, replicas: 3 });
  await store.clerk().put('key', 'value');
  await store.backup(from);
  if (owner !== undefined) chownSync(dataDir, owner, owner);
  return { dataDir, from };
}

/** Root may read any file, so the tests inject the error instead of changing a file's mode. */
function failReading(t: Test, suffix: string, code: string): void {
  const { openSync, readFileSync } = fs;
  for (const [name, original] of Object.entries({ openSync, readFileSync })) {
    const failing = (path: unknown, ...rest: unknown[]): unknown => {
      if (String(path).endsWith(suffix)) throw systemError(code);
      return Reflect.apply(original, fs, [path, ...rest]);
    };
    Object.assign(fs, { [name]: failing });
  }
  syncBuiltinESMExports();
  t.teardown(() => {
    Object.assign(fs, { openSync, readFileSync });
    syncBuiltinESMExports();
  });
}

test('an unreadable file is not reported as corrupt', async (t) => {
  const { dataDir } = await stoppedStore(t);
  for (const [suffix, code, message] of [
    ['conclave-data.json', 'EACCES', /EACCES.*chown/],
    ['conclave-data.json', 'EIO', /EIO.*check the disk/],
    ['raft.json', 'EMFILE', /EMFILE.*ulimit -n/],
    ['sync-state', 'EACCES', /EACCES.*chown/],
  ] as const) {
    await t.test(`${code} for ${suffix}`, async (t) => {
      failReading(t, suffix, code);
      await t.rejects(startStore({ dataDir }), { code: 'STORAGE', message });
    });
  }
  await t.test('recover does not skip a replica that it may not read', async (t) => {
    failReading(t, join('n1', '00000001.log'), 'EACCES');
    await t.rejects(recover({ dataDir, confirm: () => true }), { code: 'STORAGE' });
  });
});

test("root's restore and recover create files for the owner of the directory", {
  skip: process.geteuid?.() !== 0 && 'needs root',
}, async (t) => {
  const { dataDir, from } = await stoppedStore(t, USER);
  const restored = `${dataDir}-restored`;
  mkdirSync(restored);
  chownSync(restored, USER, USER);
  await restore({ from, dataDir: restored });
  await recover({ dataDir, confirm: () => true });
  for (const folder of [restored, dataDir]) {
    t.same(
      readdirSync(folder).filter((name) => statSync(join(folder, name)).uid !== USER),
      [],
    );
  }
});

test('a replica that finds no free descriptor is restarted indefinitely', async (t) => {
  const supervisor = new Supervisor();
  const error = new Error('the log failed', { cause: systemError('EMFILE') });
  const delays = Array.from({ length: 20 }, (_, at) => supervisor.onDeath(at, error));
  t.notOk(delays.includes(undefined));
});

test('a server serves although the disk of its output is full', async (t) => {
  const [port = 0] = await freePorts(1);
  const full = openSync('/dev/full', 'w');
  const words = [MAIN, 'serve', '--memory', '--replicas', '1', '--no-http', '--port', `${port}`];
  const server = spawn(process.execPath, words, { stdio: ['ignore', full, full] });
  closeSync(full);
  t.teardown(() => server.kill('SIGKILL'));
  const exited = once(server, 'exit');
  const serves = async () => (await ask(port, 'SET', 'key', 'value').catch(() => '')) === 'OK';
  await until(async () => server.exitCode !== null || (await serves()));
  await ask(port, 'CONCLAVE.ADMIN', 'stop');
  t.same(await exited, [0, null]);
});
