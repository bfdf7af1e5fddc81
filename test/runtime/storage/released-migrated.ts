/** The second version of the recorded family, from 0.9.0 on. It renames a state. */
import { setup } from 'xstate';
import { defineSystem } from '../../../src/services/system/index.js';
import { DEADLINE_MS } from './released-family.js';

/** This member has finished, and its record has the time from which it expires. */
export const FINISHED_KEY = 'a';

const basket = setup({
  types: { context: {} as { items: string[] } },
}).createMachine({
  id: 'basket',
  version: '2',
  context: { items: [] },
  initial: 'filling',
  states: { filling: { on: { pay: 'paid' } }, paid: { type: 'final' } },
});

export default defineSystem({
  families: {
    basket: {
      machine: basket,
      persist: true,
      expireAfterMs: DEADLINE_MS,
      // Each call leaves an item, so a release that misreads the stored version adds a second one.
      migrate: ({ context }) => {
        const { items } = context as { items: string[] };
        return { value: 'filling', context: { items: [...items, 'migrated'] } };
      },
    },
  },
});

export const MIGRATED_MODULE = new URL(import.meta.url);
