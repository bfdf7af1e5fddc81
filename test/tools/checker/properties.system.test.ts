import assert from 'node:assert/strict';
import * as fc from 'fast-check';
import { test } from 'tap';
import { type HistoryShape, linearizableHistory } from '../../../bench/histories.js';
import { Budget } from '../../../src/tools/checker/budget.js';
import {
  type HistoryPart,
  partsOf,
  quietOrder,
  searchOf,
} from '../../../src/tools/checker/check.js';
import {
  checkLinearizable,
  type Model,
  models,
  type Operation,
  withMissing,
} from '../../../src/tools/checker/public.js';
import { bruteForce } from './brute-force.js';
import { acquire, append, get, put, putIf, release, remove } from './operations.js';

const RUNS = 500;

/** A call within a few instants, so that many operations overlap; some never return. */
const span = fc
  .tuple(fc.nat(12), fc.nat(6), fc.boolean(), fc.boolean(), fc.boolean())
  .map(([call, length, ...coins]) => {
    const isOpen = coins.every(Boolean);
    return [call, isOpen ? null : call + length] as const;
  });
const client = fc.constantFrom('a', 'b', 'c');
/** Few values, of which some are made of others. */
const value = fc.constantFrom('x', 'y', 'xy', '');
const seen = fc.oneof(
  fc.constant(null),
  fc.array(fc.constantFrom('x', 'y'), { maxLength: 3 }).map((parts) => parts.join('')),
);
const failed = { ok: false, error: 'refused' };
const result = fc.constantFrom({ ok: true }, { ok: true }, { ok: true }, failed);
const version = fc.nat(3);
const token = fc.option(fc.integer({ min: 1, max: 4 }));

const reads = fc.tuple(client, seen, span).map(([c, v, s]) => get(c, v, s));
const puts = fc.tuple(client, value, span, result).map(([c, v, s, r]) => put(c, v, s, r));
const appends = fc.tuple(client, value, span, result).map(([c, v, s, r]) => append(c, v, s, r));
const swaps = fc
  .tuple(client, fc.tuple(fc.option(value), value), span, result)
  .map(([c, v, s, r]) => ({ ...put(c, '', s, r), op: 'cas', value: v }));
const removes = fc.tuple(client, span).map(([c, s]) => remove(c, s));
const versionedReads = fc
  .tuple(client, value, version, span, fc.boolean())
  .map(([c, v, n, s, isTold]) => get(c, n === 0 ? null : v, s, isTold ? n : undefined));
const conditionals = fc
  .tuple(client, fc.record({ value, version }), span, fc.nat(8), version)
  .map(([c, write, s, n, found]) => {
    const error = ['version', 'nokey', 'maybe', 'refused', 'version'][n];
    const told = n === 4 ? { version: found } : {};
    return putIf(c, write, s, ...(error === undefined ? [] : [{ ok: false, error, ...told }]));
  });
const acquires = fc.tuple(client, token, span).map(([c, n, s]) => acquire(c, n, s));
const releases = fc.tuple(client, token, span).map(([c, n, s]) => release(c, n, s));

const small = <T>(operation: fc.Arbitrary<T>) =>
  fc.array(operation, { minLength: 1, maxLength: 7 });

const generated: Record<string, { model: Model; histories: fc.Arbitrary<Operation[]> }> = {
  register: { model: models.register as Model, histories: small(fc.oneof(reads, puts)) },
  kv: {
    model: models.kv as Model,
    histories: small(fc.oneof(reads, reads, reads, puts, appends, appends, removes)),
  },
  'kv with cas': {
    model: models.kv as Model,
    histories: small(fc.oneof(reads, reads, puts, swaps, swaps, appends)),
  },
  "kv that reads a missing key as ''": {
    model: withMissing(models.kv as Model, ''),
    histories: small(fc.oneof(reads, reads, reads, puts, appends, removes)),
  },
  "kv that reads a missing key as 'x'": {
    model: withMissing(models.kv as Model, 'x'),
    histories: small(fc.oneof(reads, reads, reads, puts, appends, removes)),
  },
  "register that reads a missing key as 'x'": {
    model: withMissing(models.register as Model, 'x'),
    histories: small(fc.oneof(reads, reads, puts)),
  },
  'versioned-kv': {
    model: models.versionedKv as Model,
    histories: small(fc.oneof(versionedReads, conditionals, conditionals)),
  },
  lock: { model: models.lock as Model, histories: small(fc.oneof(acquires, releases)) },
};

/** The model without what it tells the checker to make it faster. */
function bare({ name, init, step, outcome }: Model): Model {
  return { name, init, step, ...(outcome === undefined ? {} : { outcome }) };
}

/** The search alone, without what is decided before it because hardly anything overlaps. */
function isFound(history: readonly Operation[], model: Model): boolean {
  const budget = new Budget({});
  return partsOf(model, history).every((part) => {
    return searchOf(model, part).run(budget) === 'linearizable';
  });
}

/** Whether the operations fit in this order, each once, and none after one that it came before. */
function isLinearization(
  model: Model,
  { operations, spans }: HistoryPart,
  order: readonly number[],
) {
  let [state, latestCall] = [model.init(), 0];
  for (const op of order) {
    const [isOk, next] = model.step(state, operations[op] as Operation);
    latestCall = Math.max(latestCall, spans.call[op] as number);
    if (!isOk || (spans.end[op] as number) < latestCall) return false;
    state = next;
  }
  return new Set(order).size === operations.length;
}

for (const [name, { model, histories }] of Object.entries(generated)) {
  test(`checker: ${name}: the verdict matches a brute-force search`, async (t) => {
    const count = { linearizable: 0, violation: 0 };
    await fc.assert(
      fc.property(histories, (history) => {
        const expected = bruteForce(model, history) ? 'linearizable' : 'violation';
        count[expected]++;
        const found = checkLinearizable(history, model);
        assert.equal(found.verdict, expected);
        assert.equal(checkLinearizable(history, bare(model)).verdict, expected, 'no short cuts');
        for (const it of [model, bare(model)]) {
          assert.equal(isFound(history, it), expected === 'linearizable', 'by the search alone');
        }
        if (found.verdict !== 'violation' || found.failure === undefined) return;
        const { core, failing } = found.failure;
        assert.ok(!bruteForce(model, core), 'what is said to fail does');
        assert.ok(
          core.some(({ call, client }) => call === failing.call && client === failing.client),
        );
      }),
      { numRuns: RUNS },
    );
    for (const [verdict, times] of Object.entries(count)) t.ok(times > RUNS / 50, verdict);
  });
}

const shapes = fc.record({
  seed: fc.nat(2 ** 31),
  model: fc.constantFrom('kv', 'register', 'versioned-kv', 'lock'),
  operations: fc.integer({ min: 50, max: 300 }),
  clients: fc.integer({ min: 4, max: 10 }),
  keys: fc.integer({ min: 1, max: 3 }),
  inFlight: fc.constantFrom(1, 2, 4),
  values: fc.constantFrom(0, 0, 2, 20),
  lostPerMille: fc.constantFrom(0, 0, 20),
}) satisfies fc.Arbitrary<HistoryShape>;

test("checker: a correct store's history is linearizable in any line order", async (t) => {
  let quiet = 0;
  await fc.assert(
    fc.property(shapes, fc.boolean(), (shape, isReversed) => {
      const history = linearizableHistory(shape);
      if (isReversed) history.reverse();
      const model = models[shape.model] as Model;
      const { verdict } = checkLinearizable(history, model);
      assert.equal(verdict, 'linearizable');
      assert.ok(isFound(history, model), 'by the search alone');
      for (const part of partsOf(model, history)) {
        const order = quietOrder(model, part, new Budget({}));
        if (order === undefined) continue;
        quiet++;
        assert.ok(isLinearization(model, part, order));
      }
    }),
    { numRuns: 50 },
  );
  t.ok(quiet >= 5, `${quiet} keys on which operations hardly overlapped`);
});

test('checker: a stale read is found at any position', async (t) => {
  await fc.assert(
    fc.property(shapes, fc.nat(), (shape, n) => {
      const asked = { ...shape, model: 'kv' as const, values: 0, lostPerMille: 0 };
      const history = linearizableHistory(asked);
      const reads = history.filter(({ op, result }) => op === 'get' && result?.value !== null);
      const victim = reads[n % Math.max(1, reads.length)];
      const last = [...history]
        .reverse()
        .find(({ op, key }) => op === 'get' && key === victim?.key);
      const isOver =
        victim !== undefined &&
        last?.result?.value !== victim.result?.value &&
        history.some(
          ({ op, key, call, return: end }) =>
            op === 'put' &&
            key === victim.key &&
            call > (victim.return ?? 0) &&
            (end ?? 0) < (last?.call ?? 0),
        );
      fc.pre(isOver);
      const mutated = history.map((operation) =>
        operation === last ? { ...operation, result: victim?.result ?? null } : operation,
      );
      assert.equal(checkLinearizable(mutated, models.kv).verdict, 'violation');
    }),
    { numRuns: 30 },
  );
  t.pass('in all of them');
});
