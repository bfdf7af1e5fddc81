/** Machines that use the features of XState which Conclave's own charts do not use. */
import { and, assign, createMachine, fromPromise, not, or, raise, setup, stateIn } from 'xstate';

export const order = setup({
  guards: {
    isPaid: () => true,
    isBlocked: () => false,
    isOver: (_, _limit: { sum: number }) => true,
  },
  actions: { notify: (_, _params: { to: string }) => {} },
  actors: { sendParcel: fromPromise(async () => {}) },
  delays: { grace: 90_000, backoff: () => 10 },
}).createMachine({
  id: 'order',
  initial: 'Waiting for payment',
  on: { RESET: '.Waiting for payment' },
  states: {
    'Waiting for payment': {
      after: { 2000: 'given up' },
      on: {
        SHIP: { guard: and(['isPaid', not('isBlocked')]), target: 'shipping' },
        HOLD: {
          guard: { type: 'isOver', params: { sum: 100 } },
          target: '#old',
          actions: { type: 'notify', params: { to: 'owner' } },
        },
      },
    },
    shipping: { invoke: { src: 'sendParcel', onDone: 'sent', onError: 'retrying' } },
    retrying: { after: { backoff: 'shipping' } },
    'v1.0': { id: 'old', after: { grace: 'given up' } },
    sent: { type: 'final' },
    'given up': { type: 'final' },
  },
});

export const player = createMachine({
  id: 'player',
  initial: 'off',
  states: {
    off: {
      on: {
        RESUME: 'on.last',
        RESTORE: 'on.exact',
        LOUD: { target: ['on.run.sound.loud', 'on.run.track.two'] },
      },
    },
    on: {
      initial: 'run',
      on: { OFF: 'off' },
      onDone: 'off',
      states: {
        run: {
          type: 'parallel',
          on: { END: 'over' },
          states: {
            sound: {
              initial: 'quiet',
              states: {
                quiet: {
                  on: {
                    UP: {
                      guard: or([stateIn('#player.on.run.track.two'), 'isAllowed']),
                      target: 'loud',
                    },
                  },
                },
                loud: {},
              },
            },
            track: {
              initial: 'one',
              states: {
                one: { on: { 'skip.*': 'two' } },
                two: { on: { AGAIN: { target: 'two', reenter: true } } },
              },
            },
          },
        },
        over: { type: 'final' },
        last: { type: 'history' },
        exact: { type: 'history', history: 'deep', target: 'run' },
      },
    },
  },
});

export const MARKUP = '</script><img src=x onerror="document.title=1">';

export const odd = createMachine({
  id: 'odd <b>&',
  initial: MARKUP,
  meta: { source: 7, timers: 'none' },
  on: { AGAIN: { target: '#odd <b>&', reenter: true } },
  states: {
    [MARKUP]: {
      description: MARKUP,
      on: {
        '<i>': { guard: () => true, target: 'Готово', actions: [assign({}), raise({ type: 'X' })] },
      },
    },
    Готово: { on: { 'далее -->': '支払い完了を待っています' } },
    支払い完了を待っています: { on: { '*': 'a#' } },
    'a#': { initial: 'a*', states: { 'a*': { on: { UP: '#odd <b>&.a#' } } }, on: { BACK: 'a' } },
    a: { invoke: { src: fromPromise(async () => 1), onDone: 'Готово' } },
  },
});

/** Too large for the grid layout. */
export const large = createMachine({
  id: 'large',
  initial: 's0',
  states: Object.fromEntries(
    Array.from({ length: 12 }, (_, at) => [
      `s${at}`,
      {
        initial: 'a',
        states: { a: { on: { STEP: 'b' } }, b: { on: { SELF: { target: 'b', reenter: true } } } },
        on: { NEXT: `s${(at + 1) % 12}`, ...(at % 3 === 0 && { JUMP: `s${(at + 5) % 12}.b` }) },
      },
    ]),
  ),
});

/** Too large for the grid layout, and without nested states. */
export const ring = createMachine({
  id: 'ring',
  initial: 's0',
  states: Object.fromEntries(
    Array.from({ length: 25 }, (_, at) => [
      `s${at}`,
      { on: { NEXT: `s${(at + 1) % 25}`, ...(at % 4 === 3 && { RETRY: `s${at - 2}` }) } },
    ]),
  ),
});

const stateless = createMachine({ id: 'stateless', on: { PING: { actions: 'pong' } } });

export const SAMPLES = [order, player, odd, large, stateless];
