/** The restore checker (S54), with a counter whose snapshots have one mistake each. */
import { test } from 'tap';
import { Sessions } from '../../../actors/rsm/sessions.js';
import type { StateMachine } from '../../../actors/rsm/state-machine.js';
import { RestoreChecker } from '../../../src/tools/scenarios/restore/checker.js';
import { Simulation } from '../../../src/tools/sim/simulation.js';

const EMPTY = new Uint8Array();

type Change = (count: Uint8Array, notify: (it: unknown) => void) => Partial<StateMachine>;

/** Runs a counter, which reveals its count only in snapshots, with some methods replaced. */
function violationOf(change: Change): string | undefined {
  const machine = (notify: (it: unknown) => void): StateMachine => {
    const count = new Uint8Array(1);
    return {
      apply: () => increment(count).slice(0, 0),
      read: () => EMPTY,
      snapshot: () => count.slice(),
      restore: (bytes) => count.set(bytes),
      ...change(count, notify),
    };
  };
  const sim = new Simulation({ seed: 1 });
  const checker = new RestoreChecker(sim, 'the counter', {
    machine,
    sessions: () => new Sessions(0),
  });
  checker.addQuery(EMPTY);
  for (let time = 1; time <= 1000; time++) checker.execute(EMPTY, time);
  return sim.violations[0]?.detail;
}

function increment(count: Uint8Array, by = 1): Uint8Array {
  return count.fill((count[0] ?? 0) + by);
}

const OUTPUTS: Readonly<Record<string, Change>> = {
  reply: (count) => ({ apply: () => increment(count).slice() }),
  'read result': (count) => ({ read: () => count }),
  'due time': (count) => ({ dueMicros: () => count[0] }),
  notifications: (count, notify) => ({
    apply: () => {
      notify(increment(count)[0]);
      return EMPTY;
    },
  }),
};

for (const [output, reveal] of Object.entries(OUTPUTS)) {
  test(`a field that every snapshot omits is found through the ${output}`, async (t) => {
    t.equal(violationOf(reveal), undefined, 'a complete snapshot passes');
    const omitting: Change = (...given) => ({ ...reveal(...given), snapshot: () => EMPTY });
    t.match(violationOf(omitting), `it had the ${output} `);
  });
}

test('a chunk that includes later writes is found', async (t) => {
  const late: Change = (count) => ({ snapshot: () => [count] });
  t.match(violationOf(late), 'it had the snapshot ');
});

test('a restore that keeps the previous state is found', async (t) => {
  const merging: Change = (count) => ({ restore: (bytes) => void increment(count, bytes[0]) });
  t.match(violationOf(merging), 'it had the snapshot ');
});

test('a restore that throws is reported with its message', async (t) => {
  const restore = (): void => {
    throw new Error('truncated');
  };
  t.match(
    violationOf(() => ({ restore })),
    "it threw 'truncated'",
  );
});
