/** Machines for the tests of the player. Their side effects throw, so a test notices them. */
import { assign, createMachine, fromPromise, raise } from 'xstate';

function sideEffect(): never {
  throw new Error('a side effect ran');
}

export const counter = createMachine({
  id: 'counter',
  context: { count: 0 },
  on: {
    add: { actions: assign({ count: ({ context, event }) => context['count'] + event['n'] }) },
    decrement: {
      guard: ({ context }) => context['count'] > 0,
      actions: [assign({ count: ({ context }) => context['count'] - 1 }), sideEffect],
    },
    reset: { actions: assign({ count: 0 }) },
  },
});

export const courier = createMachine({
  id: 'courier',
  initial: 'routing',
  states: {
    routing: {
      invoke: { id: 'route', src: fromPromise(sideEffect), onDone: 'driving', onError: 'arrived' },
    },
    driving: { after: { 5000: 'arrived' } },
    arrived: { type: 'final' },
  },
  output: { n: 10 },
});

export const shop = createMachine(
  {
    id: 'shop',
    type: 'parallel',
    context: { total: 0 },
    states: {
      sale: {
        initial: 'idle',
        states: {
          idle: { on: { buy: { guard: ({ event }) => event['n'] > 0, target: 'charging' } } },
          charging: {
            invoke: {
              id: 'charge',
              src: 'charge',
              onDone: { target: 'delivering', actions: 'book' },
              onError: 'idle',
            },
            after: { timeout: 'idle' },
          },
          delivering: {
            entry: sideEffect,
            invoke: {
              id: 'courier',
              src: courier,
              onDone: { target: 'idle', actions: ['book', raise({ type: 'close' })] },
            },
            on: { cancel: 'idle' },
          },
        },
      },
      door: {
        initial: 'open',
        states: {
          open: {
            initial: 'bright',
            states: {
              bright: { after: { 1000: 'dim' } },
              dim: { on: { buy: 'bright' } },
              last: { type: 'history' },
            },
            on: { close: 'closed' },
          },
          closed: { on: { 'key.*': 'open.last' } },
        },
      },
    },
  },
  {
    actors: { charge: fromPromise(sideEffect) },
    actions: {
      book: assign({ total: ({ context, event }) => context['total'] + event['output'].n }),
    },
    delays: { timeout: () => 3000 },
  },
);
