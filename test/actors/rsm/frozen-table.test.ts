import * as fc from 'fast-check';
import { test } from 'tap';
import { FrozenTable } from '../../../actors/rsm/frozen-table.js';
import { StepwiseMap } from '../../../actors/rsm/stepwise-map.js';

/** Keys are few, so that they come and go often, and more than a block has slots. */
const operation = fc.oneof(
  fc.record({ type: fc.constant('set' as const), from: fc.nat(3000), count: fc.nat(1500) }),
  fc.record({ type: fc.constant('delete' as const), from: fc.nat(3000), count: fc.nat(1500) }),
  fc.record({ type: fc.constant('freeze' as const) }),
  fc.record({ type: fc.constant('walk' as const), walk: fc.nat(3), count: fc.nat(2000) }),
  fc.record({ type: fc.constant('clear' as const) }),
);

interface Walk {
  readonly expected: readonly (readonly [string, number])[];
  readonly entries: Iterator<readonly [string, number]>;
  at: number;
}

/** Goes on for some entries; returns whether all were as they should be. */
function walkOn(walk: Walk, count: number): boolean {
  for (let left = count; left > 0; left--) {
    const next = walk.entries.next();
    const expected = walk.expected[walk.at++];
    if (next.done === true) return expected === undefined;
    if (next.value[0] !== expected?.[0] || next.value[1] !== expected[1]) return false;
  }
  return true;
}

test('frozen table: iterators see the frozen state in insertion order, despite later changes', async () => {
  await fc.assert(
    fc.property(fc.array(operation, { maxLength: 40 }), (operations) => {
      const table = new FrozenTable<number>();
      const model = new Map<string, number>();
      const walks: Walk[] = [];
      let value = 0;
      for (const it of operations) {
        if (it.type === 'clear') {
          table.clear();
          model.clear();
        } else if (it.type === 'freeze') {
          const entries = table.freeze()[Symbol.iterator]();
          walks.push({ expected: [...model], entries, at: 0 });
        } else if (it.type === 'walk') {
          const walk = walks[it.walk];
          if (walk !== undefined && !walkOn(walk, it.count)) return false;
        } else {
          for (let at = it.from; at < it.from + it.count; at++) {
            const key = `key-${at}`;
            if (it.type === 'delete') {
              if (table.delete(key) !== model.delete(key)) return false;
            } else {
              table.set(key, ++value);
              model.set(key, value);
            }
          }
        }
      }
      const isWhole = [...model].every(([key, expected]) => table.get(key) === expected);
      const isSeen = walks.every((walk) => walkOn(walk, Number.POSITIVE_INFINITY));
      return isWhole && isSeen && table.size === model.size;
    }),
    { numRuns: 60 },
  );
});

test('stepwise map: matches a Map while its parts are split one at a time', async () => {
  const step = fc.tuple(fc.nat(2), fc.string({ maxLength: 2 }));
  await fc.assert(
    fc.property(fc.array(step, { maxLength: 300 }), (steps) => {
      const map = new StepwiseMap<number>(2);
      const model = new Map<string, number>();
      for (const [at, [kind, key]] of steps.entries()) {
        if (kind > 0) {
          map.set(key, at);
          model.set(key, at);
        } else if (map.delete(key) !== model.delete(key)) return false;
        if (map.get(key) !== model.get(key) || map.size !== model.size) return false;
      }
      return [...model].every(([key, value]) => map.get(key) === value);
    }),
  );
});
