/** A server whose clients use up its file descriptors, or whose log is not read. */
import { execFileSync, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { closeSync, constants, openSync, writeSync } from 'node:fs';
import { connect } from 'node:net';
import { join } from 'node:path';
import { t as file, type Test } from 'tap';
import { connectStore } from '../../../src/entry/lazy.js';
import { connectToServers } from '../../../src/store/remote/connect.js';
import { repeatTest, test } from '../../repeats.js';
import { freePorts } from '../../store/bootstrap/fleet.js';
import type { Runtime } from './child.js';
import { served } from './served.js';

file.setTimeout(0);

const skip = spawnSync('prlimit', ['--version']).error ? 'needs prlimit, of util-linux' : false;
const FILES_MAX = 256;
const LIMITED: Runtime = ['prlimit', `--nofile=${FILES_MAX}`, process.execPath];
const REASON = /too few file descriptors .*ulimit -n/;

async function serve(t: Test, words: readonly string[], runtime: Runtime, folder = t.testdir()) {
  const layout = ['--groups', '1', '--replicas', '1', '--threads', '1'];
  const server = await served(['--no-http', '--port', '0', ...layout, ...words], folder, runtime);
  t.teardown(() => server.stop('SIGKILL'));
  return server;
}

function open(t: Test, port: number) {
  const socket = connect(port, '127.0.0.1').on('error', () => {});
  t.teardown(() => void socket.destroy());
  return socket;
}

repeatTest(
  'serve: surplus clients are refused, and the others keep writing',
  { skip },
  async (t) => {
    const [port = 0] = await freePorts(1);
    const server = await serve(t, ['--store', '--peer-port', String(port)], LIMITED);
    const servers = [`127.0.0.1:${port}`];
    await using store = await connectStore({ servers });
    const leak = async (): Promise<void> => {
      for (let left = FILES_MAX; left > 0; left--) {
        const client = await connectToServers('kv', 'caller', { servers }, 2);
        t.teardown(() => client.close());
      }
    };
    await t.rejects(leak(), { code: 'UNREACHABLE', message: REASON });
    // These send no hello, so they can only be evicted.
    await Promise.all(Array.from({ length: 100 }, () => once(open(t, port), 'connect')));
    for (let n = 0; n < 20; n++) await store.clerk().put('k', 'x'.repeat(1_000_000));
    t.notMatch((await server.stop('SIGTERM')).stderr, /EMFILE/);
  },
);

test('serve: the Redis port refuses surplus clients too', { skip }, async (t) => {
  const { port } = await serve(t, ['--memory'], LIMITED);
  let reply = '+';
  for (let left = FILES_MAX; left > 0 && reply.startsWith('+'); left--) {
    const socket = open(t, port);
    socket.write('PING\r\n');
    reply = String(await once(socket, 'data'));
  }
  t.match(reply, /^-ERR max number of clients reached/);
  t.match(reply, REASON);
});

repeatTest('serve: SIGTERM ends a server whose log is not read', async (t) => {
  const folder = t.testdir();
  execFileSync('mkfifo', [join(folder, 'log')]);
  const pipe = openSync(join(folder, 'log'), constants.O_RDWR | constants.O_NONBLOCK);
  t.teardown(() => closeSync(pipe));
  const server = await serve(
    t,
    [],
    ['sh', '-c', 'exec "$@" 2>log', 'sh', process.execPath],
    folder,
  );
  const fill = (): never => {
    for (;;) writeSync(pipe, 'x');
  };
  t.throws(fill, { code: 'EAGAIN' });
  t.equal((await server.stop('SIGTERM')).code, 0);
});
