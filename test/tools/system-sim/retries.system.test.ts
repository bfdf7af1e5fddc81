/** Both phases of the search try the attempts of `retries`, and give each invoke its key. */
// biome-ignore-all lint/suspicious/noExplicitAny: the machines have no types.
import { test } from 'tap';
import { fromPromise, setup } from 'xstate';
import { defineSystem } from '../../../src/services/system/index.js';
import { simulate } from '../../../src/tools/sim-api/index.js';
import { explore } from '../../../src/tools/system-sim/exhaustive/explore.js';
import { searchScenario } from '../../../src/tools/system-sim/scenario.js';

/** The provider never fails by itself, so only `timeoutMs` can end an attempt. */
function shopWith(onError: string, more: object = {}) {
  const machine = setup({ actors: { charge: fromPromise(async () => {}) } }).createMachine({
    initial: 'open',
    states: {
      open: { on: { pay: 'charging' } },
      charging: { invoke: { src: 'charge', onDone: 'paid', onError } },
      paid: {},
      unconfirmed: {},
    },
  });
  const retries = { charge: { maxAttempts: 2, timeoutMs: 50, backoff: { initialMs: 10 } } };
  return defineSystem({
    families: { order: { machine, persist: true, retries } },
    requests: { order: { keys: ['A'], events: [{ send: 'pay', times: 2 }] } },
    memory: () => new Set<string>(),
    stubs: { charge: ({ memory, idempotencyKey }: any) => void memory.add(idempotencyKey) },
    invariant: (_, { memory }) => memory.size < 2 || 'charged twice',
    eventually: (_, { families }) => !families.order.get('A')?.matches('charging'),
    sometimes: { timeout: (_, { families }) => families.order.get('A')?.matches('unconfirmed') },
    ...more,
  });
}

function firstViolation(system: ReturnType<typeof shopWith>): string | undefined {
  const scenario = searchScenario(system as never);
  for (let seed = 1; seed <= 300; seed++) {
    const [violation] = simulate({ scenario, seed }).violations;
    if (violation !== undefined) return violation.detail;
  }
  return undefined;
}

test('search: all attempts and repetitions of an invoke have one key', async (t) => {
  const system = shopWith('unconfirmed');
  const result = explore(system as never, { conditions: ['timeout'] });
  t.has(result, { end: 'finished', unconfirmed: 0, reached: ['timeout'], sampled: [] });
  t.equal(firstViolation(system), undefined);
});

test('search: entering the state again after a timeout is a second payment', async (t) => {
  const system = shopWith('open');
  t.has(explore(system as never), { end: 'violation', unconfirmed: 0 });
  t.equal(firstViolation(system), 'charged twice');
});

test('search: keys are a part of the state only if a stub reads them', async (t) => {
  const requests = { order: { keys: ['A'], events: ['pay'] } };
  const result = explore(shopWith('open', { requests, stubs: { charge: () => {} } }) as never);
  t.same([result.end, result.model.readsKeys], ['finished', undefined]);
});
