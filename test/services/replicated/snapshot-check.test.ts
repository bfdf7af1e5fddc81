import { test } from 'tap';
import { encodeStructured } from '../../../src/runtime/structured/structured.js';
import { resultOf, type UserStateMachine } from '../../../src/services/replicated/plain-machine.js';
import {
  CHECK_SNAPSHOT,
  SnapshotCheckedMachine,
} from '../../../src/services/replicated/snapshot-check.js';

class Counter {
  total = 0;
  apply(): number {
    return ++this.total;
  }
  snapshot(): unknown {
    return { total: this.total };
  }
  restore(state: unknown): void {
    Object.assign(this, state);
  }
}

function problemOf(create: () => UserStateMachine): unknown {
  const machine = new SnapshotCheckedMachine(create);
  machine.apply(encodeStructured(1, { isStrict: true }), {} as never);
  return resultOf(machine.read(CHECK_SNAPSHOT, {} as never));
}

test('snapshot check: finds stubs and exceptions, also in a single shared instance', (t) => {
  const cases: readonly (readonly [Partial<UserStateMachine>, RegExp | null])[] = [
    [{}, null],
    [{ snapshot: () => {} }, /undefined/],
    [{ snapshot: () => ({}) }, /stub/],
    [{ restore: () => {} }, /different data/],
    [{ restore: () => JSON.parse('') }, /threw an exception/],
  ];
  for (const [methods, expected] of cases) {
    const create = () => Object.assign(new Counter(), methods);
    const shared = create();
    for (const problem of [problemOf(create), problemOf(() => shared)]) {
      if (expected === null) t.equal(problem, null);
      else t.match(problem, expected);
    }
  }
  t.end();
});
