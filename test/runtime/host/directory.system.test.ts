/** A thread reads the directory while the main thread changes it. */
import { once } from 'node:events';
import { Worker } from 'node:worker_threads';
import { test } from 'tap';
import { Registrar } from '../../../src/runtime/host/registrar.js';

test('directory: a reader never sees a partial name while slots are reused', async (t) => {
  const main = new Registrar({ capacity: 2 });
  main.claim('stays');
  main.release(main.claim('first'));
  const done = new Int32Array(new SharedArrayBuffer(4));
  const directory = new URL('../../../src/runtime/router/thread-directory.js', import.meta.url)
    .href;
  const code = `
    const { workerData: { buffer, done }, parentPort } = require('node:worker_threads');
    import('${directory}').then(({ Directory }) => {
      const view = new Directory(buffer);
      const torn = [];
      parentPort.postMessage('up');
      while (Atomics.load(done, 0) === 0) {
        for (const name of view.names()) {
          if (name !== 'stays' && name !== 'first' && new Set(name).size !== 1) torn.push(name);
          const id = view.idOf(name);
          if (id !== undefined && (view.nameOf(id) ?? name) !== name) torn.push(name);
        }
      }
      parentPort.postMessage(torn);
    });`;
  const worker = new Worker(code, { eval: true, workerData: { buffer: main.buffer, done } });
  const next = async () => ((await once(worker, 'message')) as unknown[])[0];
  await next();
  for (let n = 0; n < 60_000; n++) {
    main.release(main.claim('abcdefghij'.charAt(n % 10).repeat(1 + (n % 112))));
  }
  const torn = next();
  Atomics.store(done, 0, 1);
  t.same(await torn, []);
});
