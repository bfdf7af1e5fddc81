/** An output file that is a standard stream or a descriptor gets no messages. */
import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { t as file, test } from 'tap';
import { startServer, verifyBackup } from '../../../src/entry/lazy.js';
import { conclave, MAIN } from './child.js';

file.setTimeout(0);

/** Runs a shell command in which `conclave` is the built command line. */
function shell(cwd: string, command: string): ReturnType<typeof conclave> {
  const script = `conclave() { "${process.execPath}" "${MAIN}" "$@"; }; ${command}`;
  return conclave([], { cwd, runtime: ['sh', '-ec'], entry: script });
}

test('a backup to a stream or a descriptor is valid', async (t) => {
  const cwd = t.testdir();
  const server = await startServer({ port: 0, replicas: 1, dataDir: join(cwd, 'data') });
  t.teardown(() => server.close());
  const backup = `conclave admin --port ${server.port} backup`;
  const check = async (command: string): Promise<void> => {
    t.match(await shell(cwd, `rm -f out; ${command}`), { code: 0 }, command);
    await t.resolves(verifyBackup({ from: join(cwd, 'out') }), command);
  };
  await check(`${backup} /dev/stdout | cat >out`);
  await check(`${backup} - 2>&1 | cat >out`);
  await check(`exec 3<>unlinked; rm unlinked; ${backup} /dev/fd/3; cat <&3 >out`);
  t.match(await shell(cwd, `${backup} /dev/stdout --json`), { code: 2, stderr: /--json/ });
  await server.close();
  await check('conclave recover --data data --output /dev/fd/1 | cat >out');
});

test('a trace, a history and a page are the same on standard output as in a file', async (t) => {
  const cwd = t.testdir();
  const sim = 'conclave sim --scenario kv --seed 1 --duration 1';
  await shell(cwd, `${sim} --trace trace --history history; conclave viz --export page`);
  const devices = readdirSync('/dev');
  for (const [name, command] of [
    ['trace', `${sim} --trace /dev/stdout`],
    ['history', `${sim} --history /dev/stdout`],
    ['page', 'conclave viz --export /dev/stdout'],
  ] as const) {
    t.ok((await shell(cwd, command)).stdout === readFileSync(join(cwd, name), 'utf8'), name);
  }
  t.same(readdirSync('/dev'), devices);
  const { stdout } = await shell(cwd, 'conclave check history --html /dev/stdout');
  t.match(stdout, /^<!doctype html>.*<\/html>\s*$/is);
});
