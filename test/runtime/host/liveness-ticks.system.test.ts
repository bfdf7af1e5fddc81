import { once } from 'node:events';
import { Worker } from 'node:worker_threads';
import { test } from 'tap';
import { ActorSystem } from '../../../src/runtime/system/actor-system.js';

const MODULE = new URL('../../../src/runtime/host/liveness-ticks.js', import.meta.url).href;

/** Never returns to its event loop, like a thread in a slow sync. */
const BLOCKED = `import(${JSON.stringify(MODULE)}).then(({ livenessTicks }) => {
  const before = livenessTicks.count();
  const cell = new Int32Array(new SharedArrayBuffer(4));
  while (livenessTicks.count() < before + 3) Atomics.wait(cell, 0, 0, 10);
})`;

test('host: a thread that is blocked in a slow sync sees that the process is running', async (t) => {
  const system = await ActorSystem.start({ dataDir: t.testdir() });
  const worker = new Worker(BLOCKED, { eval: true });
  t.teardown(() => Promise.all([worker.terminate(), system.close()]));
  t.same(await once(worker, 'exit'), [0]);
});
