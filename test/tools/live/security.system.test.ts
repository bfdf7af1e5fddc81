/** Access control of the live visualizer's port, which can kill nodes. */

import { EventEmitter, once } from 'node:events';
import { mkdtempSync, renameSync, rmSync, statSync } from 'node:fs';
import { connect, createServer } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { t as file, type Test, test } from 'tap';
import type { WebSocket } from 'ws';
import type { TraceEvent } from '../../../src/runtime/trace/record.js';
import { Browser, CLOSED_FOR } from '../../../src/tools/live/browser.js';
import { LivePage } from '../../../src/tools/live/live-page.js';
import { PageServer } from '../../../src/tools/live/page-server.js';
import { scene, UNRULY } from '../../runtime/system/host-actors.js';
import { ask, BrowserLine } from './browser-line.js';

file.setTimeout(0);

async function shown(t: Test, onFailure?: (error: Error) => void) {
  const stage = await scene(t);
  const { system } = stage;
  await system.spawn({ name: 'a', module: UNRULY });
  const page = await LivePage.listen({
    port: 0,
    allowFaults: true,
    ...(onFailure !== undefined && { onFailure }),
  });
  t.teardown(() => page.close());
  const kill = (name: string) => system.kill(name);
  page.show({ title: 'one', system, lives: { nodes: ['a'], kill, restart: kill } });
  return { ...stage, page, address: new URL(page.address) };
}

/** Bytes as they are, and all that comes back until the server hangs up. */
function raw({ port, hostname }: URL, bytes: string): Promise<string> {
  return rawAt({ port: Number(port), host: hostname }, bytes);
}

/** With `enough`, only until that has come. */
function rawAt(
  place: { readonly port: number; readonly host: string } | { readonly path: string },
  bytes: string,
  enough?: string,
): Promise<string> {
  return new Promise((resolve) => {
    const socket = connect(place, () => socket.write(bytes));
    let text = '';
    socket.setEncoding('utf8').on('data', (piece: string) => {
      text += piece;
      if (enough !== undefined && text.includes(enough)) socket.destroy();
    });
    socket.on('error', () => {});
    socket.on('close', () => resolve(text));
  });
}

test('live page: HTTP addresses, host names, origins, methods and paths are checked', async (t) => {
  const { address, system } = await shown(t);
  const { host, port, origin } = address;
  t.equal(address.hostname, '127.0.0.1');
  // A server at all addresses of the machine would be there, too.
  const other = new URL(`http://127.0.0.2:${port}`);
  t.equal(await raw(other, 'GET / HTTP/1.0\r\n\r\n'), '', 'and at no other address');

  // Nothing is done over plain HTTP, whatever it says.
  for (const method of ['POST', 'PUT', 'DELETE', 'OPTIONS']) {
    t.match(await ask(address, '/', { method }), { status: 405, text: '' }, method);
  }
  t.match(await ask(address, '/live'), { status: 404 }, 'no socket, no talk');
  // A name that points here is not ours.
  for (const wrong of [`evil.example:${port}`, '127.0.0.1', `127.0.0.1:${Number(port) + 1}`]) {
    t.match(
      await ask(address, '/', { headers: { host: wrong } }),
      { status: 403, text: '' },
      wrong,
    );
  }
  t.match(await ask(address, '/', { headers: { host: `localhost:${port}` } }), { status: 200 });
  // Sockets from other pages, other names, or from no page.
  const evil = [
    { origin: 'http://evil.example' },
    { origin: 'null' },
    { origin: `https://${host}` },
    {},
    { origin: `http://evil.example:${port}`, host: `evil.example:${port}` },
  ];
  for (const headers of evil) {
    const line = new BrowserLine(address, headers as Record<string, string>);
    t.equal(await line.closed, 1006, JSON.stringify(headers));
    t.same(line.received, []);
  }
  // There are no files behind addresses.
  const paths = [
    '/../package.json',
    '/%2e%2e/package.json',
    '/..%5cpackage.json',
    '/%252e%252e/package.json',
    '/index.html%00',
    '/@fs/etc/passwd',
    '//etc/passwd',
    '/?t=x',
    `http://${host}/`,
  ];
  for (const path of paths)
    t.match(
      await ask(address, path),
      { status: 404, text: /^Conclave has no page at this address[\w .]*\n$/ },
      path,
    );
  // Check which headers and contents the response has.
  const page = await ask(address, '/', { headers: { host, origin } });
  t.match(page.text, /Content-Security-Policy" content="default-src 'none'; script-src 'sha256-/);
  t.match(page.headers, {
    'x-content-type-options': 'nosniff',
    'x-frame-options': 'DENY',
    'referrer-policy': 'no-referrer',
    'cross-origin-resource-policy': 'same-origin',
    'content-security-policy': /frame-ancestors 'none'/,
  });
  t.equal(page.headers['access-control-allow-origin'], undefined);
  t.notMatch(page.text, address.hash.slice(3), 'the token is not in the page');
  // Input that is not HTTP gets no response.
  t.equal(await raw(address, 'nonsense\r\n\r\n'), '');
  t.equal(system.incarnationOf('a'), 1);
});

test('live page: socket tokens, message formats, sizes and rates are checked', async (t) => {
  const { address } = await shown(t);
  const token = address.hash.slice('#t='.length);
  t.match(token, /^[0-9a-f]{32}$/, '128 bits');
  const closedAfter = async (said: unknown): Promise<number> => {
    const line = new BrowserLine(address);
    await line.opened();
    if (said instanceof Uint8Array) line.socket.send(said);
    else if (typeof said === 'string') line.socket.send(said);
    else line.say(said);
    const code = await line.closed;
    t.same(line.received, [], 'it receives nothing');
    return code;
  };
  const { token: wrong, nonsense } = CLOSED_FOR;
  t.equal(await closedAfter({ type: 'token', token: '0'.repeat(32) }), wrong);
  t.equal(await closedAfter({ type: 'token', token: token.slice(1) }), wrong);
  t.equal(await closedAfter({ type: 'do', id: 1, deed: { type: 'kill', actor: 'a' } }), wrong);
  t.equal(await closedAfter({ type: 'token', token, more: 1 }), nonsense);
  t.equal(await closedAfter('{"type":"token","token":'), nonsense);
  t.equal(await closedAfter(`${'['.repeat(30_000)}${']'.repeat(30_000)}`), nonsense);
  t.equal(await closedAfter(new Uint8Array(8)), nonsense);
  t.equal(await closedAfter('x'.repeat(64 * 1024 + 1)), 1009, 'too large');

  const deeds = [
    { type: 'kill' },
    { type: 'kill', actor: 'a', pid: 1 },
    { type: 'slow', from: 'a', to: 'a', micros: -1 },
    { type: 'slow', from: 'a', to: 'a', micros: 60_000_001 },
    { type: 'lose', from: 'a', to: 'a', ppm: 1_000_001 },
    { type: 'lose', from: 'a', to: 'a', ppm: 0.5 },
    { type: 'toString' },
    JSON.parse('{"type":"heal","__proto__":{"a":1}}'),
  ];
  for (const deed of deeds) {
    const line = await BrowserLine.join(address);
    line.say({ type: 'do', id: 1, deed });
    t.equal(await line.closed, nonsense, JSON.stringify(deed));
  }
  const line = await BrowserLine.join(address);
  for (let id = 1; id <= 200; id++) line.say({ type: 'do', id, deed: { type: 'heal' } });
  const answers = await line.until(({ received }) => {
    const found = received.filter((it) => it.type === 'answer');
    return found.length === 200 ? found : undefined;
  });
  t.ok(answers.some((it) => it.type === 'answer' && it.isError && /per second/.test(it.text)));
});

test('live page: a client that does not read misses events, and is told how many', (t) => {
  const sent: string[] = [];
  const socket = Object.assign(new EventEmitter(), {
    bufferedAmount: 0,
    readyState: 1,
    send: (text: string) => sent.push(text),
    close: () => {},
    terminate: () => socket.emit('close'),
  });
  const options = { token: 'secret', onJoined: () => {}, onRequest: () => {}, onGone: () => {} };
  const browser = new Browser({ ...options, socket: socket as unknown as WebSocket });
  const event = (seq: number): TraceEvent => ({ at: seq, seq, actor: 'a', type: 'resume' });
  const pass = (...seqs: number[]): void => browser.events(1, seqs.map(event), seqs.join());
  pass(1);
  t.same(sent, [], 'nothing without the token');
  browser.welcome({ type: 'events', now: 0, events: [] });
  sent.length = 0;
  pass(2);
  socket.bufferedAmount = 2 * 1024 * 1024;
  pass(3, 4);
  pass(5);
  t.same(sent.splice(0), ['2'], 'nothing piles up');
  socket.bufferedAmount = 0;
  pass(6);
  const gap = { at: 6, seq: 5, actor: '', type: 'gap', events: 3 };
  t.same(sent, [JSON.stringify({ type: 'events', now: 1, events: [gap] }), '6']);
  browser.close();
  t.end();
});

test('page server: incomplete requests time out, and bodies are not read', async (t) => {
  const times = { headersMs: 100, requestMs: 200 };
  const server = await PageServer.listen({ port: 0, contents: new Map(), times });
  t.teardown(() => server.close());
  const address = new URL(server.address);
  t.match(await raw(address, 'GET / HTTP/1.1\r\nHost: x'), /^(HTTP\/1.1 408 |$)/);
  const head = `POST / HTTP/1.1\r\nHost: ${address.host}\r\nContent-Length: 99999999\r\n\r\n`;
  // A client that keeps sending may never receive the response.
  t.match(await raw(address, `${head}${'x'.repeat(100_000)}`), /^(HTTP\/1.1 405 |$)/);
});

test('live page: a Unix socket is private to one user, and still checks host names and tokens', async (t) => {
  // Its name has few characters at most.
  const directory = mkdtempSync(join(tmpdir(), 'conclave-'));
  t.teardown(() => rmSync(directory, { recursive: true }));
  const socket = join(directory, 'page');
  const page = await LivePage.listen({ port: 0, socket });
  t.teardown(() => page.close());
  t.match(page.address, new RegExp(`^unix:${socket}#t=[0-9a-f]{32}$`));
  t.equal(statSync(socket).mode & 0o777, 0o600);
  // Simulates a forwarded port.
  const local = new URL('http://localhost:9999');
  const own = (headers: object) => ask(local, '/', { socketPath: socket, headers });
  t.match(await own({ host: 'localhost:9999' }), { status: 200 });
  t.match(await own({ host: 'evil.example:9999' }), { status: 403 });
  const upgrade = (origin: string): string => {
    const head = 'Host: localhost:9999\r\nConnection: Upgrade\r\nUpgrade: websocket\r\n';
    const key = 'Sec-WebSocket-Version: 13\r\nSec-WebSocket-Key: AAAAAAAAAAAAAAAAAAAAAA==\r\n';
    return `GET /live HTTP/1.1\r\n${head}${key}Origin: ${origin}\r\n\r\n`;
  };
  t.match(await rawAt({ path: socket }, upgrade('http://evil.example'), 'HTTP'), /^HTTP\/1.1 403/);
  t.match(
    await rawAt({ path: socket }, upgrade('http://localhost:9999'), 'HTTP'),
    /^HTTP\/1.1 101/,
  );
  await t.rejects(LivePage.listen({ port: 0, socket }), {
    code: 'LISTEN',
    message: /--http-socket/,
  });
  await page.close();
  // The socket of a server that was killed stays behind.
  const killed = createServer().listen(socket);
  await once(killed, 'listening');
  renameSync(socket, `${socket}-left`);
  killed.close();
  renameSync(`${socket}-left`, socket);
  const next = await LivePage.listen({ port: 0, socket });
  await next.close();
});

test("live page: the system and the URL survive a crash of the page's thread", async (t) => {
  let died: (error: Error) => void = () => {};
  const failure = new Promise<Error>((resolve) => {
    died = resolve;
  });
  const { address, page, ask: askActor } = await shown(t, died);
  const line = await BrowserLine.join(address);
  await line.until(({ events }) => events.find((it) => it.type === 'state'));
  await page.kill();
  t.type(await failure, Error);
  t.equal(await line.closed, 1006);
  t.equal((await askActor('a', 'about'))[0], 1, 'the actor has not restarted');
  for (;;) {
    const again = await BrowserLine.join(address).catch(() => undefined);
    const found = await again?.until(({ events }) => events.find((it) => it.type === 'state'));
    if (found === undefined) continue;
    t.match(found, { actor: 'a' });
    break;
  }
});
