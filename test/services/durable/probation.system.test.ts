/** Probations find the jobs that crash their processes, and blame or delay no other jobs. */
import { test } from 'tap';
import { createMachine, fromCallback } from 'xstate';
import { TestCluster } from './test-cluster.js';

const LEASE_MS = 5_000;

test('a first restart does not wait for the last probation of another instance', async (t) => {
  const cluster = new TestCluster();
  const starts: unknown[] = [];
  const src = fromCallback(({ input }) => void starts.push(input));
  const machine = createMachine({ invoke: { src, input: ({ self }) => self.id } });
  const start = () => cluster.start(machine, { maxAttempts: 3 });
  let process = start();
  await process.create('suspect');
  for (const count of [2, 3]) {
    process.kill();
    process = start();
    for (let i = 0; i < 200 && starts.length < count; i++) await cluster.advance(100);
  }
  const other = start();
  await other.create('healthy');
  await other.close();
  await cluster.advance(2_000);
  t.same(starts, ['suspect', 'suspect', 'suspect', 'healthy', 'healthy']);
});

/** One supervised process, whose instances each run a callback, and repeat it after a timeout. */
async function supervised(ids: readonly string[], timeoutMs?: number, pauseMs = 0) {
  const cluster = new TestCluster();
  const startedMs = new Map<string, number>();
  const src = fromCallback(({ input }) => void startedMs.set(input as string, it.nowMs));
  const machine = createMachine({
    initial: 'working',
    states: {
      working: {
        invoke: { src, input: ({ self }) => self.id },
        after: timeoutMs === undefined ? {} : { [timeoutMs]: 'pausing' },
      },
      pausing: { after: { [pauseMs]: 'working' } },
    },
  });
  let process = cluster.start(machine);
  const it = {
    ...{ startedMs, nowMs: 0, crashedMs: 0, crashes: 0 },
    suspended: () => cluster.errors.map(({ id }) => id).sort(),
    hasRun: (id: string, ms: number) => it.nowMs >= (startedMs.get(id) ?? Infinity) + ms,
    create: (id: string) => process.create(id),
    async run(leases: number, crashes = (): boolean => false): Promise<void> {
      for (let left = 5 * leases; left > 0; left--) {
        it.nowMs += LEASE_MS / 5;
        await cluster.advance(LEASE_MS / 5);
        if (!crashes()) continue;
        it.crashes++;
        it.crashedMs = it.nowMs;
        startedMs.clear();
        process.kill();
        process = cluster.start(machine);
      }
    },
  };
  await Promise.all(ids.map(it.create));
  return it;
}

const numbered = (length: number) => Array.from({ length }, (_, at) => `${at}`);

for (const delayMs of [0, 2 * LEASE_MS, 10 * LEASE_MS]) {
  test(`a callback that crashes its process after ${delayMs} ms is suspended alone`, async (t) => {
    const it = await supervised(['bad', ...numbered(10)]);
    await it.run(40 + delayMs / 100, () => it.hasRun('bad', delayMs));
    t.same([it.suspended(), it.startedMs.size], [['bad'], 10]);
    t.ok(it.crashes <= 10, `${it.crashes} crashes`);
  });
}

for (const [timeoutMs, pauseMs] of [
  [10_000, 0],
  [30_000, 1_000],
]) {
  test(`a timeout of ${timeoutMs} ms and a pause of ${pauseMs} ms hide no crash loop`, async (t) => {
    const it = await supervised(['bad', ...numbered(3)], timeoutMs, pauseMs);
    await it.run(20, () => it.hasRun('bad', 0));
    t.same([it.suspended(), it.startedMs.size], [['bad'], 3]);
    t.ok(it.crashes <= 10, `${it.crashes} crashes`);
  });
}

test('bad callbacks that start at different times are all suspended', async (t) => {
  const [it, bad] = [await supervised(['good']), ['a', 'b', 'c']];
  const crashes = () => bad.some((id) => it.hasRun(id, 0));
  for (const id of bad) {
    await it.create(id);
    await it.run(2, crashes);
  }
  await it.run(80, crashes);
  t.same([it.suspended(), [...it.startedMs.keys()]], [bad, ['good']]);
});

for (const periodMs of [7_000, 9_000, 30_000]) {
  test(`unrelated crashes every ${periodMs} ms suspend no instance`, async (t) => {
    const it = await supervised(['healthy']);
    await it.run((12 * periodMs) / LEASE_MS, () => it.nowMs >= it.crashedMs + periodMs);
    await it.run(15);
    t.same([it.suspended(), it.startedMs.size], [[], 1]);
  });
}

test('after two crashes, all jobs restart together', async (t) => {
  const it = await supervised(numbered(300));
  while (it.crashes < 2) await it.run(0.2, () => it.startedMs.size === 300);
  await it.run(1.6);
  t.equal(it.startedMs.size, 300);
});

test('a job that a timeout starts instead of a suspect is not withheld', async (t) => {
  const cluster = new TestCluster();
  let [charges, refunds] = [0, 0];
  const machine = createMachine({
    initial: 'charging',
    states: {
      charging: {
        invoke: { src: fromCallback(() => void charges++) },
        after: { 18000: 'refunding' },
      },
      refunding: { invoke: { src: fromCallback(() => void refunds++) }, after: { 500: 'late' } },
      late: {},
    },
  });
  let process = cluster.start(machine);
  await process.create('order');
  for (let step = 0, crashes = 0; step < 200; step++) {
    await cluster.advance(100);
    if (crashes === charges) continue;
    crashes++;
    process.kill();
    process = cluster.start(machine);
  }
  t.same([charges, refunds], [3, 1]);
});
