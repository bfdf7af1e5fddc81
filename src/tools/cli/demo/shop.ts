/** The system of the demo's last stage: an actor for each order. */
import { assign, fromPromise, setup } from 'xstate';
import { defineSystem } from '../../../services/system/index.js';

const PAYMENT_MS = 30 * 86_400_000;
const PACKING_MS = 100;

const order = setup({
  types: { context: {} as { charges: number }, events: {} as { type: 'place' | 'pay' } },
  actors: { charge: fromPromise(async () => {}) },
}).createMachine({
  context: { charges: 0 },
  initial: 'new',
  states: {
    new: { on: { place: 'unpaid' } },
    unpaid: { on: { pay: 'paying' }, after: { [PAYMENT_MS]: 'cancelled' } },
    paying: { invoke: { src: 'charge', onDone: 'packing', onError: 'unpaid' } },
    packing: {
      entry: assign({ charges: ({ context }) => context.charges + 1 }),
      after: { [PACKING_MS]: 'shipped' },
    },
    shipped: { type: 'final' },
    cancelled: { type: 'final' },
  },
});

export default defineSystem({ families: { order: { machine: order, persist: true } } });
