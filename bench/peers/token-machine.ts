/**
 * The statecharts that `bench mailbox` runs on two threads, which pass tokens back and forth. Each
 * hop is one step with a guard, an `assign` and a send. Only the action `pass` differs by host.
 */
import { forwardTo, sendParent, setup } from 'xstate';

export type Token = { readonly type: 'token'; readonly hops: number };
export type Start = { readonly type: 'start'; readonly tokens: number; readonly trips: number };

const { assign, createMachine, emit, enqueueActions } = setup({
  types: { context: {} as { passed: number; left: number }, events: {} as Token | Start },
  actions: { pass: (_, _token: Token) => {} },
});

const context = { passed: 0, left: 0 };
const start = {
  actions: enqueueActions(({ event, enqueue }) => {
    const { tokens, trips } = event as Start;
    enqueue.assign({ left: tokens });
    const params: Token = { type: 'token', hops: 2 * trips - 1 };
    for (let count = 0; count < tokens; count++) enqueue({ type: 'pass', params });
  }),
};
const hop = {
  guard: ({ event }: { event: Token }) => event.hops > 0,
  actions: [
    assign({ passed: ({ context }) => context.passed + 1 }),
    {
      type: 'pass' as const,
      params: ({ event }: { event: Token }): Token => ({ type: 'token', hops: event.hops - 1 }),
    },
  ],
};
const lastHop = [
  {
    guard: (args: { context: typeof context }) => args.context.left > 1,
    actions: assign({ left: ({ context }) => context.left - 1 }),
  },
  { actions: emit({ type: 'done' }) },
];

/** Four states in two parents. Without `targets`, the hops keep the state. */
function nested(targets: readonly string[] = []) {
  const leaf = (at: number) => ({ on: { token: { ...hop, target: targets[at] } } });
  const parentState = (id: string, at: number) => {
    return { id, initial: 'first', states: { first: leaf(at), second: leaf(at + 1) } };
  };
  const states = { left: parentState('left', 0), right: parentState('right', 2) };
  return createMachine({ context, on: { start, token: lastHop }, initial: 'left', states });
}

/** The same hop as most users write it, in a state that also has an `always` and a timer. */
const ordinary = createMachine({
  context,
  on: { start },
  initial: 'passing',
  states: {
    passing: {
      always: { guard: ({ context }) => context.passed < 0, target: 'stopped' },
      after: { 3600000: 'stopped' },
      on: {
        token: [
          {
            guard: hop.guard,
            actions: enqueueActions(({ context, event, enqueue }) => {
              enqueue.assign({ passed: context.passed + 1 });
              enqueue({ type: 'pass', params: { type: 'token', hops: (event as Token).hops - 1 } });
            }),
          },
          ...lastHop,
        ],
      },
    },
    stopped: {},
  },
});

const CHILDREN = ['first', 'second', 'third'];

/** Counts a token, and returns it to its parent. */
const child = createMachine({
  context,
  on: {
    token: {
      actions: [
        assign({ passed: ({ context }) => context.passed + 1 }),
        sendParent(({ event }) => ({ type: 'counted', hops: event.hops })),
      ],
    },
  },
});

/** Each hop goes through one of three children, so it takes three transitions. */
const parent = createMachine({
  context,
  invoke: CHILDREN.map((id) => ({ id, src: child })) as never,
  on: {
    start,
    token: { actions: forwardTo(({ event }) => CHILDREN[event.hops % CHILDREN.length] as string) },
    ...({ counted: [hop, ...lastHop] } as object),
  },
});

export const TOKEN_MACHINES = {
  /** This machine has no states. */
  flat: createMachine({ context, on: { start, token: [hop, ...lastHop] } }),
  nested: nested(),
  /** Each hop changes the state, and every second hop also changes the parent state. */
  changing: nested(['second', '#right', 'second', '#left']),
  ordinary,
  parent,
};

export type TokenMachine = keyof typeof TOKEN_MACHINES;
