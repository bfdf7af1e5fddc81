import { test } from 'tap';
import type { Mutant } from './mutant.js';
import { type TestRun, testMutants } from './test-verdicts.js';

const MUTANTS = [...'abcdefgh'].map((id) => ({ id }) as Mutant);

/** Returns the duration of a run with these mutants, or `fails`. */
type Behavior = (ids: string, runNumber: number) => number | 'fails';

async function search(behavior: Behavior, mutants = MUTANTS) {
  const caught: string[] = [];
  let passed = 0;
  let runs = 0;
  const run = async (active: readonly Mutant[], limitMs: number): Promise<TestRun> => {
    const outcome = behavior(active.map(({ id }) => id).join(''), ++runs);
    const elapsedMs = outcome === 'fails' ? 1 : outcome;
    const isTimeout = elapsedMs > limitMs;
    const failure = isTimeout || outcome === 'fails' ? 'a test' : undefined;
    return { failure, isTimeout, elapsedMs, reached: active };
  };
  const onVerdict = ({ id }: Mutant, { failure }: TestRun): void => {
    if (failure === undefined) passed++;
    else caught.push(id);
  };
  const unmutatedFailure = await testMutants({ firstLimitMs: 1_000, run, onVerdict }, mutants);
  return { caught: caught.sort(), passed, runs, unmutatedFailure };
}

test('mutants: a test file that catches nothing runs once', async (t) => {
  t.match(await search(() => 100), { passed: 8, runs: 1 });
});

test('mutants: exactly the mutants that fail or hang a test alone are caught', async (t) => {
  const result = await search((ids) => {
    if (ids.includes('b') || ids.includes('gh')) return 'fails';
    return ids.includes('e') ? Infinity : 100;
  });
  t.strictSame(result.caught, ['b', 'e']);
  t.equal(result.passed, 6);
});

test('mutants: a flaky test, a busy machine and a broken test catch nothing', async (t) => {
  const flaky = await search((_, run) => (run === 1 ? 'fails' : 100), MUTANTS.slice(0, 1));
  t.equal(flaky.passed, 1);
  const busy = await search((_, run) => (run === 2 ? 100 : 100_000));
  t.equal(busy.passed, 8);
  const broken = await search(() => 'fails');
  t.strictSame(broken, { caught: [], passed: 0, runs: 2, unmutatedFailure: 'a test' });
});
