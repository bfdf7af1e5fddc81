/** Simulates outages that leave several timers of an instance overdue at the same time. */
import { test } from 'tap';
import { assign, enqueueActions, setup } from 'xstate';
import { durableScenario } from '../../../src/entry/durable.js';
import { simulate } from '../../../src/tools/sim-api/index.js';

const ROUNDS = 6;
/** The timers of a round, in the order of their deadlines. */
const ORDER = ['early', 'first', 'tied', 'later', 'last'];

/** The order of the deadlines differs from the order of creation, and from that of the delays. */
const alarms = setup({
  types: {
    context: {} as { rung: { name: string; atMs: number }[] },
    events: {} as { type: 'ring'; name: string },
  },
  actions: {
    start: enqueueActions(({ enqueue }, delays: Record<string, number>) => {
      for (const [name, delay] of Object.entries(delays)) {
        enqueue.raise({ type: 'ring', name }, { delay });
      }
    }),
    note: assign(({ context, event }) => ({
      rung: [...context.rung, { name: event.name, atMs: Date.now() }],
    })),
  },
}).createMachine({
  context: { rung: [] },
  initial: 'ringing',
  states: {
    ringing: {
      entry: { type: 'start', params: { later: 3_200, first: 3_000, tied: 3_000, early: 1_000 } },
      on: {
        ring: [
          {
            guard: ({ event }) => event.name === 'early',
            actions: ['note', { type: 'start', params: { last: 2_400 } }],
          },
          { guard: ({ event }) => event.name === 'last', actions: 'note', target: 'between' },
          { actions: 'note' },
        ],
      },
    },
    between: {
      always: [
        { guard: ({ context }) => context.rung.length < ROUNDS * ORDER.length, target: 'ringing' },
        { target: 'done' },
      ],
    },
    done: {},
  },
});

test('sim: overdue timers fire in the order of their deadlines', async (t) => {
  /** How often the timers from 'first' to 'last' fired in one batch. */
  let batches = 0;
  const scenario = durableScenario({
    machines: { alarms },
    cacheSize: 2,
    workload: ({ client, random }) => {
      for (const id of ['a', 'b', 'c', 'd'])
        client()
          .sleep(3_000 * random())
          .create('alarms', id);
    },
    invariant: (all) => {
      const orders = all.map(({ snapshot }) => snapshot.context.rung.map(({ name }) => name));
      return orders.find((it) => it.some((name, at) => name !== ORDER[at % ORDER.length]))?.join();
    },
    finalCheck: (all) => {
      for (const { rung } of all.map(({ snapshot }) => snapshot.context)) {
        batches += rung.filter(
          (it, at) => it.name === 'first' && it.atMs === rung[at + 3]?.atMs,
        ).length;
      }
      return all.length === 4 && all.every(({ snapshot }) => snapshot.value === 'done');
    },
  });
  for (let seed = 1; seed <= Number(process.env['SEEDS'] ?? 6); seed++) {
    const nodes = 1 + (seed % 3);
    const { violations } = simulate({
      scenario: { ...scenario, hasSmallLimits: true },
      seed,
      nodes,
    });
    t.same(violations, [], `SEED=${seed}`);
  }
  t.ok(batches > 0, `${batches} times, four timers were overdue together`);
});
