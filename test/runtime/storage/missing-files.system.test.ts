/** A store acknowledges no write that its next start could not find. */
import { cpSync, existsSync, readdirSync, renameSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { t as file, type Test, test } from 'tap';
import { type SystemEvent, startStore } from '../../../src/entry/lazy.js';
import { served } from '../../tools/cli/served.js';
import { until } from '../../until.js';

file.setTimeout(0);

async function storeIn(t: Test, options: Parameters<typeof startStore>[0]) {
  const dataDir = join(t.testdir(), 'parent', 'data');
  const events: SystemEvent[] = [];
  const store = await startStore({ dataDir, ...options, onEvent: (it) => events.push(it) });
  t.teardown(() => store.close());
  const clerk = store.clerk();
  await clerk.put('key', 'value');
  return { dataDir, store, clerk, events };
}

function replaceByCopy(path: string): void {
  renameSync(path, `${path}.old`);
  cpSync(`${path}.old`, path, { recursive: true, filter: (it) => !it.endsWith('.sock') });
}

const LOG = 'actors/n1/00000001.log';
const MISTAKES: Readonly<Record<string, (dataDir: string) => void>> = {
  'the directory is deleted': (dataDir) => rmSync(dataDir, { recursive: true }),
  'the directory is replaced by a copy': replaceByCopy,
  'its parent is renamed': (dataDir) => renameSync(join(dataDir, '..'), join(dataDir, '../../b')),
  'the layout is deleted': (dataDir) => rmSync(join(dataDir, 'raft.json')),
  'the log is deleted': (dataDir) => rmSync(join(dataDir, LOG)),
  'the log is replaced by a copy': (dataDir) => replaceByCopy(join(dataDir, LOG)),
};

for (const [at, [name, mistake]] of Object.entries(MISTAKES).entries()) {
  test(`missing files: the store stops when ${name}`, async (t) => {
    const { dataDir, clerk } = await storeIn(t, { replicas: 1, fsync: at % 2 === 0 });
    mistake(dataDir);
    const wasThere = existsSync(dataDir);
    // The first writes may be in flight when the store notices.
    const put = () => clerk.put('key', 'lost', { timeoutMs: 5_000 }).catch((error) => error);
    for (let count = 0; count < 200 && typeof (await put()) === 'number'; count++);
    t.match(await put(), { code: 'DATA_MISSING', message: /deleted, renamed or replaced/ });
    t.equal(existsSync(dataDir), wasThere, 'the store does not create the directory again');
  });
}

test('missing files: a replica without its snapshot stops, and the others serve', async (t) => {
  const { dataDir, store, clerk, events } = await storeIn(t, {
    replicas: 3,
    maxRaftState: 2 ** 22,
  });
  const folder = join(dataDir, 'actors/n2/snapshots');
  const snapshots = () => readdirSync(folder).filter((name) => name.endsWith('.snapshot'));
  for (let at = 0; at < 6; at++) await clerk.put(`large${at}`, 'v'.repeat(1_000_000));
  await until(async () => snapshots().length > 0);
  for (const name of snapshots()) rmSync(join(folder, name));
  const death = () => events.find((it) => it.type === 'exited');
  for (const end = Date.now() + 20_000; !death() && Date.now() < end; ) await clerk.put('key', 'v');
  t.match(death(), {
    actor: 'n2',
    restartInMs: undefined,
    death: { error: { code: 'DATA_MISSING' } },
  });
  await clerk.put('key', 'later');
  t.not(await store.leader(), 'n2');
});

test('missing files: an idle server exits and says why', async (t) => {
  const data = join(t.testdir(), 'data');
  const server = await served(['--port', '0', '--no-http', '--replicas', '1', '--data', data]);
  t.teardown(() => server.child.kill('SIGKILL'));
  rmSync(data, { recursive: true });
  t.match(await server.ended(), { code: 1, stderr: /deleted, renamed or replaced while in use/ });
  t.notOk(existsSync(data));
});
