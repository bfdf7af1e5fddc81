import { test } from 'tap';
import { StoreChecker } from '../../../src/tools/scenarios/kv/store-checker.js';

/** Returns the violation after two puts of one value, with these replies and this many effects. */
function violationOf(replies: readonly ('acknowledged' | 'refused')[], effects: number) {
  const violations: string[] = [];
  const model = { effectsOf: () => effects, repeatedEffects: () => ['green'] } as never;
  class Checker extends StoreChecker {
    readonly length = 0;
    readonly models = [model];
    readonly modelOfKey = () => model;
  }
  const sim = { violations, violate: (name: string) => violations.push(name) };
  const checker = new Checker(sim as never, 'kv');
  for (const _ of replies) checker.expectWrite('green');
  for (const reply of replies) checker[reply]('you', 'green');
  return /S\d+/.exec(violations[0] ?? checker.checkEffects() ?? '')?.[0];
}

test('store checker: each put of a repeated value must match its reply', async (t) => {
  const byEffects = (...replies: ('acknowledged' | 'refused')[]) =>
    [0, 1, 2, 3].map((effects) => violationOf(replies, effects));
  t.same(byEffects('acknowledged', 'acknowledged'), ['S13', 'S13', undefined, 'S15']);
  t.same(byEffects('acknowledged', 'refused'), ['S13', undefined, 'S14', 'S15']);
  t.same(byEffects('refused', 'refused'), [undefined, 'S14', 'S14', 'S14']);
});
