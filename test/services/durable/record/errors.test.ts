/** A context with a getter or an error behaves in the same way before and after a restart. */
import { test } from 'tap';
import { errorCodes, GO, Jobs, storedView, type Untyped, untyped } from '../fixtures.js';
import { TestCluster } from '../test-cluster.js';

const { assign, createMachine } = untyped;

class Declined extends RangeError {
  status = 402;
  request = { headers: { authorization: 'secret' } };
}
class Cart {
  items = [5];
  get total(): number {
    return this.items.length;
  }
}
class Reply {
  readonly body: unknown;
  constructor(body: unknown) {
    this.body = body;
  }
}

const withGetter = () => ({
  get total() {
    return 7;
  },
});
const factsOf = ({ error }: Untyped) => [
  error instanceof Declined,
  error instanceof RangeError,
  error.status,
  error.request !== undefined,
];

test('the next step sees the stored copy of an error, even in the same commit', async (t) => {
  const places: [(error: Error) => unknown, (held: Untyped) => unknown][] = [
    [(it) => it, (it) => it],
    [(it) => ({ list: [1, it] }), (it) => it.list[1]],
    [(it) => new Map([[1, it]]), (it) => it.get(1)],
    [(it) => new Set([it]), (it) => [...it][0]],
    [(it) => new Error('outer', { cause: it }), (it) => it.cause],
    [(it) => new AggregateError([it]), (it) => it.errors[0]],
  ];
  for (const [wrap, unwrap] of places) {
    for (const constants of [{}, { Declined }]) {
      const keep = assign({ held: () => wrap(new Declined('no')) });
      const ask = assign(({ context }: Untyped) => {
        return { held: undefined, facts: factsOf({ error: unwrap(context.held) }) };
      });
      const on = {
        keep: { actions: keep },
        act: { actions: [keep, () => {}] },
        go: { actions: ask },
      };
      const cluster = new TestCluster();
      const start = () => cluster.start(createMachine({ on }), { constants });
      const ref = await start().create('1');
      const isListed = 'Declined' in constants;
      const expected = [isListed, true, 402, isListed];
      for (const type of ['keep', 'act']) {
        const [kept, asked] = await Promise.all([ref.send({ type }), ref.send(GO)]);
        t.same(factsOf({ error: unwrap(kept.context.held) }), expected);
        t.same(asked.context.facts, expected, 'in one commit');
        for (const next of [ref, start().get('1')]) {
          await ref.send({ type });
          t.equal(storedView(cluster).record.includes('secret'), isListed);
          t.same((await next.send(GO)).context.facts, expected, String(wrap));
        }
      }
    }
  }
});

/** The machine stores its promise's outcome. `isOriginal` is computed in the step of `onError`. */
async function settle(
  outcome: (jobs: Jobs) => void,
  options: Untyped = {},
  action: unknown[] = [],
) {
  const [cluster, jobs] = [new TestCluster(), new Jobs()];
  const store = assign(({ event: { error, output } }: Untyped) => {
    return { error, output, isOriginal: error instanceof Declined };
  });
  const next = { actions: [store, ...action] };
  const machine = createMachine({ invoke: { src: jobs.promise, onDone: next, onError: next } });
  const process = cluster.start(machine, { ...options, actors: { job: jobs.promise } });
  const ref = await process.create('1');
  outcome(jobs);
  await cluster.advance();
  return { cluster, context: (await ref.getSnapshot()).context };
}

test('onError gets the original, and no error is too large to store', async (t) => {
  const error = Object.assign(new Declined('no'), { body: 'x'.repeat(2 ** 21) });
  const { cluster, context } = await settle((it) => it.reject(error));
  t.same([context.isOriginal, ...factsOf(context)], [true, false, true, 402, false]);
  t.ok(context.error.body.length > 60_000 && context.error.body.length < 70_000);
  t.same([cluster.errors, error.request.headers.authorization], [[], 'secret']);
});

test("a getter in a promise's result becomes its value", async (t) => {
  for (const action of [[], [() => {}]]) {
    const output = [withGetter(), new Reply(withGetter()), new Cart()];
    const options = { constants: { Reply, Cart } };
    const { cluster, context } = await settle((it) => it.resolve(output), options, action);
    t.strictSame(context.output, [{ total: 7 }, new Reply({ total: 7 }), new Cart()]);
    t.same(errorCodes(cluster), []);
  }
});

test('a getter fails its step each time, wherever it is', async (t) => {
  const late = [...Array.from({ length: 20 }, () => ({})), withGetter()];
  const hidden = Object.defineProperty({}, 'total', { get: () => 7 });
  for (const held of [withGetter(), late, hidden, new Reply(withGetter())]) {
    const machine = createMachine({ on: { go: { actions: assign({ held: () => held }) } } });
    const ref = await new TestCluster().start(machine, { constants: { Reply } }).create('1');
    for (const attempt of ['first', 'second']) {
      await t.rejects(ref.send(GO), { code: 'STEP_FAILED', message: /getter 'total'/ }, attempt);
    }
  }
});
