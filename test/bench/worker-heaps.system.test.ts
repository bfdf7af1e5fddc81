import { once } from 'node:events';
import { Worker } from 'node:worker_threads';
import { type Test, test } from 'tap';
import { workerHeapBytes } from '../../bench/peers/worker-heaps.js';

const HELD_BYTES = 50e6;

/** Holds a buffer. The measurement's call of `memoryUsage` first runs `whenMeasured`. */
async function startWorker(t: Test, whenMeasured = '') {
  const code = `const { parentPort } = require('node:worker_threads');
    globalThis.held = new ArrayBuffer(${HELD_BYTES});
    const { memoryUsage } = process;
    process.memoryUsage = () => { ${whenMeasured}; return memoryUsage(); };
    parentPort.on('message', () => {});
    parentPort.postMessage('ready');`;
  const worker = new Worker(code, { eval: true, execArgv: [] });
  t.teardown(() => worker.terminate());
  await once(worker, 'message');
  return worker;
}

const countBuffers = async () =>
  Math.floor((await workerHeapBytes(new AbortController().signal)) / HELD_BYTES);

test('bench: a worker that ends during its measurement uses no memory', async (t) => {
  const ending = await startWorker(t, `parentPort.postMessage('measured'); for (;;);`);
  ending.once('message', () => ending.terminate());
  await startWorker(t);
  t.equal(await countBuffers(), 1);
});

test('bench: a worker that ends before its measurement uses no memory', async (t) => {
  const wait = `const gate = new Int32Array(new SharedArrayBuffer(4));
    parentPort.postMessage({ gate });
    Atomics.wait(gate, 0, 0)`;
  const workers = [await startWorker(t, wait), await startWorker(t, wait)];
  // The inspector does not promise an order of the workers.
  for (const measured of workers) {
    measured.once('message', async ({ gate }) => {
      await workers.find((it) => it !== measured)?.terminate();
      Atomics.store(gate, 0, 1);
      Atomics.notify(gate, 0);
    });
  }
  t.equal(await countBuffers(), 1);
});

test('bench: any other failure to measure a worker is an error', async (t) => {
  await startWorker(t, `throw new Error('no usage')`);
  await t.rejects(countBuffers(), /cannot measure a worker's heap: .*no usage/);
});
