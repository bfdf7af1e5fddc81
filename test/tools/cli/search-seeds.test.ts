import { test } from 'tap';
import { runSearch } from '../../../src/tools/cli/lab/search-seeds.js';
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

test('a search ends at the same seed with any number of threads', async (t) => {
  for (const threads of [1, 3, 8]) {
    const { runs, failed } = await runSearch(SEARCH, threads, async (seed) => {
      return seed % 2 === 0 ? panicAt(7, 'a timer') : undefined;
    });
    t.same([runs, failed.length], [20, 10]);
  }
});
