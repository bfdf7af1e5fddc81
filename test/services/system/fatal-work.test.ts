/** When an actor or a member forgets its crashes and deaths, on a test host in virtual time. */
import { test } from 'tap';
import { DEFAULT_SUPERVISION } from '../../../src/runtime/host/supervision.js';
import { FATAL_WORK_CELLS, FatalWork, ownWork } from '../../../src/services/system/fatal-work.js';
import { call, familyOf, remove, x } from './test-family.js';
import { TestHost } from './test-host.js';

const WINDOW_MICROS = DEFAULT_SUPERVISION.windowMs * 1000;

const machine = x.createMachine({ invoke: { id: 'socket', src: x.fromCallback(() => {}) } });

/** Ends each run of the callback after its time. Returns the number of runs that have started. */
function runsOf(kind: string, fault: string, runMicros: readonly number[]): number {
  const options = { isFamily: kind === 'member', workMarks: new Float64Array(FATAL_WORK_CELLS) };
  const start = (records: Uint8Array[]) =>
    new TestHost({ machine, persist: true }, records, options);
  let host = start([]);
  for (const [runs, micros] of runMicros.entries()) {
    let hasThreadEnded = fault === 'exit';
    const settle = () => {
      try {
        host.settle();
      } catch (error) {
        if ((error as { code?: string }).code !== 'STEP_FAILED') throw error;
        hasThreadEnded = true;
      }
    };
    // A call creates the member, or ends its backoff.
    if (options.isFamily) host.receive(call('k', { type: 'wake' }));
    settle();
    const invoke = host.invokes.pop();
    if (invoke === undefined) return runs;
    host.now += micros;
    if (fault === 'exit') invoke.exit?.();
    else {
      invoke.crash?.(new Error('the socket was reset'));
      settle();
    }
    if (hasThreadEnded) host = start(host.records);
  }
  return runMicros.length;
}

for (const kind of ['named actor', 'member']) {
  for (const fault of ['exception', 'exit']) {
    test(`a long run of a ${kind}'s callback clears its earlier ${fault}`, async (t) => {
      const short = WINDOW_MICROS - 1000;
      const long = WINDOW_MICROS + 1000;
      t.equal(runsOf(kind, fault, [short, short, short]), 2);
      t.equal(runsOf(kind, fault, [short, long, long, long]), 4);
      t.equal(runsOf(kind, fault, [long, long, short, short]), 3);
    });
  }
}

for (const end of ['removal', 'expiry']) {
  test(`a new member does not inherit the deaths from before the ${end}`, async (t) => {
    const workMarks = new Float64Array(FATAL_WORK_CELLS);
    for (const _ of [1, 2]) new FatalWork(workMarks).mark(ownWork('me#k', 'tick'));
    const ticks: number[] = [];
    const ticking = x.createMachine({
      initial: 'open',
      states: {
        open: {
          on: {
            wait: { actions: x.raise({ type: 'tick' }, { delay: 1 }) },
            tick: { actions: () => ticks.push(1) },
            finish: 'finished',
          },
        },
        finished: { type: 'final' },
      },
    });
    const host = familyOf([], { machine: ticking, expireAfterMs: 1 }, { workMarks });
    const fireTimers = () => {
      host.now += 10_000;
      for (const timer of [...host.timers.keys()]) host.receive({ type: 'timer', timer }).settle();
    };
    host.receive(call('k', { type: 'create' })).settle();
    host.receive(end === 'removal' ? remove('k') : call('k', { type: 'finish' })).settle();
    fireTimers();
    host.receive(call('k', { type: 'wait' })).settle();
    fireTimers();
    t.same(ticks, [1]);
  });
}
