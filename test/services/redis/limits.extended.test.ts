import { readFileSync } from 'node:fs';
import { t as file, test } from 'tap';
import { type RedisServerOptions, startServer } from '../../../src/services/redis/index.js';
import { asArray, WireClient } from './wire-client.js';

file.setTimeout(0);

const MIB = 1024 * 1024;

/** One replica is enough: what is tested is the port. */
async function opened(options: RedisServerOptions) {
  const server = await startServer({ groups: 1, replicas: 1, memory: true, port: 0, ...options });
  file.teardown(() => server.close());
  return server;
}

async function infoOf(client: WireClient, field: string, section = 'all'): Promise<number> {
  const info = String(await client.ask('INFO', section));
  return Number(new RegExp(`${field}:(\\d+)`).exec(info)?.[1]);
}

test('limits: a client over the limit gets an error, and can connect once another leaves', async (t) => {
  const server = await opened({ clientsMax: 3 });
  const clients = [1, 2, 3].map(() => new WireClient(server.port));
  for (const client of clients) t.equal(await client.ask('PING'), 'PONG');
  const fourth = new WireClient(server.port);
  t.equal(await fourth.closed(), '-ERR max number of clients reached\r\n');
  clients[0]?.close();
  for (;;) {
    const next = new WireClient(server.port);
    const answer = await next.ask('PING').catch((error: Error) => error);
    next.close();
    if (answer === 'PONG') break;
  }
  t.equal(await infoOf(clients[1] as WireClient, 'maxclients'), 3);
});

test('limits: a stalled client is disconnected, and an active one is not', async (t) => {
  const times = { partialMs: 300, authMs: 400, stalledMs: 500 };
  const server = await opened({ times, password: 'secret' });
  const worker = new WireClient(server.port);
  t.equal(await worker.ask('AUTH', 'secret'), 'OK');
  let isOver = false;
  const work = (async () => {
    let count = 0;
    for (; !isOver; count++) {
      t.equal(await worker.ask('INCR', 'n'), count + 1);
      await new Promise((resolve) => setTimeout(resolve, 20));
    }
  })();
  const unauthenticated = new WireClient(server.port);
  const dribblers = [1, 2, 3].map(() => new WireClient(server.port));
  for (const dribbler of dribblers) {
    await dribbler.ask('AUTH', 'secret');
    dribbler.send('*2\r\n$300\r\nGE');
    // It goes on sending, but its request does not come to its end.
    const timer = setInterval(() => dribbler.send('T'), 100);
    dribbler.socket.on('close', () => clearInterval(timer));
  }
  const idler = new WireClient(server.port);
  t.equal(await idler.ask('AUTH', 'secret'), 'OK');
  t.equal(await unauthenticated.closed(), '', 'no password');
  for (const dribbler of dribblers) await dribbler.closed();
  t.equal(await idler.ask('PING'), 'PONG', 'an idle connection is kept: pools have them');
  isOver = true;
  await work;
  t.ok((await infoOf(worker, 'cut_connections')) >= 4);
});

test('limits: a client that reads no replies is paused, then disconnected', async (t) => {
  const server = await opened({ times: { stalledMs: 800 } });
  const watcher = new WireClient(server.port);
  t.equal(await watcher.ask('SET', 'big', 'x'.repeat(MIB)), 'OK');
  const slow = new WireClient(server.port);
  t.equal(await slow.ask('PING'), 'PONG');
  slow.socket.pause();
  const before = await infoOf(watcher, 'total_commands_processed');
  slow.send(Buffer.concat(Array.from({ length: 5000 }, () => asArray(['GET', 'big']))));
  const flood = new WireClient(server.port);
  flood.socket.pause();
  const echo = asArray(['ECHO', 'x'.repeat(1000)]);
  flood.send(Buffer.concat(Array.from({ length: 30_000 }, () => echo)));
  const line = async (): Promise<string> => String(await watcher.ask('CLIENT', 'LIST'));
  let [inputMax, outputMax] = [0, 0];
  let isOpen = true;
  while (isOpen) {
    const sizes = [...(await line()).matchAll(/ qbuf=(\d+).* omem=(\d+)/g)];
    for (const [, input, output] of sizes) {
      inputMax = Math.max(inputMax, Number(input));
      outputMax = Math.max(outputMax, Number(output));
    }
    await new Promise((resolve) => setTimeout(resolve, 10));
    isOpen = (await infoOf(watcher, 'cut_connections')) < 2;
  }
  const executed = (await infoOf(watcher, 'total_commands_processed')) - before;
  t.ok(inputMax < MIB / 2, `${inputMax} bytes were read ahead`);
  t.ok(outputMax < 8 * MIB, `${outputMax} bytes of replies waited`);
  t.ok(executed < 25_000, `${executed} commands of 35 000 were executed`);
});

test('limits: one client with an endless pipeline does not keep others waiting', async (t) => {
  const server = await opened({});
  const [flood, other] = [new WireClient(server.port), new WireClient(server.port)];
  const part = Buffer.concat(Array.from({ length: 20_000 }, () => asArray(['PING'])));
  let repliedBytes = 0;
  let isOver = false;
  flood.socket.removeAllListeners('data');
  flood.socket.on('data', (chunk: Buffer) => {
    repliedBytes += chunk.byteLength;
    if (!isOver && repliedBytes >= 7 * 10_000) {
      repliedBytes = 0;
      flood.send(part);
    }
  });
  flood.send(part);
  for (let at = 0; at < 50; at++) t.equal(await other.ask('INCR', 'n'), at + 1);
  isOver = true;
});

test('limits: without a majority, the error says whether the outcome is known', async (t) => {
  const server = await startServer({
    groups: 1,
    memory: true,
    port: 0,
    times: { requestMs: 700 },
  });
  t.teardown(() => server.close());
  const client = new WireClient(server.port);
  t.equal(await client.ask('SET', 'k', 'v'), 'OK');
  const leader = await server.leader();
  const followers = server.groups[0]?.nodes.filter((node) => node !== leader);
  const [one, two] = followers as [string, string];
  await Promise.all([server.kill(one), server.kill(two)]);
  t.match(await client.ask('INCR', '{k}n'), {
    message: /^ERR No leader answered within 700 ms; the outcome is unknown/,
  });
  t.match(await client.ask('GET', 'k'), { message: /^TRYAGAIN .*the command only reads/ });
  client.send(Buffer.concat([asArray(['PING']), asArray(['SET', 'k', 'w']), asArray(['PING'])]));
  t.equal(await client.reply(), 'PONG');
  t.match(await client.reply(), { message: /^ERR .*the outcome is unknown/ });
  t.equal(await client.reply(), 'PONG', 'the server keeps responding');
});

/** The timer of the server's end of a connection, in milliseconds, as Linux shows it. */
function keepAliveMs(serverPort: number, clientPort: number): number | undefined {
  const hex = (port: number) => `:${port.toString(16).toUpperCase().padStart(4, '0')}`;
  for (const line of readFileSync('/proc/net/tcp', 'latin1').split('\n')) {
    const [, local = '', remote = '', , , timer = ''] = line.trim().split(/\s+/);
    if (!local.endsWith(hex(serverPort)) || !remote.endsWith(hex(clientPort))) continue;
    // 02 is the timer that asks whether the other end is still there; in hundredths of a second.
    const [kind, ticks = ''] = timer.split(':');
    return kind === '02' ? Number.parseInt(ticks, 16) * 10 : undefined;
  }
  return undefined;
}

const isLinux = process.platform === 'linux';

test('limits: an idle client gets a keepalive probe after a minute', {
  skip: isLinux ? false : 'only Linux shows the timers of a socket',
}, async (t) => {
  const server = await opened({});
  const client = new WireClient(server.port);
  t.equal(await client.ask('PING'), 'PONG');
  let ms: number | undefined;
  // While something is on its way another timer is shown.
  while (ms === undefined) {
    await new Promise((resolve) => setTimeout(resolve, 10));
    ms = keepAliveMs(server.port, client.socket.localPort as number);
  }
  t.ok(ms > 50_000 && ms <= 60_000, `${ms} ms`);
});

test('limits: password guessing is delayed and disconnected, and the password never leaks', async (t) => {
  const password = 'open sesame';
  const server = await opened({ password });
  const guesser = new WireClient(server.port);
  const startedMs = performance.now();
  for (let at = 0; at < 5; at++) {
    t.match(await guesser.ask('AUTH', `guess${at}`), { message: /^WRONGPASS/ });
  }
  guesser.send(asArray(['AUTH', password]));
  t.equal(await guesser.closed(), '', 'the sixth is not looked at');
  t.ok(performance.now() - startedMs >= 990);
  const client = new WireClient(server.port);
  t.match(await client.ask('AUTH', password, password, password), {
    message: /^ERR syntax error$/,
  });
  t.equal(await client.ask('AUTH', password), 'OK');
  const all = [['INFO'], ['CLIENT', 'LIST'], ['CLIENT', 'INFO'], ['CONFIG', 'GET', '*']];
  for (const words of [...all, ['CONCLAVE.STATUS']]) {
    const text = JSON.stringify(await client.ask(...words));
    t.notMatch(text, /sesame|guess/, words.join(' '));
    t.ok(text.length > 100);
  }
});

test('limits: writes are held back while nothing can commit, and run later', async (t) => {
  // Only the end of the file ends the waiting: a busy machine takes long for so many bytes.
  const server = await opened({ replicas: 3, times: { requestMs: 600_000 } });
  const nodes = server.groups[0]?.nodes ?? [];
  for (const a of nodes) for (const b of nodes) if (a !== b) server.network.cut(a, b);
  const watcher = new WireClient(server.port);
  const write = asArray(['SET', 'flood', 'x'.repeat(64 * 1024)]);
  const writes = Buffer.concat(Array.from({ length: 32 }, () => write));
  const flood = Array.from({ length: 150 }, () => new WireClient(server.port));
  for (const client of flood) client.send(writes);
  // Until nothing more is taken but what this client asks.
  let [before, taken] = [0, 0];
  while (taken < MIB || taken > before + 1000) {
    before = taken;
    await new Promise((resolve) => setTimeout(resolve, 200));
    // The keyspace's section would wait for the shards.
    taken = await infoOf(watcher, 'total_net_input_bytes', 'stats');
  }
  t.ok(taken > 32 * MIB && taken < 128 * MIB, `${taken} of ${150 * writes.byteLength} bytes`);
  server.network.heal();
  await Promise.all(flood.map(async (client) => t.equal(await client.reply(), 'OK')));
  t.equal(await watcher.ask('INCR', 'n'), 1);
  for (const client of flood) client.close();
});
