/** A server is paused in the middle of a sync. No disk is slow, so no timeout may grow. */
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { t as file, test } from 'tap';
import { holdBackgroundCalls } from '../../runtime/storage/background-calls.js';
import { WireClient } from '../../services/redis/wire-client.js';
import { until } from '../../until.js';
import { ask, Fleet } from './fleet.js';

file.setTimeout(0);

const PAUSE_MS = 3000;

/** Stops the process inside the first sync of a log after the file `trigger` has appeared. */
const preloadFor = (trigger: string): string => `
  const fs = require('node:fs');
  const pause = () => {
    try {
      fs.unlinkSync(${JSON.stringify(trigger)});
      process.kill(process.pid, 'SIGSTOP');
    } catch {}
  };
  const { fdatasyncSync } = fs;
  fs.fdatasyncSync = (fd) => {
    pause();
    fdatasyncSync(fd);
  };
  ${holdBackgroundCalls('fdatasync', 'pause')}
  require('node:module').syncBuiltinESMExports();`;

test('servers: a pause during a sync does not stretch timeouts as a slow disk does', async (t) => {
  const fleet = await Fleet.of(t, ['a', 'b', 'c']);
  const [preload, trigger] = [join(t.testdirName, 'pause.cjs'), join(t.testdirName, 'trigger')];
  writeFileSync(preload, preloadFor(trigger));
  const paused = fleet.start('c', { nodeOptions: `--require ${preload}` });
  const others = [fleet.start('a'), fleet.start('b')];
  await Promise.all([paused, ...others].map((it) => it.ready()));
  await ask(paused.port, 'SET', 'k', 'before');
  // Without b, no write commits before c has synced it, so only a write can trigger the pause.
  await fleet.get('b').end('SIGKILL');
  await ask(paused.port, 'SET', 'k', 'without b');

  writeFileSync(trigger, '');
  const writer = new WireClient(fleet.get('a').port);
  t.teardown(() => writer.close());
  writer.send('SET k during\r\n');
  await until(async () => paused.isPaused);
  await fleet.get('a').end('SIGKILL');
  await sleep(PAUSE_MS);
  paused.child.kill('SIGCONT');

  // The error names the request timeout: 5 s, or 20 syncs if that is more. The first request may
  // start before the replica has reported its sync latency.
  for (let errors = 0; errors < 2 && t.passing();) {
    const client = new WireClient(paused.port);
    // A server without a leader closes its connections from time to time.
    const reply = await client.ask('SET', 'k', 'after').catch(() => undefined);
    client.close();
    if (reply === undefined) continue;
    errors++;
    const timeoutMs = Number(/within (\d+) ms/.exec(String(reply))?.[1]);
    t.ok(timeoutMs < 10 * PAUSE_MS, String(reply));
  }
});
