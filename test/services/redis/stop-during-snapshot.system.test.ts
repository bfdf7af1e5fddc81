/** A server is stopped cleanly while it writes a snapshot that lacks its latest writes. */
import { existsSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { t as file, test } from 'tap';
import { holdBackgroundCalls } from '../../runtime/storage/background-calls.js';
import { ask, ServerProcess } from '../../store/bootstrap/fleet.js';
import { until } from '../../until.js';
import { WireClient } from './wire-client.js';

file.setTimeout(0);

const BALLAST = 'b'.repeat(512 * 1024);
const BALLAST_KEYS = 8;
/** How long the disk stalls into the stop. The test passes with any value. */
const STALL_MS = 1000;
const LATE_KEYS = Array.from({ length: 100 }, (_, at) => `late-${at}`);

/**
 * Holds back the writes of snapshots until the file `release` exists, and creates the file
 * `held` when it does so. The replica keeps serving meanwhile.
 */
const preloadFor = (held: string, release: string): string => `
  const fs = require('node:fs');
  const isHeld = (_, [block]) => {
    // Preallocation writes zeros.
    if (!block.some(Boolean) || fs.existsSync(${JSON.stringify(release)})) return false;
    fs.writeFileSync(${JSON.stringify(held)}, '');
    return true;
  };
  ${holdBackgroundCalls('writev', 'isHeld')}`;

test('serve: a clean stop during a snapshot keeps the writes made after it began', async (t) => {
  const folder = t.testdir();
  const [preload, held, release] = [
    join(folder, 'gate.cjs'),
    join(folder, 'held'),
    join(folder, 'release'),
  ];
  writeFileSync(preload, preloadFor(held, release));
  const words = ['--data', join(folder, 'data'), '--replicas', '1', '--port', '0', '--no-http'];
  const first = new ServerProcess(words, `--require ${preload}`);
  t.teardown(() => first.end('SIGKILL'));
  const port = await first.ready();
  for (let at = 0; at < BALLAST_KEYS; at++) await ask(port, 'SET', `ballast-${at}`, BALLAST);

  const operator = new WireClient(port);
  t.teardown(() => operator.close());
  operator.send('CONCLAVE.ADMIN snapshot 1\r\n');
  await until(async () => existsSync(held));
  for (const key of LATE_KEYS) await ask(port, 'SET', key, 'written');
  operator.close();

  // After it has closed its port, the server asks for a last snapshot. The first is still held.
  const idle = new WireClient(port);
  await idle.ask('PING');
  const stopped = first.end('SIGTERM');
  await idle.closed();
  await sleep(STALL_MS);
  writeFileSync(release, '');
  t.equal(await stopped, 0);

  const restarted = new ServerProcess(words);
  t.teardown(() => restarted.end('SIGKILL'));
  t.equal(await ask(await restarted.ready(), 'EXISTS', ...LATE_KEYS), LATE_KEYS.length);
  t.equal(await ask(restarted.port, 'DBSIZE'), BALLAST_KEYS + LATE_KEYS.length);
});
