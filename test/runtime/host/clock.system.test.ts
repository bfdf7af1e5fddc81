/** Replicas and their clients use one clock, in every thread and across a suspension. */
import { execFile } from 'node:child_process';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';
import { t as file, test } from 'tap';

file.setTimeout(0);

const pathOf = (name: string): string => fileURLToPath(new URL(name, import.meta.url));

async function observed(scenario: string, more: object = {}): Promise<unknown> {
  const NODE_OPTIONS = `--require ${JSON.stringify(pathOf('../../fixtures/machine-clocks.cjs'))}`;
  const options = { env: { ...process.env, ...more, NODE_OPTIONS }, timeout: 120_000 };
  const words = [pathOf('../../fixtures/clocks-main.js'), scenario];
  return JSON.parse((await promisify(execFile)(process.execPath, words, options)).stdout);
}

test('clock: threads agree, even if `hrtime` starts anew in each of them', async (t) => {
  t.same(await observed('threads', { OWN_HRTIME: '1' }), { agrees: true, hasCounted: true });
});

for (const kind of ['store', 'server']) {
  test(`suspension: holders know at once that the ${kind} has ended their locks`, async (t) => {
    const expected = { beliefs: [false, false, false], isFree: true, wasNotified: true };
    t.same(await observed(kind), expected);
  });
}

test("suspension: it ends a leader's read lease", async (t) => {
  t.equal(await observed('readLease'), 'TIMEOUT');
});

test("suspension: it ends the lease of a durable instance's callback", async (t) => {
  t.same(await observed('jobLease'), ['start', 'stop', 'start']);
});

test('suspension: a reply from before it does not delay the next request', async (t) => {
  t.equal(await observed('queuedRead'), '1');
});
