import { test } from 'tap';
import { runSearch, searchToExplain } from '../../../src/tools/cli/lab/search-seeds.js';
import { distinctFailures } from '../../../src/tools/labs/failure-kinds.js';

const SEARCH = {
  test: { lab: 'raft', part: 'B', name: 'Search' },
  seeds: Array.from({ length: 50 }, (_, at) => at + 1),
};
const panicAt = (line: number, cause: string) => {
  return { invariant: 'code', detail: `s0, after ${cause} at raft.go:${line} in f, panicked` };
};

test('stalls do not hide rare failures, and each kind is listed once by severity', async (t) => {
  const rare = new Map([
    [20, { invariant: 'lab', detail: 's1 applied index 4 out of order' }],
    [21, { invariant: 'lab', detail: 's2 applied index 17 out of order' }],
    [30, { invariant: 'S1', detail: 's0 and s1 both became leader of term 2' }],
    [40, panicAt(7, 'a timer')],
    [41, panicAt(9, 'a timer')],
    [42, panicAt(7, 'a pause')],
  ]);
  const { failed } = await runSearch(SEARCH, 2, async (seed) => {
    return rare.get(seed) ?? { invariant: 'liveness', detail: 'no leader' };
  });
  t.same(
    distinctFailures(failed).map(([{ seed }]) => seed),
    [40, 41, 30, 20, 1],
  );
});

test('stalls differ by their message, and panics in a helper by their caller', async (t) => {
  const stalls = ['no leader', 'not applied on s1', 'not applied on s0 and s2'];
  t.equal(distinctFailures(stalls.map((detail) => ({ invariant: 'liveness', detail }))).length, 2);
  const panics = [7, 9, 9].map((line) => {
    return { invariant: 'code', detail: `at log.go:3 in at, called from raft.go:${line} in f` };
  });
  t.equal(distinctFailures(panics).length, 2);
});

test('a search ends at the same seed with any number of threads', async (t) => {
  for (const threads of [1, 3, 8]) {
    const { runs, failed } = await runSearch(SEARCH, threads, async (seed) => {
      return seed % 2 === 0 ? panicAt(7, 'a timer') : undefined;
    });
    t.same([runs, failed.length], [20, 10]);
  }
});

test('the story is of a severe failure, without pauses if possible', async (t) => {
  const at = (seed: number, invariant: string) => ({ ...SEARCH, seed, invariant, detail: '' });
  const failed = [at(1, 'liveness'), at(2, 'code'), at(3, 'S4'), at(4, 'S4')];
  t.same(searchToExplain(failed, true)?.seeds, [3]);
  t.same(searchToExplain(failed, false)?.seeds, [2]);
  t.same(searchToExplain(failed.slice(0, 2), true)?.seeds, [2]);
  t.equal(searchToExplain([at(1, 'limit')], true, {}), undefined);
  t.equal(searchToExplain([at(1, 'S1')], true, { isCodeError: true }), undefined);
});
