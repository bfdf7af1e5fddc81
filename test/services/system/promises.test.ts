/** The idempotency keys of invokes, `retries` and `concurrency`, in `testSystem`. */
// biome-ignore-all lint/suspicious/noExplicitAny: the machines have no types.
import { test } from 'tap';
import { assign, fromPromise, setup } from 'xstate';
import { defineSystem, idempotencyKeyOf } from '../../../src/services/system/index.js';
import { testSystem } from '../../../src/tools/system-test/index.js';

const machineWith = (invoke: object = {}) =>
  setup({ actors: { charge: fromPromise(async () => {}) } }).createMachine({
    context: { errors: [] as string[] },
    initial: 'open',
    states: {
      open: { on: { pay: 'paying' } },
      paying: {
        invoke: {
          src: 'charge',
          onDone: 'paid',
          onError: {
            target: 'open',
            actions: assign({
              errors: ({ context, event }: any) => [...context.errors, event.error.name],
            }),
          },
          ...invoke,
        },
        on: { cancel: 'open' },
      },
      paid: {},
    },
  });
const pay = { type: 'pay' };
const errorNamed = (name: string) => Object.assign(new Error(name), { name });

/** Each run of the promise stays pending until the test settles it. */
function setUp(name: string, spec: object, more: object = {}) {
  const runs: any[] = [];
  const charge = ({ idempotencyKey: key, actor }: any) =>
    new Promise((resolve, reject) => runs.push({ key, actor, resolve, reject }));
  const order = { machine: machineWith(), persist: true, ...spec };
  const definition = defineSystem({ actors: { one: order }, families: { box: order }, ...more });
  const system: any = testSystem(definition, { stubs: { charge } });
  const ref = system.actors[name] ?? system.families.box.get('A');
  const fail = (errorName = 'Busy') => {
    runs.at(-1).reject(errorNamed(errorName));
    return system.advance(0);
  };
  return { system, ref, runs, fail, errors: async () => (await ref.getSnapshot()).context.errors };
}

for (const name of ['one', 'box']) {
  test(`promises: the key of ${name} outlasts a restart, but not its state`, async (t) => {
    const { system, ref, runs, fail } = setUp(name, {});
    await ref.send(pay);
    await system.restart(name);
    await fail();
    await ref.send(pay);
    const [first, repeated, next] = runs.map((it) => it.key);
    t.match(first, /^[\da-f-]{36}$/);
    t.same([repeated === first, next === first], [true, false]);
    t.equal((await ref.inspect()).invokes[0].idempotencyKey, next);
  });

  test(`retries: the attempt and its due time outlast a restart of ${name}`, async (t) => {
    const { system, ref, runs, fail, errors } = setUp(name, { retries: { charge: {} } });
    await ref.send(pay);
    await fail();
    await system.advance(600);
    await system.restart(name);
    t.has(await ref.inspect(), { invokes: [{ attempt: 2 }], timers: [{ remainingMs: 400 }] });
    await system.advance(399);
    t.equal(runs.length, 1);
    await system.advance(1);
    await system.restart(name);
    await fail();
    await system.advance(1999);
    t.same([runs.length, await errors()], [3, []], 'an interrupted attempt does not count');
    await system.advance(1);
    await fail('Last');
    t.same([new Set(runs.map((it) => it.key)).size, await errors()], [1, ['Last']]);
    await ref.send(pay);
    t.has(await ref.inspect(), { invokes: [{ attempt: 1 }], timers: [] });
  });

  test(`retries: inspect and health show why ${name} is stuck, also after a restart`, async (t) => {
    const { system, ref, runs } = setUp(name, { retries: { charge: { maxAttempts: 9 } } });
    const state = async () => {
      const { actors, families } = system.health();
      const { status, lastError } = (await ref.inspect()).invokes[0] ?? {};
      const retrying = actors.one.retryingPromises + families.box.retryingPromises;
      return [status, lastError && JSON.parse(JSON.stringify(lastError)), retrying];
    };
    await ref.send(pay);
    t.same(await state(), ['running', undefined, 0]);
    const request = { authorization: 'secret' };
    runs[0].reject(Object.assign(new Error('bad token'), { status: 401, request }));
    const copy = { message: 'bad token', status: 401 };
    for (const status of ['backoff', 'running']) {
      await system.advance(status === 'backoff' ? 0 : 1000);
      t.same(await state(), [status, copy, 1]);
      await system.restart(name);
      t.same(await state(), [status, copy, 1]);
    }
    for (const [error, kept] of [
      [{ code: 503, request }, { code: 503 }],
      ['x'.repeat(20 * 2 ** 20), 'x'.repeat(500)],
      [Symbol('odd'), 'Symbol(odd)'],
    ]) {
      runs.at(-1).reject(error);
      await system.advance(10_000);
      t.same(await state(), ['running', kept, 1]);
    }
    runs.at(-1).resolve();
    await system.advance(0);
    t.same(await state(), [undefined, undefined, 0]);
  });

  test(`retries: a timeout ends an attempt of ${name}, and its late result is ignored`, async (t) => {
    const retries = { charge: { maxAttempts: 2, timeoutMs: 100, backoff: () => 5 } };
    const { system, ref, runs, errors } = setUp(name, { retries });
    await ref.send(pay);
    await system.advance(60);
    await system.restart(name);
    await system.advance(104);
    t.equal(runs.length, 2);
    runs[1].resolve();
    await system.advance(100);
    t.same([runs.length, await errors(), await ref.timers()], [3, [], []]);
    await system.advance(1);
    t.same(await errors(), ['TimeoutError']);
    await ref.send(pay);
    runs[3].resolve();
    await system.advance(1000);
    t.equal((await ref.getSnapshot()).value, 'paid');
  });

  test(`retries: a final error, another state and close end the attempts of ${name}`, async (t) => {
    const retries = { charge: { isRetryable: (error: any) => error.name !== 'Declined' } };
    const { system, ref, runs, fail, errors } = setUp(name, { retries });
    await ref.send(pay);
    await fail('Declined');
    await ref.send(pay);
    await fail();
    await ref.send({ type: 'cancel' });
    await system.advance(60_000);
    await ref.send(pay);
    await fail();
    t.same(await errors(), ['Declined']);
    await system.close();
    t.equal(runs.length, 3);
  });
}

test('retries: after an unhandled last error, retry makes one more attempt', async (t) => {
  const machine = machineWith({ onError: undefined });
  const retries = { charge: { maxAttempts: 2, timeoutMs: 10, backoff: { initialMs: 0 } } };
  const { system, ref, runs } = setUp('box', { machine, retries });
  await ref.send(pay);
  await t.rejects(system.advance(1000), /timed out after 10 ms/);
  await t.rejects(system.restart('box'), /timed out after 10 ms/);
  t.has(await ref.inspect(), { status: 'failed', invokes: [{ attempt: 2 }] });
  await ref.retry().catch(() => {});
  runs[2].resolve();
  t.same([(await ref.getSnapshot()).value, runs[2].key], ['paid', runs[0].key]);
});

test('concurrency: inspect and health show the promises that wait', async (t) => {
  const { system, ref, runs } = setUp('box', {}, { concurrency: { charge: 1 } });
  const state = async () => {
    return [(await ref.inspect()).invokes[0]?.status, system.health().families.box.waitingPromises];
  };
  await system.actors.one.send(pay);
  await ref.send(pay);
  t.same(await state(), ['waiting', 1]);
  await ref.send({ type: 'cancel' });
  t.same(await state(), [undefined, 0]);
  await ref.send(pay);
  runs[0].resolve();
  await system.advance(0);
  t.same(await state(), ['running', 0]);
});

test('concurrency: the limit covers all actors, and the oldest promise comes next', async (t) => {
  const retries = { charge: { timeoutMs: 1000 } };
  const { system, runs } = setUp('box', { retries }, { concurrency: { charge: 2 } });
  const { box } = system.families;
  for (const ref of [box.get('F'), system.actors.one, ...[...'EDCBA'].map((it) => box.get(it))]) {
    await ref.send(pay);
    await system.advance(1);
  }
  const started = () => runs.map((it) => it.actor.replace('box#', '')).join(' ');
  t.equal(started(), 'F one');
  await box.get('E').send({ type: 'cancel' });
  await system.advance(900);
  runs[0].resolve();
  await system.advance(0);
  await system.kill('one');
  t.equal(started(), 'F one D C');
  await system.restart('one');
  await box.remove('D');
  t.equal(started(), 'F one D C one');
  await system.advance(999);
  t.equal(runs.length, 5, 'the timeout excludes the wait');
  await system.close();
  t.equal(runs.length, 5, 'close starts none');
});

test('promises: wrong options are refused', async (t) => {
  const machine = machineWith();
  const define = (spec: object, more: object = {}) => {
    return () => defineSystem({ actors: { a: { machine, ...spec } }, ...more });
  };
  t.throws(define({ retries: { chrage: {} } }), /names no invoked promise; use one of 'charge'/);
  t.throws(define({ retries: { charge: { attempts: 3 } } }), /no option 'attempts'/);
  t.throws(define({}, { concurrency: { mail: 1 } }), /concurrency.mail names no/);
  t.throws(define({}, { concurrency: { charge: 0 } }), /whole number from 1/);
  t.throws(define({ idempotencyKeyTtlMs: 5 }), /needs 'persist: true'/);
  const input = ({ self }: any) => idempotencyKeyOf(self);
  const { ref } = setUp('one', { machine: machineWith({ input }) });
  await t.rejects(ref.send(pay), /needs the 'self' of an invoke/);
});
