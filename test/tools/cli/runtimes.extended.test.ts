/** Bun and Deno run the built files unchanged. `.ci/run` installs both from npm. */
import { spawnSync } from 'node:child_process';
import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { t as file, test } from 'tap';
import { WireClient } from '../../services/redis/wire-client.js';
import { conclave, NODE, type Runtime } from './child.js';
import { served } from './served.js';

file.setTimeout(120_000);

const RUNTIMES: readonly Runtime[] = [['bun'], ['deno', 'run', '--allow-all']];

function missing([command]: Runtime): string | false {
  const { status } = spawnSync(command, ['--version'], { stdio: 'ignore' });
  return status === 0 ? false : `there is no ${command} (npm install --global ${command})`;
}

/** Runs a job and returns its output files. */
async function countWords(folder: string, runtime: Runtime): Promise<readonly string[]> {
  const out = join(folder, runtime[0].replaceAll('/', '-'));
  const words = ['mapreduce', 'wc', join(folder, 'text'), '--out', out, '--reduces', '2'];
  const { code, stderr } = await conclave(words, { runtime });
  if (code !== 0) throw new Error(`exit ${code}: ${stderr}`);
  const names = readdirSync(out).filter((name) => name.startsWith('mr-out-'));
  return names.sort().map((name) => readFileSync(join(out, name), 'utf8'));
}

for (const runtime of RUNTIMES) {
  const [name] = runtime;
  const skip = missing(runtime);

  test(`${name}: a job gives the same bytes as with Node.js`, { skip }, async (t) => {
    const text = { 'a.txt': 'one fish two fish\n', 'b.txt': 'red fish blue fish\n' };
    const folder = t.testdir({ text });
    const counts = await countWords(folder, runtime);
    t.match(counts.join(''), /^fish 4$/m);
    t.same(counts, await countWords(folder, NODE));
  });

  test(`${name}: acknowledged writes survive kill -9 of serve`, { skip }, async (t) => {
    const data = join(t.testdir(), 'data');
    const words = ['--port', '0', '--no-http', '--data', data];
    const first = await served([...words, '--groups', '1'], undefined, runtime);
    t.teardown(() => first.child.kill('SIGKILL'));
    const client = new WireClient(first.port);
    const keys = Array.from({ length: 200 }, (_, n) => `key-${n}`);
    const replies = await Promise.all(keys.map((key) => client.ask('SET', key, `of ${key}`)));
    t.same(replies, Array(keys.length).fill('OK'));
    await first.stop('SIGKILL');
    const second = await served(words, undefined, runtime);
    t.teardown(() => second.child.kill('SIGKILL'));
    const again = new WireClient(second.port);
    t.same(
      await Promise.all(keys.map((key) => again.ask('GET', key))),
      keys.map((key) => `of ${key}`),
    );
    t.match(await second.stop('SIGTERM'), { code: 0 }, 'and it stops cleanly');
  });

  test(`${name}: groups sync and write snapshots in the background`, { skip }, async (t) => {
    const data = join(t.testdir(), 'data');
    const words = ['--port', '0', '--no-http', '--data', data];
    const first = await served([...words, '--groups', '2'], undefined, runtime);
    t.teardown(() => first.child.kill('SIGKILL'));
    const client = new WireClient(first.port);
    const value = 'x'.repeat(300_000);
    for (let n = 0; n < 60; n++) t.equal(await client.ask('SET', `key-${n}`, value), 'OK');
    t.match(await first.stop('SIGTERM'), { code: 0 });
    t.match(readdirSync(data, { recursive: true }).join('\n'), /\.snapshot$/m);
    const second = await served(words, undefined, runtime);
    t.teardown(() => second.child.kill('SIGKILL'));
    t.ok((await new WireClient(second.port).ask('GET', 'key-0')) === value);
    await second.stop('SIGTERM');
  });
}
