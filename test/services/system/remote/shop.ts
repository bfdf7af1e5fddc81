/** The module and the callers of the tests of `connectSystem`. */
import type { Test } from 'tap';
import { type ConnectSystemOptions, connectSystem } from '../../../../src/services/system/index.js';

export const SHOP = `const add = assign({ items: ({ context, event }) => [...context.items, event.item] });
const courier = createMachine({ initial: 'waiting', states: { waiting: { tags: 'idle' } } });
const order = createMachine({
  context: { items: [] },
  initial: 'open',
  states: {
    open: { tags: 'editable', on: { pay: 'paid' } },
    paid: { initial: 'packing', states: { packing: {} }, invoke: { id: 'courier', src: courier }, on: { ship: 'shipped' } },
    shipped: { type: 'final' },
  },
  on: {
    add: { actions: add },
    size: { actions: sendTo(sender, ({ context }) => ({ type: 'size', size: context.items.length })) },
    refer: { actions: sendTo(peer('till'), ({ event }) => ({ type: 'greet', to: senderOf(event) })) },
    jam: { actions: sendTo(peer('till'), { type: 'throw' }) },
  },
});
const till = createMachine({
  context: { items: [] },
  on: {
    add: { actions: add },
    greet: { actions: sendTo(({ event }) => peer(event.to), { type: 'hello' }) },
    throw: { actions: assign(() => { throw new Error('jammed'); }) },
  },
});
export default defineSystem({
  actors: { till: { machine: till, persist: true }, cache: { machine: till, persist: false } },
  families: { order: { machine: order, persist: true } },
});`;

// biome-ignore lint/suspicious/noExplicitAny: the module has no types.
export type Any = any;

export async function callerOf(t: Test, options: ConnectSystemOptions): Promise<Any> {
  const caller = await connectSystem(options);
  t.teardown(() => caller.close());
  return caller;
}

/** Adds the numbers from 0 to one order, with several calls in flight, until `stop`. */
export function startAdding(order: Any) {
  let count = 0;
  let isOn = true;
  const work = async (): Promise<void> => {
    while (isOn) await order.send({ type: 'add', item: count++ }, { timeoutMs: Infinity });
  };
  const working = Promise.all(Array.from({ length: 4 }, work));
  return {
    /** Resolves when further calls have been answered. */
    progress: async (): Promise<void> => {
      const least = count + 8;
      const isLong = ({ context }: Any) => context.items.length >= least;
      await Promise.race([order.waitFor(isLong), working]);
    },
    /** Resolves with the items that the order must have. */
    stop: async (): Promise<number[]> => {
      isOn = false;
      await working;
      return Array.from({ length: count }, (_, at) => at);
    },
  };
}
