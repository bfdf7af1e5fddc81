import { test } from 'tap';
import { CodeCoverage } from '../../../src/tools/cli/code-coverage.js';
import { UncoveredCode } from '../../../src/tools/cli/uncovered-code.js';

const HALF = new URL('../../fixtures/half-run.js', import.meta.url).href;

test('coverage: code that never ran is reported by its source line', async (t) => {
  const coverage = new CodeCoverage((url) => url === HALF);
  const { Counter, longest } = (await import(HALF)) as typeof import('../../fixtures/half-run.js');
  const dark = new UncoveredCode();
  const shown = () => dark.pieces().map(({ file, line, lines, text }) => [file, line, lines, text]);
  const file = 'test/fixtures/half-run.ts';

  t.equal(longest(['one']), 'one');
  new Counter().raise();
  dark.add(coverage.take());
  const reset = [file, 27, 3, 'reset(): void {'];
  t.same(shown(), [
    [file, 8, 1, "return 'none';"],
    [file, 11, 1, 'longestOf(words)'],
    [file, 14, 5, 'function longestOf(words: Words): string {'],
    reset,
  ]);

  t.same(coverage.take(), {}, 'nothing new has run');
  t.equal(longest([]), 'none');
  t.equal(longest(['one', 'three']), 'three');
  dark.add(coverage.take());
  t.same(shown(), [reset], 'code that ran once stays covered');
});
