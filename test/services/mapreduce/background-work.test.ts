// Own process: the tracking of connections never stops.
import { AsyncResource } from 'node:async_hooks';
import * as crypto from 'node:crypto';
import { createSocket } from 'node:dgram';
import { Resolver } from 'node:dns/promises';
import { once } from 'node:events';
import { readFile as readWithCallback } from 'node:fs';
import { readFile, stat, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { promisify } from 'node:util';
import * as zlib from 'node:zlib';
import { test } from 'tap';
import { BackgroundWork } from '../../../src/services/mapreduce/attempt/background-work.js';

const ZEROS = Buffer.alloc(100_000);
const GZIPPED = zlib.gzipSync(ZEROS);

class Query extends AsyncResource {
  run() {}
}

test('mapreduce: endless background work delays at most two attempts', async (t) => {
  const told: string[] = [];
  let active = ['MessagePort', 'Timeout'];
  const backgroundWork = new BackgroundWork({ active: () => active, warn: (it) => told.push(it) });
  await backgroundWork.begin();
  await backgroundWork.ended(10);
  t.same(told, [], 'work that existed before is not awaited');
  active = [...active, 'Timeout', 'ProcessWrap', 'TCPSocketWrap'];
  await backgroundWork.ended(10);
  t.match(told, [/background work \(Timeout, ProcessWrap\); await or stop that work/]);
  await backgroundWork.begin();
  await backgroundWork.ended(10);
  t.equal(told.length, 1, 'the next attempt does not wait for the same work');
  active = [...active, 'Timeout'];
  await backgroundWork.ended(10);
  t.match(told[1], /\(Timeout\)/, 'it waits for further work of the same kind');
  active = [...active, 'Timeout'];
  await backgroundWork.ended(10);
  t.equal(told.length, 2);
  active = [...active, 'FSReqPromise'];
  await backgroundWork.ended(10);
  t.match(told[2], /\(FSReqPromise\)/, 'other kinds of work are still awaited');
  t.throws(() => backgroundWork.calledLate('emit', 'map'), {
    message: /await the code that calls it/,
  });
  await t.rejects(
    backgroundWork.ended(10),
    { message: /await the code that calls it/ },
    'also if it was caught',
  );
  await backgroundWork.begin();
  await backgroundWork.ended(10);
});

test('mapreduce: an attempt waits for the rest of a response on a silent connection', async (t) => {
  const active: string[] = [];
  const backgroundWork = new BackgroundWork({ active: () => [...active], warn: t.fail });
  const emit = () => t.throws(() => backgroundWork.calledLate('emit', 'map'));
  await backgroundWork.begin();
  active.push('TCPSocketWrap');
  backgroundWork.watchEmitter(emit);
  const ended = backgroundWork.ended(60_000);
  // The attempt looks at its work in the next turn. The response continues after that.
  setImmediate(() => setImmediate(emit));
  await t.rejects(ended, { message: /emit was called after map had ended/ });

  await backgroundWork.begin();
  active.push('TCPSocketWrap');
  backgroundWork.watchEmitter(emit);
  await t.resolves(backgroundWork.ended(10), 'a connection that stays idle fails no attempt');
});

test('mapreduce: an attempt waits for each kind of request in the thread pool', async (t) => {
  const path = join(t.testdir({ file: 'text' }), 'file');
  // This name server replies with a query's own bytes, marked as an empty answer.
  const names = createSocket('udp4').bind(0, '127.0.0.1');
  t.teardown(() => names.close());
  names.on('message', (query, { port }) => names.send(query.fill(0x81, 2, 3), port, '127.0.0.1'));
  await once(names, 'listening');
  const resolver = new Resolver();
  resolver.setServers([`127.0.0.1:${names.address().port}`]);
  const requests: readonly ((path: string) => Promise<unknown>)[] = [
    readFile,
    promisify(readWithCallback),
    stat,
    (it) => writeFile(it, 'text'),
    () => promisify(crypto.pbkdf2)('password', 'salt', 1000, 8, 'sha1'),
    () => promisify(crypto.randomBytes)(100_000),
    () => crypto.subtle.digest('SHA-256', ZEROS),
    () => crypto.subtle.generateKey({ name: 'ECDSA', namedCurve: 'P-256' }, true, ['sign']),
    () => promisify(zlib.gunzip)(GZIPPED),
    () => promisify(zlib.zstdCompress)(ZEROS),
    () => zlib.createGunzip().end(GZIPPED).toArray(),
    () => new Promise((resolve) => loadedStream.write(ZEROS, resolve)),
    () => resolver.resolve4('shop.example').catch(() => {}),
  ];
  const active = () => process.getActiveResourcesInfo().filter((it) => /Req/.test(it));
  const backgroundWork = new BackgroundWork({ active, warn: (it) => t.fail(it) });
  backgroundWork.beforeLoad();
  const loadedStream = zlib.createGzip().resume();
  for (const request of requests) {
    await backgroundWork.begin();
    let count = 0;
    // Each turn of the event loop ends at most one of these.
    const work = async () => {
      for (; count < 5; count++) await request(path);
    };
    void work();
    await backgroundWork.ended(Infinity);
    t.equal(count, 5, String(request));
  }
});

test('mapreduce: an attempt waits for a request that began while the app loaded', async (t) => {
  const backgroundWork = new BackgroundWork({ active: () => [], warn: (it) => t.fail(it) });
  backgroundWork.beforeLoad();
  let hasKey = false;
  crypto.pbkdf2('password', 'salt', 100_000, 8, 'sha1', () => {
    hasKey = true;
  });
  await backgroundWork.begin();
  await backgroundWork.ended(Infinity);
  t.ok(hasKey);
});

test('mapreduce: an attempt does not wait for a request that has ended', async (t) => {
  const uses: readonly (() => unknown)[] = [
    () => crypto.pbkdf2Sync('password', 'salt', 1, 8, 'sha1'),
    () => crypto.getRandomValues(new Uint8Array(10_000)),
    () => crypto.generateKeyPairSync('ed25519'),
    () => crypto.subtle.importKey('spki', ZEROS, 'Ed25519', true, ['verify']).catch(() => {}),
    () => zlib.gunzipSync(GZIPPED),
    () => promisify(zlib.gunzip)(ZEROS).catch(() => {}),
    () => zlib.createGunzip(),
    () => new Resolver().reverse('no address').catch(() => {}),
    () => new Query('DB_REQUEST').run(),
    () => zlib.createGunzip().end(GZIPPED).destroy(),
    () => zlib.createGunzip().end(GZIPPED).take(1).toArray(),
  ];
  for (const use of uses) {
    const warnings: string[] = [];
    const backgroundWork = new BackgroundWork({
      active: () => [],
      warn: (it) => warnings.push(it),
    });
    await backgroundWork.begin();
    await use();
    await backgroundWork.ended(Infinity);
    t.same(warnings, [], String(use));
  }
});
