/** The expiry and the migration of failed instances, and the events that they refuse. */
import { test } from 'tap';
import { deploy, GO, Jobs, LEASE_MS, outcomeOf, type Untyped, untyped } from './fixtures.js';
import { Operator } from './histories/operator.js';
import { TestCluster } from './test-cluster.js';

/** Creates the instances `done` and `failed`. */
async function finish(options: Untyped = {}) {
  const cluster = new TestCluster();
  const jobs = new Jobs();
  const machineWith = (on: object) =>
    untyped.setup({ actors: { charge: jobs.promise } }).createMachine({
      initial: 'paying',
      on: { go: {}, ...on },
      states: {
        paying: { invoke: { id: 'charge', src: 'charge', onDone: 'paid' } },
        paid: { type: 'final' },
      },
    });
  const process = await deploy(cluster, machineWith({}), options);
  const done = await process.create('done');
  jobs.resolve('paid');
  const failed = await process.create('failed');
  await failed.send(GO, { idempotencyKey: 'used' });
  jobs.reject(new Error('down'));
  await cluster.advance();
  cluster.errors.length = 0;
  return { cluster, jobs, done, failed, machineWith };
}

test('only expireFailedAfterMs expires a failed instance', async (t) => {
  const expireAfterMs = 1_000;
  for (const [options, ...expected] of [
    [{ expireAfterMs }, 'NOT_FOUND', 'INSTANCE_FAILED'],
    [{ expireAfterMs, expireFailedAfterMs: {} }, 'NOT_FOUND', 'INSTANCE_FAILED'],
    [{ expireAfterMs, expireFailedAfterMs: Infinity }, 'NOT_FOUND', 'INSTANCE_FAILED'],
    [{ expireAfterMs, expireFailedAfterMs: { m: 1_001 } }, 'NOT_FOUND', 'INSTANCE_FAILED'],
    [{ expireFailedAfterMs: 1_000 }, 'ok', 'NOT_FOUND'],
  ]) {
    const { cluster, done, failed } = await finish(options);
    await cluster.advance(1_000);
    const outcomes = await Promise.all([done.send(GO), failed.send(GO)].map(outcomeOf));
    t.same(outcomes, expected, JSON.stringify(options));
  }
  for (const expireFailedAfterMs of [-1, Number.NaN, '1', null, { other: 1 }]) {
    await t.rejects(finish({ expireFailedAfterMs }), { code: 'USAGE', message: /^expireFailed/ });
  }
});

test('a failed instance that is kept can be retried later, and then expires', async (t) => {
  const options = { expireAfterMs: 1_000 };
  const { cluster, jobs, failed } = await finish(options);
  await cluster.advance(60_000);
  await failed.retry();
  await cluster.advance();
  jobs.resolve('paid');
  await cluster.advance(999);
  t.equal((await failed.send(GO)).status, 'done');
  await cluster.advance(1);
  await t.rejects(failed.send(GO), { code: 'NOT_FOUND' });
});

test('a failed instance rejects each send, except a duplicate', async (t) => {
  const { cluster, done, failed, machineWith } = await finish();
  await done.send(GO);
  await failed.send(GO, { idempotencyKey: 'used' });
  await t.rejects(failed.send(GO, { strict: true }), { code: 'EVENT_IGNORED' });
  await t.rejects(cluster.start(machineWith({})).get('failed').send(GO, { create: true }), {
    code: 'INSTANCE_FAILED',
    id: 'failed',
    message: /'go', because it has failed: down; call retry/,
    cause: { message: 'down' },
  });
  await deploy(cluster, machineWith({ added: {} }));
  t.equal(await outcomeOf(failed.send(GO)), 'INSTANCE_FAILED', 'so does an outdated process');
  t.same(cluster.errors, []);
});

test('the state that retry() restores follows each migration', async (t) => {
  for (const hasVersions of [true, false]) {
    const cluster = new TestCluster();
    cluster.sweeps = true;
    const jobs = new Jobs();
    const release = (number: number) => {
      const invoke = { id: `charge ${number}`, src: 'charge' };
      const config = { context: { number }, invoke, ...(hasVersions && { version: `${number}` }) };
      const m = ({ value, context }: Untyped) =>
        context.number === number - 1 ? { value, context: { number } } : undefined;
      const machine = untyped.createMachine(config, { actors: { charge: jobs.promise } });
      return { machines: { m: machine }, migrate: { m } };
    };
    let process = await deploy(cluster, release(1).machines.m);
    await process.create('1');
    jobs.reject(new Error('down'));
    await cluster.advance();
    t.equal((await new Operator(cluster).check(release(3))).broken, 1, 'it skips a migration');
    for (const options of [release(2), release(3)]) {
      t.equal((await new Operator(cluster).check(options)).broken, 0);
      process.kill();
      process = await deploy(cluster, options.machines.m, options);
      await cluster.advance(3 * LEASE_MS);
    }
    t.equal(jobs.runs.length, 1, 'a migration does not run the promise');
    t.match(await process.get('1').retry(), { status: 'active', context: { number: 3 } });
    t.same(jobs.runs[1], jobs.runs[0], 'the promise keeps its idempotency key');
  }
});
