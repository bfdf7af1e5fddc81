/** Checks how far the default budget reaches, and which mistakes it finds without any seed. */
import { readFileSync } from 'node:fs';
import { extname, join } from 'node:path';
import { t as suite, type Test } from 'tap';
import type { SystemDefinition } from '../../../../src/services/system/define.js';
import { explore } from '../../../../src/tools/system-sim/exhaustive/explore.js';
import { ROOT } from '../../../docs/documents.js';
import { isSelected, repeatTest, scaledTest, test } from '../../../repeats.js';
import { MISTAKES } from '../mistakes.js';
import { systemIn } from '../system-module.js';
import { replayed } from './explored.js';

suite.setTimeout(300_000);

const FIXTURES = 'test/fixtures/systems';
const TWO_PHASE_COMMIT = 'examples/two-phase-commit.ts';
const ABD = `${FIXTURES}/abd.js`;
const MUTEX = `${FIXTURES}/lamport-mutex.js`;
const CHECKOUT = 'examples/checkout.ts';
const FULFILMENT = 'examples/fulfilment.ts';
const SHOP = 'docs/guides/actor-applications.md';
const LEASE = `${FIXTURES}/lease.js`;

type Edit = readonly [from: string | RegExp, to: string];

function loadSystem(t: Test, file: string, edit?: Edit): Promise<SystemDefinition> {
  const read = (path: string): string => readFileSync(join(ROOT, path), 'utf8');
  const [, shop] = /```js file=shop.js\n(.*?)```/s.exec(read(file)) ?? [];
  const source = shop ?? read(file);
  const name = shop ? 'shop.js' : `system${extname(file)}`;
  return systemIn(t, {
    [name]: edit === undefined ? source : source.replace(...edit),
    'package.json': '{ "type": "module" }',
    'linearizable.js': read(`${FIXTURES}/linearizable.js`),
  });
}

/** The numbers of states that Gray and Lamport's specification has, by the number of resources. */
const PUBLISHED_COUNTS = { 3: 288, 5: 8832, 6: 50_816, 7: 296_448 };

for (const [resources, states] of Object.entries(PUBLISHED_COUNTS)) {
  if (!isSelected(resources, ['3', '5'])) continue;
  scaledTest(`goals: two-phase commit with N = ${resources} has ${states} states`, async (t) => {
    const edit: Edit = ['const N = 3', `const N = ${resources}`];
    const system = await loadSystem(t, `${FIXTURES}/known-count.js`, edit);
    const reductions = { echoes: false, deadMessages: false };
    t.has(explore(system, { reductions, budget: 10 }), { end: 'finished', states });
  });
}

const FINITE_SYSTEMS = [
  TWO_PHASE_COMMIT,
  `${FIXTURES}/ring.ts`,
  `${FIXTURES}/chain.ts`,
  `${FIXTURES}/kv.js`,
  ABD,
];

for (const file of FINITE_SYSTEMS.filter((it) => isSelected(it, [TWO_PHASE_COMMIT]))) {
  scaledTest(`goals: the default budget finishes ${file}`, async (t) => {
    const result = explore(await loadSystem(t, file));
    t.has(result, { end: 'finished', unconfirmed: 0, triedRecovery: 'all' });
  });
}

const BOUNDS = { 'examples/paxos.ts': 1, [`${FIXTURES}/election.js`]: 5 };

for (const [file, bound] of Object.entries(BOUNDS)) {
  repeatTest(`goals: the default budget reaches bound ${bound} of ${file}`, async (t) => {
    const result = explore(await loadSystem(t, file), { boundMax: bound });
    t.has(result, { end: 'stopped', bound, unconfirmed: 0 });
  });
}

test('goals: the correct lease raises no alarm', async (t) => {
  const result = explore(await loadSystem(t, LEASE));
  t.has(result, { end: 'finished', unconfirmed: 0, model: { isTimed: true } });
});

repeatTest(
  'goals: the default budget finishes the checkout, in which both orders pay',
  async (t) => {
    const conditions = ['both orders are paid', 'paid after a decline'];
    const result = explore(await loadSystem(t, CHECKOUT), { conditions });
    t.has(result, { end: 'finished', unconfirmed: 0, triedRecovery: 'all' });
    t.same(result.reached.toSorted(), conditions);
  },
);

test("goals: with the order's id as its key, no payment follows a decline", async (t) => {
  const system = await loadSystem(t, CHECKOUT, [/\(idempotencyKey\b/g, '(actor']);
  const requests = { order: { ...system.requests?.['order'], keys: ['A'] } } as never;
  const result = explore({ ...system, requests }, { conditions: ['paid after a decline'] });
  t.has(result, { end: 'finished', unconfirmed: 0, reached: [] });
});

repeatTest("goals: Lamport's mutual exclusion finishes for clocks up to 6", async (t) => {
  const result = explore(await loadSystem(t, MUTEX), { budget: 5 });
  t.has(result, { end: 'finished', unconfirmed: 0, hasWithin: true, sampled: [] });
});

repeatTest('goals: the fulfilment completes, and its mistake is found', async (t) => {
  const system = await loadSystem(t, FULFILMENT);
  const conditions = Object.keys(system.sometimes ?? {});
  const result = explore(system, { conditions });
  t.has(result, { end: 'finished', unconfirmed: 0, triedRecovery: 'all' });
  t.same(result.reached.toSorted(), conditions);
  const [mistake] = Object.values(MISTAKES[FULFILMENT] ?? {});
  const broken = await loadSystem(t, FULFILMENT, mistake?.edit);
  const config = { ...broken, lossy: false, faults: { crash: true, delay: true } };
  t.match(replayed(config, explore(broken).path ?? ''), /not compensated/);
});

const CHECKOUT_FAILURES = {
  'a timeout allows another payment': /was charged twice/,
  'the stock ignores the size of an order': /oversold/,
};

for (const [name, failure] of Object.entries(CHECKOUT_FAILURES)) {
  test(`goals: the search reports the checkout's loss if ${name}`, async (t) => {
    const system = await loadSystem(t, CHECKOUT, MISTAKES[CHECKOUT]?.[name]?.edit);
    const faults = { crash: true, delay: true };
    t.match(replayed({ ...system, lossy: false, faults }, explore(system).path ?? ''), failure);
  });
}

test("goals: with lossy links, the guide's shop reaches bound 6, once its duplicates count", async (t) => {
  const shop = await loadSystem(t, SHOP);
  const result = explore({ ...shop, lossy: true }, { boundMax: 6 });
  t.has(result, { end: 'stopped', bound: 6, unconfirmed: 0 });
});

const SKIPPED_WRITE_BACK = `always: [{
  guard: (it) => hasMajority(it) && it.context.calls.at(-1).op === 'get',
  target: 'idle',
  actions: finish,
}, $1]`;

const ALL_MISTAKES: Record<string, Record<string, { readonly edit: Edit }>> = {
  ...MISTAKES,
  [ABD]: {
    'a read does not write back': {
      edit: [/always: (\{ guard: hasMajority, target: 'storing'.*\})/, SKIPPED_WRITE_BACK],
    },
  },
  [MUTEX]: {
    'equal times are not ordered': { edit: [' && name < other', ''] },
  },
  [LEASE]: { 'a client holds its lease for 1,500 ms': { edit: ['{ 500:', '{ 1500:'] } },
};
/** The chat invokes a callback, which the search skips. The pool does not finish bound 0. */
const OUT_OF_REACH = ['examples/chat.ts', `${FIXTURES}/pool.ts`];

for (const [file, mistakes] of Object.entries(ALL_MISTAKES)) {
  if (OUT_OF_REACH.includes(file) || !isSelected(file, [TWO_PHASE_COMMIT, LEASE, MUTEX])) continue;
  for (const [name, { edit }] of Object.entries(mistakes)) {
    scaledTest(`goals: the default budget finds a violation if ${name}`, async (t) => {
      t.has(explore(await loadSystem(t, file, edit)), { end: 'violation' });
    });
  }
}
