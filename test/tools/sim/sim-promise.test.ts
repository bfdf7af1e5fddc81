import { setImmediate } from 'node:timers/promises';
import { test } from 'tap';
import { awaited, runAsync, tryAsync } from '../../../src/runtime/support/promises.js';
import { promiseClassOf, settled } from '../../../src/tools/scenarios/sim-promise.js';

function simulatedThread() {
  const microtasks: (() => void)[] = [];
  const later: (() => void)[] = [];
  const promises = promiseClassOf({
    gather: (run) => void microtasks.push(run),
    soon: (run) => void later.push(run),
  });
  const drain = () => {
    for (const queue of [microtasks, later]) while (queue.length > 0) queue.shift()?.();
  };
  return { promises, drain };
}

/** Uses each feature that the clerk needs. The log fills as the promises settle. */
function program(promises: PromiseConstructor): unknown[] {
  const log: unknown[] = [];
  const fail = (): never => {
    throw 'thrown';
  };
  function* body() {
    log.push('starts at once');
    log.push(yield* awaited(promises.resolve(1).then((one) => promises.resolve(one + 1))));
    log.push(yield* awaited(promises.all([3, promises.resolve(4)])));
    log.push(yield* awaited(promises.allSettled([promises.reject(5)])));
    log.push(yield* awaited(promises.race([new promises(() => {}), promises.resolve(6)])));
    log.push(yield* awaited(new promises((resolve, reject) => [resolve(7), reject(8)])));
    try {
      yield* awaited(tryAsync(promises, fail).finally(() => log.push('finally')));
    } catch (error) {
      log.push(error);
    }
    fail();
  }
  runAsync(promises, body()).catch((error) => log.push(`rejected: ${error}`));
  log.push('the caller continues');
  return log;
}

test('simulated promises give the results of native ones, without a real tick', async (t) => {
  const { promises, drain } = simulatedThread();
  const simulated = program(promises);
  drain();
  const result = [...simulated];
  const native = program(Promise);
  await setImmediate();
  t.strictSame(result, native);
  t.equal(result.at(-1), 'rejected: thrown');
});

test('the simulator reports a native promise and an unhandled rejection', async (t) => {
  const { promises, drain } = simulatedThread();
  t.throws(() => settled(Promise.resolve()).next(), /cannot wait for a native promise/);
  void promises.resolve().then(async () => {});
  t.throws(drain, /cannot wait for a native promise/);
});
