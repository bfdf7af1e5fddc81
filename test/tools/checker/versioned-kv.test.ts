/** The `versioned-kv` model accepts the first versions of a store that has deleted keys. */
import { test } from 'tap';
import { checkLinearizable, models } from '../../../src/tools/checker/public.js';

type Step = readonly [op: 'get' | 'put-if', version: number | null, result: object];

function verdictOf(...steps: readonly Step[]): string {
  const history = steps.map(([op, version, result], at) => {
    const times = { call: 2 * at, return: 2 * at + 1 };
    return {
      client: 'c',
      op,
      key: 'k',
      value: op === 'get' ? null : 'v',
      version,
      result,
      ...times,
    };
  });
  return checkLinearizable(history as never, models.versionedKv).verdict;
}

const created = (version: number): Step => ['put-if', 0, { ok: true, version }];
const updated = (from: number, to: number): Step => ['put-if', from, { ok: true, version: to }];
const read = (version: number): Step => ['get', null, { ok: true, value: 'v', version }];
const MAYBE_CREATED: Step = ['put-if', 0, { ok: false, error: 'maybe' }];

test('versioned-kv: a new key starts at any version, and then counts by 1', async (t) => {
  const valid = verdictOf(created(1), read(1), updated(1, 2));
  t.equal(verdictOf(created(7), read(7), updated(7, 8)), valid);
  t.equal(verdictOf(MAYBE_CREATED, read(7), updated(7, 8), read(8)), valid);
  t.not(verdictOf(created(0)), valid);
  t.not(verdictOf(created(7), read(1)), valid);
  t.not(verdictOf(created(7), updated(1, 2)), valid);
  t.not(verdictOf(created(7), updated(7, 9)), valid);
  t.not(verdictOf(MAYBE_CREATED, read(7), created(8)), valid);
  t.not(verdictOf(MAYBE_CREATED, updated(7, 8), read(7)), valid);
});
