/** Authorization of admin commands on a server that has a password. */
import { existsSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { connect, createServer } from 'node:net';
import { join } from 'node:path';
import { t as file, type Test, test } from 'tap';
import { askServer } from '../../../src/services/redis/admin/admin-client.js';
import { ADMIN_VERBS } from '../../../src/services/redis/admin/admin-request.js';
import { type RedisServerOptions, startServer } from '../../../src/services/redis/index.js';
import { listening } from '../../cut-streams.js';
import { conclave } from '../../tools/cli/child.js';
import { served } from '../../tools/cli/served.js';
import { WireClient } from './wire-client.js';

file.setTimeout(0);

const host = '127.0.0.1';
const never = new AbortController().signal;
const NO_AUTH = { message: 'NOAUTH Authentication required.' };

async function started(t: Test, options: RedisServerOptions) {
  const server = await startServer({
    replicas: 1,
    port: 0,
    password: 'secret',
    memory: options.dataDir === undefined,
    ...options,
  });
  t.teardown(() => server.close());
  return server;
}

async function askOnce(port: number, ...words: string[]) {
  const client = new WireClient(port);
  return await client.ask(...words).finally(() => client.close());
}

for (const storage of ['memory', 'disk']) {
  test(`admin: loopback is not enough, but the server's OS user is (${storage})`, async (t) => {
    const dataDir = join(t.testdir(), 'dätä');
    const server = await started(t, storage === 'memory' ? { memory: true } : { dataDir });
    const { port } = server;
    for (const { verb } of ADMIN_VERBS) {
      t.match(await askOnce(port, 'CONCLAVE.ADMIN', verb), NO_AUTH, verb);
    }
    const elsewhere = { HOME: '/nonexistent', TMPDIR: '/nonexistent' };
    const words = ['admin', '--port', `${port}`, 'status'];
    t.match(await conclave(words, { env: elsewhere }), { code: 0, stdout: /configuration 1/ });
    const token = storage === 'disk' ? join(dataDir, 'admin-token') : await tokenFile(port);
    t.equal(statSync(token).mode & 0o777, 0o600);
    writeFileSync(token, Buffer.alloc(32));
    await t.rejects(askServer({ host, port }, ['status'], never), { code: 'REFUSED' }, 'a guess');
    await server.close();
    t.notOk(existsSync(token), 'the token is deleted at shutdown');
  });
}

async function tokenFile(port: number): Promise<string> {
  return String(await askOnce(port, 'CONCLAVE.ADMIN', 'token-file'));
}

test('admin: a user who cannot read the token needs the password', async (t) => {
  const { port } = await started(t, { memory: true });
  rmSync(await tokenFile(port));
  const message = /give --password-file, or run this as the server's OS user/;
  await t.rejects(askServer({ host, port }, ['status'], never), { code: 'REFUSED', message });
  await t.resolves(askServer({ host, port, password: 'secret' }, ['status'], never));
});

test('admin: a proxy learns neither the token nor a proof that works', async (t) => {
  const server = await started(t, { memory: true });
  const seen: Buffer[] = [];
  const proxy = createServer((outer) => {
    const inner = connect(server.port, host).on('error', () => {});
    outer.on('error', () => {}).on('data', (bytes: Buffer) => seen.push(bytes));
    outer.pipe(inner).pipe(outer);
  });
  const port = await listening(t, proxy);
  await t.rejects(askServer({ host, port }, ['stop'], never), /instead of through a proxy/);
  const token = readFileSync(await tokenFile(server.port));
  const traffic = Buffer.concat(seen);
  t.notOk(traffic.includes(token) || traffic.includes(token.toString('hex')));
});

test('admin: the client reads no other file that a server names', async (t) => {
  const path = join(t.testdir({ key: 'k'.repeat(32) }), 'key');
  const impostor = createServer((socket) => {
    socket.on('error', () => {});
    socket.on('data', (bytes) => {
      socket.write(bytes.includes('token-file') ? `+${path}\r\n` : '-NOAUTH no\r\n');
    });
  });
  const port = await listening(t, impostor);
  await t.rejects(askServer({ host, port }, ['status'], never), /not a token file/);
});

test('admin: --admin-trust-loopback opens admin commands, and no others', async (t) => {
  const password = join(t.testdir({ password: 'secret' }), 'password');
  const server = await served([
    ...['--memory', '--replicas', '1', '--port', '0', '--no-http'],
    ...['--password-file', password, '--admin-trust-loopback'],
  ]);
  t.teardown(() => server.stop('SIGKILL'));
  t.match(await askOnce(server.port, 'GET', 'key'), NO_AUTH);
  t.equal(await askOnce(server.port, 'CONCLAVE.ADMIN', 'stop'), 'OK');
  t.match(await server.ended(), { code: 0 });
});
