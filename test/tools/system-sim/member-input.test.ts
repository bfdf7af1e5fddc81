// biome-ignore-all lint/suspicious/noExplicitAny: the machines are assembled at run time.
/** Members that are created with an input, in both phases of the search and in the visualizer. */
import { test } from 'tap';
import { defineSystem, member } from '../../../src/services/system/index.js';
import { requestsOf } from '../../../src/services/system/requests.js';
import { examplesOf, inputFor, inputsOf } from '../../../src/tools/viz/live/system-requests.js';
import { explored, send, storyFound } from './exhaustive/explored.js';
import { actorOf, search, x } from './runs.js';

/** The order must never get the event of a `create` call. */
const order = {
  context: ({ input }: any) => ({ n: input.n }),
  entry: send('log', 'created'),
  on: { create: { actions: x.assign({ n: -1 }) } },
};
const create = (n: number) => ({ input: { n } });
const go = (n: number, delay?: number) => {
  return x.sendTo(member('order', 'A', { create: create(n) }), { type: 'go' }, { delay });
};
const listed = (...events: unknown[]) => ({ requests: { order: { keys: ['A'], events } } });
const chosen = (delay?: number) => ({
  actors: {
    shop: actorOf(
      { on: { one: { actions: go(1, delay) }, two: { actions: go(2, delay) } } },
      { persist: true },
    ),
  },
  requests: { shop: ['one', 'two'].map((type) => ({ send: type, times: 1 })) },
});

/** In each system, only the input tells two ways to create the member apart. */
const SYSTEMS: Record<string, any> = {
  'create calls': listed(...[1, 2].map((n) => ({ create: create(n), times: 1 }))),
  calls: listed(...[1, 2].map((n) => ({ send: 'go', create: create(n), times: 1 }))),
  messages: chosen(),
  'delayed messages': chosen(5),
};

for (const [name, parts] of Object.entries(SYSTEMS)) {
  test(`search: both phases try each input of ${name}`, async (t) => {
    for (const persist of [true, false]) {
      const allowing = (...allowed: number[]) => ({
        ...parts,
        actors: { ...parts.actors, log: actorOf({}, { persist: true }) },
        families: { order: actorOf(order, { persist, ...create(0) }) },
        invariant: (_: unknown, { families }: any) => {
          const n = families.order.get('A')?.context.n;
          return n === undefined || allowed.includes(n) || `has ${n}`;
        },
      });
      t.same(search(allowing(1, 2), { seeds: 10 }).failures, []);
      t.notSame(explored(allowing(1, 2)).verdict, 'failed');
      for (const n of [1, 2]) {
        t.same(search(allowing(3 - n), { seeds: 20 }).failures, [`invariant: has ${n}`]);
        t.match(storyFound(allowing(3 - n)), `is created with n ${n}`);
      }
    }
  });
}

test('requests: only a family can list a creation', async (t) => {
  const parts = { actors: { a: actorOf({}) }, families: { order: actorOf({}) } };
  const define = (more: any) => () => defineSystem({ ...parts, ...more });
  t.throws(define({ requests: { a: [{ create: true }] } }), /cannot create 'a'/);
  t.throws(define(listed({ create: false })), /not a request/);
  t.throws(define(listed({ create: true, as: 'ask' })), /has no option 'as'/);
  t.throws(define(listed({ create: { input: () => {} } })), /send plain data/);
});

test("visualizer: the user's event creates its member with a listed input", async (t) => {
  const events = [{ create: create(1) }, { send: 'pay', create: create(2) }, 'add'];
  const requests = requestsOf({ families: { order: {} }, ...listed(...events) });
  const [example] = examplesOf(requests);
  t.same(example, { actor: 'order', keys: ['A'], event: 'conclave.create', fields: create(1) });
  const sent = [{ type: 'add' }, { type: 'pay' }, { type: 'conclave.create', ...create(3) }];
  t.same(
    sent.map((it) => inputFor(inputsOf(requests), 'order', it)),
    [{ n: 1 }, { n: 2 }, { n: 3 }],
  );
  t.equal(inputFor(inputsOf(requests), 'other', { type: 'pay' }), undefined);
});
