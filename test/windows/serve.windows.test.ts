/** Shutdown and restart of `serve` on Windows. */
import { readdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { type Test, test } from 'tap';
import { WireClient } from '../services/redis/wire-client.js';
import { conclave, NODE } from '../tools/cli/child.js';
import { type Served, served } from '../tools/cli/served.js';

const CONSOLE = `--import=${new URL('console-event.js', import.meta.url)}`;
/** In the order of their numbers. */
const EVENTS = ['Ctrl-C', 'Ctrl-Break', 'the closed window'];
const WORDS = ['--port', '0', '--data', 'my data'];

async function start(t: Test, cwd: string): Promise<Served> {
  const server = await served(WORDS, cwd, [...NODE, CONSOLE]);
  t.teardown(() => server.stop('SIGKILL'));
  return server;
}

const count = ({ port }: Served) => new WireClient(port).ask('INCR', 'n');

async function endsCleanly(t: Test, server: Served, cwd: string, by: string): Promise<void> {
  t.match(await server.ended(), { code: 0 }, by);
  const locks = readdirSync(join(cwd, 'my data')).filter((name) => name.startsWith('lock'));
  t.same(locks, [], 'it has closed its data');
}

test('serve: the lock of a dead process is free at once; admin stop ends it cleanly', async (t) => {
  const cwd = t.testdir();
  const first = await start(t, cwd);
  t.equal(await count(first), 1);
  const refused = await conclave(['serve', '--no-http', ...WORDS], { cwd });
  t.match(refused.stderr, `my data is in use by process ${first.child.pid};`);
  await first.stop('SIGKILL');
  const second = await start(t, cwd);
  t.equal(await count(second), 2);
  t.match(await conclave(['admin', 'stop', '--port', String(second.port)]), { code: 0 });
  await endsCleanly(t, second, cwd, 'admin stop');
});

test('serve: Ctrl-C, Ctrl-Break and the closed window stop it cleanly', async (t) => {
  const cwd = t.testdir();
  for (const [event, name] of EVENTS.entries()) {
    const server = await start(t, cwd);
    t.equal(await count(server), event + 1);
    writeFileSync(join(cwd, `console-event-${event}`), '');
    await endsCleanly(t, server, cwd, name);
  }
});

test('serve: --http-socket is refused as unsupported before anything is created', async (t) => {
  const cwd = t.testdir();
  const ended = await conclave(['serve', ...WORDS, '--http-socket', 'page'], { cwd });
  t.match(ended, {
    code: 2,
    stderr: /^error: this operating system has no Unix sockets.*--http-port/,
  });
  t.same(readdirSync(cwd), []);
});
