/** The systems with which the tests play retries, a stub's questions, and children by hand. */
import { readFileSync } from 'node:fs';

/** The module of `conclave init`. */
export const SHOP = readFileSync(
  new URL('../../../../template/src/shop.ts', import.meta.url),
  'utf8',
);

/** An order spawns a child for each item, and each item invokes a payment. */
export const TREE = `import { defineSystem } from 'conclave/system';
import { fromPromise, sendParent, setup, spawnChild, stopChild } from 'xstate';
const payment = setup({ actors: { charge: fromPromise(async () => 'accepted') } }).createMachine({
  initial: 'waiting',
  states: {
    waiting: { on: { confirm: 'charging' }, after: { 600000: 'failed' } },
    charging: { invoke: { src: 'charge', onDone: 'paid', onError: 'failed' } },
    paid: { type: 'final' },
    failed: { on: { retry: 'charging' } },
  },
});
const item = setup({ actors: { payment } }).createMachine({
  context: ({ input }) => ({ cents: input.cents }),
  initial: 'picking',
  states: {
    picking: { on: { pick: 'paying' }, after: { 3600000: 'late' } },
    late: { on: { pick: 'paying' } },
    paying: { invoke: { src: 'payment', onDone: 'shipped' } },
    shipped: { type: 'final', entry: sendParent({ type: 'shipped' }) },
  },
});
const order = setup({ actors: { item } }).createMachine({
  id: 'order',
  initial: 'open',
  states: {
    open: { on: { place: 'fulfilling' } },
    fulfilling: {
      entry: ['tea', 'milk', 'jam'].map((id) => spawnChild('item', { id, input: { cents: 300 } })),
      on: { shipped: 'partlyShipped' },
    },
    partlyShipped: { on: { cancel: { target: 'cancelled', actions: stopChild('milk') } } },
    cancelled: {},
  },
});
export default defineSystem({
  families: { order: { machine: order, persist: true, retries: { charge: { maxAttempts: 2 } } } },
  requests: { order: { keys: ['A'], events: [{ send: 'place' }, { send: 'cancel' }] } },
  stubs: {
    charge: ({ choose }) => {
      if (choose(['answers', 'times out']) === 'times out') throw new Error('no answer');
    },
  },
});
`;
