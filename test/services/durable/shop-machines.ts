/** The machines of the crash test. They record every event that they handle. */
import { setTimeout as sleep } from 'node:timers/promises';
import { assign, fromPromise, sendTo, setup } from 'xstate';
import { idempotencyKeyOf, instanceRef } from '../../../src/entry/durable.js';

/** These delays leave timers pending and promises running when a process is killed. */
export const HOLD_MS = 1_500;
const CHARGE_MS = 300;

export interface OrderInput {
  readonly id: string;
  readonly cents: number;
  /** The account that receives the payment. */
  readonly seller: string;
}

export interface OrderContext extends OrderInput {
  readonly handled: readonly string[];
  readonly checkoutMs: number;
  /** The measured time from the checkout to the timer's event. */
  readonly heldMs: number;
  /** The idempotency key of the charge whose result was applied. */
  readonly receipt: string;
}

export interface AccountContext {
  readonly cents: number;
  readonly credits: number;
}

/** All processes of one machine share this monotonic clock. */
function nowMs(): number {
  return Number(process.hrtime.bigint() / 1000n) / 1000;
}

export const order = setup({
  types: {
    input: {} as OrderInput,
    context: {} as OrderContext,
    events: {} as { type: 'add'; item: string } | { type: 'checkout' },
  },
  actors: {
    charge: fromPromise<string, string>(({ input: id, self }) => {
      const key = idempotencyKeyOf(self);
      process.send?.({ charge: { id, key } });
      return sleep(CHARGE_MS, key);
    }),
  },
  actions: {
    record: assign({ handled: ({ context }, name: string) => [...context.handled, name] }),
  },
}).createMachine({
  context: ({ input }) => ({ ...input, handled: [], checkoutMs: 0, heldMs: 0, receipt: '' }),
  initial: 'cart',
  // These transitions apply in every state, so a late duplicate is recorded too.
  on: {
    add: { actions: { type: 'record', params: ({ event }) => event.item } },
    checkout: { target: '.held', actions: { type: 'record', params: 'checkout' } },
  },
  states: {
    cart: {},
    held: {
      entry: assign({ checkoutMs: nowMs }),
      exit: assign({ heldMs: ({ context }) => nowMs() - context.checkoutMs }),
      after: { [HOLD_MS]: { target: 'charging', actions: { type: 'record', params: 'timer' } } },
    },
    charging: {
      invoke: {
        src: 'charge',
        input: ({ context }) => context.id,
        onDone: {
          target: 'paid',
          actions: [
            { type: 'record', params: 'charged' },
            assign({ receipt: ({ event }) => event.output }),
            sendTo(
              ({ context }) => instanceRef('account', context.seller),
              ({ context }) => ({ type: 'credit', cents: context.cents }),
            ),
          ],
        },
      },
    },
    paid: {},
  },
});

export const account = setup({
  types: {
    context: {} as AccountContext,
    events: {} as
      | { type: 'transfer'; to: string; cents: number }
      | { type: 'credit'; cents: number },
  },
}).createMachine({
  context: { cents: 0, credits: 0 },
  on: {
    credit: {
      actions: assign(({ context, event }) => ({
        cents: context.cents + event.cents,
        credits: context.credits + 1,
      })),
    },
    transfer: {
      actions: [
        assign({ cents: ({ context, event }) => context.cents - event.cents }),
        sendTo(
          ({ event }) => instanceRef('account', event.to),
          ({ event }) => ({ type: 'credit', cents: event.cents }),
        ),
      ],
    },
  },
});
