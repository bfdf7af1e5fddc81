/** Each check here also fails on correct code if the shrinker removes the wrong operation. */
import assert from 'node:assert';
import type { Test } from 'tap';
import { assign, createMachine } from 'xstate';
import { durableScenario } from '../../../src/tools/durable-sim/scenario.js';
import { replicatedScenario } from '../../../src/tools/replicated-sim/scenario.js';
import { shrink } from '../../../src/tools/sim/shrink.js';
import { type Scenario, simulate } from '../../../src/tools/sim-api/index.js';
import { firstOrRest, scaledTest, test } from '../../repeats.js';

const EMPTY = { isOpen: false, stock: 0, bought: 0, sold: 0 };
type Shop = typeof EMPTY;
type Trade = { readonly type: string; readonly count: number };
type Version = 'buggy' | 'fixed';

const TRADES = 'open 0,buy 9,sell 2,buy 30,sell 3,buy 1,sell 1,sell 20,buy 4'
  .split(',')
  .map((it): Trade => ({ type: it.replace(/ .*/, ''), count: Number(it.replace(/\D+/, '')) }));

/** The bug loses an item in a large sale. */
function trade(shop: Shop, { type, count }: Trade, version: Version): Shop {
  if (type === 'open') return { ...shop, isOpen: true };
  if (type === 'buy') return { ...shop, stock: shop.stock + count, bought: shop.bought + count };
  const lost = version === 'buggy' && count > 10 ? 1 : 0;
  return { ...shop, stock: shop.stock - count - lost, sold: shop.sold + count };
}

const isBalanced = (it: Shop): boolean => it.stock + it.sold === it.bought;

const CHECKS: Readonly<Record<string, (shop: Shop) => unknown>> = {
  'throws one message from two places': ({ isOpen, stock, sold, bought }) => {
    assert(isOpen || sold === 0, 'invalid');
    assert(stock + sold === bought, 'invalid');
  },
  'returns texts with numbers': (it) => {
    if (it.sold > it.bought) return `sold ${it.sold} of ${it.bought}`;
    return isBalanced(it) || `${it.bought} items became ${JSON.stringify(it)}`;
  },
  'returns false': (it) => (it.sold === 0 || it.isOpen) && isBalanced(it),
  'reads all fields and returns false': ({ ...it }) => it.stock >= 0 && isBalanced(it),
};

function stateMachine(check: (shop: Shop) => unknown, version: Version): Scenario {
  return replicatedScenario(() => {
    let shop = EMPTY;
    const machine = {
      apply: (it: unknown) => (shop = trade(shop, it as Trade, version)),
      snapshot: () => shop,
      restore: (it: unknown) => (shop = it as Shop),
    };
    return {
      create: () => machine,
      operations: () => TRADES,
      invariant: (it) => check(it as Shop),
    };
  });
}

function shopChart(version: Version) {
  return createMachine({
    types: {} as { context: Shop; events: Trade },
    context: EMPTY,
    on: { '*': { actions: assign(({ context, event }) => trade(context, event, version)) } },
  });
}

function workflow(check: (shop: Shop) => unknown, version: Version): Scenario {
  return durableScenario({
    machines: { shop: shopChart(version) },
    workload: ({ client }) => {
      const script = client().create('shop', '1');
      for (const it of TRADES) script.sleep(10).send('shop', '1', it);
    },
    invariant: ([shop]) => shop && check(shop.snapshot.context),
  });
}

function checkShrinking(t: Test, scenarioOf: (version: Version) => Scenario, most: number): void {
  const run = { seed: 1, nodes: 1, durationMicros: 500_000, isCalm: true };
  const failures = (version: Version, options = {}): string[] => {
    const { violations } = simulate({ ...run, ...options, scenario: scenarioOf(version) });
    return violations.map(({ detail }) => detail);
  };
  t.same(failures('fixed'), [], 'the whole workload passes without the bug');
  const shrunk = shrink({ ...run, scenario: scenarioOf('buggy') }, 60_000);
  t.equal(failures('buggy', shrunk?.options).length, 1);
  t.same(failures('fixed', shrunk?.options), [], 'the shrunk run passes without the bug');
  t.ok(shrunk && shrunk.to.operations <= most, `keeps ${shrunk?.options.keep}`);
  t.end();
}

for (const [name, check] of firstOrRest(Object.entries(CHECKS))) {
  scaledTest(`shrink: keeps the failure of a state machine whose invariant ${name}`, (t) => {
    checkShrinking(t, (version) => stateMachine(check, version), 3);
  });
  scaledTest(`shrink: keeps the failure of a workflow whose invariant ${name}`, (t) => {
    checkShrinking(t, (version) => workflow(check, version), 4);
  });
}

test('shrink: keeps the operation that makes the initial state valid', (t) => {
  const check = ({ ...it }: Shop): boolean => it.isOpen && isBalanced(it);
  checkShrinking(t, (version) => stateMachine(check, version), 3);
});

test('shrink: keeps the failure of a final check that compares instances', (t) => {
  const scenarioOf = (version: Version): Scenario =>
    durableScenario({
      machines: { shop: shopChart(version), depot: shopChart(version) },
      workload: ({ client }) => {
        client().create('depot', '1').send('depot', '1', { type: 'sell', count: 20 });
        client().create('shop', '1').send('shop', '1', { type: 'buy', count: 20 });
        client().create('shop', '2');
      },
      finalCheck: (all) => all.reduce((sum, it) => sum + it.snapshot.context.stock, 0) === 0,
    });
  checkShrinking(t, scenarioOf, 4);
});
