/**
 * The statechart that `bench mailbox` runs on two threads, which pass tokens back and forth. Each
 * hop is one step with a guard, an `assign` and a send. Only the action `pass` differs by host.
 */
import { assign, emit, enqueueActions, setup } from 'xstate';

export type Token = { readonly type: 'token'; readonly hops: number };
export type Start = { readonly type: 'start'; readonly tokens: number; readonly trips: number };

export const tokenMachine = setup({
  types: { context: {} as { passed: number; left: number }, events: {} as Token | Start },
  actions: { pass: (_, _token: Token) => {} },
}).createMachine({
  context: { passed: 0, left: 0 },
  on: {
    start: {
      actions: enqueueActions(({ event: { tokens, trips }, enqueue }) => {
        enqueue.assign({ left: tokens });
        const params: Token = { type: 'token', hops: 2 * trips - 1 };
        for (let count = 0; count < tokens; count++) enqueue({ type: 'pass', params });
      }),
    },
    token: [
      {
        guard: ({ event }) => event.hops > 0,
        actions: [
          assign({ passed: ({ context }) => context.passed + 1 }),
          { type: 'pass', params: ({ event }) => ({ type: 'token', hops: event.hops - 1 }) },
        ],
      },
      {
        guard: ({ context }) => context.left > 1,
        actions: assign({ left: ({ context }) => context.left - 1 }),
      },
      { actions: emit({ type: 'done' }) },
    ],
  },
});
