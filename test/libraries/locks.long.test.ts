import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { t as file, test } from 'tap';
import { startServer } from '../../src/services/redis/index.js';
import { served } from '../tools/cli/served.js';
import { FOLDER, install } from './install.js';

const ROUNDS = Number(process.env['CONCLAVE_ROUNDS'] ?? 1000);
/** Rounds between a death and the next. */
const SPAN = 25;
file.setTimeout(0);

await install();

/** Clients take the lock in turns; gives how they ended, which is with an error if two have it. */
async function takeTurns(port: number, strike: () => Promise<void>): Promise<unknown> {
  const clients = spawn(process.execPath, [join(FOLDER, 'locks.mjs'), `${port}`, `${ROUNDS}`], {
    stdio: ['ignore', 'pipe', 'inherit'],
  });
  const ended = once(clients, 'close');
  try {
    for await (const line of createInterface(clients.stdout)) {
      if (Number(line) % SPAN === 0 && Number(line) < ROUNDS) await strike();
    }
    return await ended;
  } finally {
    clients.kill('SIGKILL');
  }
}

test('libraries: a lock of redlock never has two holders while leaders die', async (t) => {
  const server = await startServer({ dataDir: t.testdir(), port: 0 });
  t.teardown(() => server.close());
  const ended = await takeTurns(server.port, async () => {
    const dying = await server.leader();
    await server.kill(dying);
    await server.restart(dying);
  });
  t.same(ended, [0, null]);
});

test('libraries: a redlock lock never has two holders when the whole process is killed', async (t) => {
  const data = join(t.testdir(), 'data');
  let server = await served(['--port', '0', '--data', data]);
  const { port } = server;
  const ended = await takeTurns(port, async () => {
    await server.stop('SIGKILL');
    server = await served(['--port', `${port}`, '--data', data]);
  });
  t.same(ended, [0, null]);
  t.equal((await server.stop('SIGTERM')).code, 0);
});
