// Own process: it replaces `Date.now`.
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { t as file, test } from 'tap';

file.setTimeout(0);

test('time: setting the clock changes Unix time in the log, but no TTL', async (t) => {
  const folder = t.testdir();
  const path = join(folder, 'clock.txt');
  process.env['SET_CLOCK'] = path;
  const setClock = (hours: number): void => writeFileSync(path, String(3600 * hours));
  setClock(2);
  // The main thread reads the clock too. The library captures the clock when it is imported.
  await import('../../fixtures/set-clock.js');
  const { startReplicated } = await import('../../../src/services/kv/index.js');
  const began = performance.now();
  const warnings: string[] = [];
  const start = async () => {
    const store = await startReplicated({
      stateMachine: new URL('../../fixtures/what-time.js', import.meta.url),
      dataDir: join(folder, 'data'),
      onEvent: (event) => {
        if (event.type === 'log' && event.level === 'warn') warnings.push(event.message);
      },
    });
    t.teardown(() => store.close());
    const ask = async () => (await store.submit(null)) as readonly [hours: number, offset: number];
    return { store, ask };
  };

  const first = await start();
  const [beginning, none] = await first.ask();
  t.equal(none, 0);
  /** The log's time, in hours since the beginning; as much has passed in truth. */
  const isSteady = (hours: number): boolean => {
    const truth = (performance.now() - began) / 3_600_000;
    return hours >= beginning && hours < beginning + truth + 0.01;
  };
  setClock(-8);
  let [hours, offset] = await first.ask();
  while (offset === 0) [hours, offset] = await first.ask();
  t.equal(Math.round(offset), -10);
  t.ok(isSteady(hours));
  t.match(warnings, [/^the clock of this machine was set 10\.0 hours back/]);
  await first.store.close();

  setClock(-9);
  const second = await start();
  [hours, offset] = await second.ask();
  t.ok(isSteady(hours));
  t.equal(Math.round(offset), -11);
});
