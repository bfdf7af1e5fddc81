/** A store acknowledges no write that its next start could not find. See also `repair`. */
import { cpSync, existsSync, renameSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { t as file, type Test, test } from 'tap';
import { startStore } from '../../../src/entry/lazy.js';
import { served } from '../../tools/cli/served.js';

file.setTimeout(0);

async function storeIn(t: Test, options: Parameters<typeof startStore>[0]) {
  const dataDir = join(t.testdir(), 'parent', 'data');
  const store = await startStore({ dataDir, ...options, onEvent: () => {} });
  t.teardown(() => store.close());
  const clerk = store.clerk();
  await clerk.put('key', 'value');
  return { dataDir, clerk };
}

function replaceByCopy(path: string): void {
  renameSync(path, `${path}.old`);
  cpSync(`${path}.old`, path, { recursive: true, filter: (it) => !it.endsWith('.sock') });
}

const MISTAKES: Readonly<Record<string, (dataDir: string) => void>> = {
  'the directory is deleted': (dataDir) => rmSync(dataDir, { recursive: true }),
  'the directory is replaced by a copy': replaceByCopy,
  'its parent is renamed': (dataDir) => renameSync(join(dataDir, '..'), join(dataDir, '../../b')),
  'the layout is deleted': (dataDir) => rmSync(join(dataDir, 'raft.json')),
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

test('missing files: an idle server exits and says why', async (t) => {
  const data = join(t.testdir(), 'data');
  const server = await served(['--port', '0', '--no-http', '--replicas', '1', '--data', data]);
  t.teardown(() => server.child.kill('SIGKILL'));
  rmSync(data, { recursive: true });
  t.match(await server.ended(), { code: 1, stderr: /deleted, renamed or replaced while in use/ });
  t.notOk(existsSync(data));
});
