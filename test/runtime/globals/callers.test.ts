/** Every clock and random function, under every caller that replaces them. */
import { test } from 'tap';
import { defineSystem } from '../../../src/services/system/index.js';
import { durableScenario } from '../../../src/tools/durable-sim/scenario.js';
import { START_MS } from '../../../src/tools/replicated-sim/checked-machine.js';
import { replicatedScenario } from '../../../src/tools/replicated-sim/scenario.js';
import { simulate } from '../../../src/tools/sim-api/simulate.js';
import { EPOCH_MS, loadSimulated } from '../../../src/tools/system-sim/clock.js';
import { testSystem } from '../../../src/tools/system-test/index.js';
import { repeatably } from '../../../src/tools/viz/play/repeatably.js';
import { explored } from '../../tools/system-sim/exhaustive/explored.js';
import { NONE, search, x } from '../../tools/system-sim/runs.js';
import { type Readings, readAll } from './readings.js';

/** Notes the readings at a place in the user's code. Only the first call for each place counts. */
type Probe = (place: string) => void;

const DAY_MS = 86_400_000;

/** It reads in an action after a timer, and then invokes `work`. */
function machineOf(probe: Probe) {
  return x.setup({ actors: { work: x.fromPromise(async () => {}) } }).createMachine({
    id: 'worker',
    initial: 'waiting',
    states: {
      waiting: { after: { 5000: 'working' } },
      working: { entry: () => probe('step'), invoke: { src: 'work', onDone: 'done' } },
      done: {},
    },
  });
}

function systemOf(probe: Probe) {
  const actors = { worker: { machine: machineOf(probe) } };
  const stubs = { work: () => probe('stub') };
  return { actors, stubs, faults: NONE, invariant: () => probe('invariant') };
}

function simulateWorkflow(probe: Probe): void {
  const scenario = durableScenario({
    machines: { worker: machineOf(probe) },
    stubs: { work: () => probe('stub') },
    workload: ({ client }) => {
      probe('workload');
      client().create('worker', '1');
    },
    invariant: () => probe('invariant'),
    finalCheck: () => probe('finalCheck'),
  });
  simulate({ scenario, seed: 1 });
}

function simulateStateMachine(probe: Probe): void {
  // The trial before the first run has no simulated clock, and loads the module once.
  let isRunning = false;
  const reading = (place: string) => (): undefined => void (isRunning && probe(place));
  const scenario = replicatedScenario(() => ({
    create: () => ({
      apply: reading('apply'),
      read: reading('read'),
      snapshot: reading('snapshot'),
      restore: reading('restore'),
    }),
    operations: () => [reading('operations')() ?? 1],
    invariant: reading('invariant'),
  }));
  isRunning = true;
  simulate({ scenario, seed: 1, durationMicros: 1_000_000 });
}

const SYSTEM_PLACES = ['invariant', 'step', 'stub'];

/** Each caller, the start of its simulated time, and the places where it runs a user's code. */
const CALLERS: [name: string, startMs: number, places: string[], run: (probe: Probe) => unknown][] =
  [
    ['a seed of a system', EPOCH_MS, SYSTEM_PLACES, (probe) => search(systemOf(probe))],
    [
      'the exhaustive search',
      EPOCH_MS,
      SYSTEM_PLACES,
      (probe) => explored(systemOf(probe), { budget: 0.0001 }),
    ],
    [
      'the load of a system',
      EPOCH_MS,
      ['load'],
      (probe) => loadSimulated(async () => probe('load')),
    ],
    [
      'testSystem',
      EPOCH_MS,
      SYSTEM_PLACES,
      async (probe) => {
        await using system = testSystem(defineSystem(systemOf(probe)));
        await system.advance(5000);
      },
    ],
    [
      'the durable simulator',
      START_MS,
      ['finalCheck', ...SYSTEM_PLACES, 'workload'],
      simulateWorkflow,
    ],
    [
      'the simulator of a state machine',
      START_MS,
      ['apply', 'invariant', 'operations', 'read', 'restore', 'snapshot'],
      simulateStateMachine,
    ],
    ['the player', 1e12, ['step'], (probe) => repeatably(1e12, () => probe('step'))],
  ];

/** Returns the names of the functions that disagree with `Date.now`, or that repeat a value. */
function wrongFunctions({ unix, timeOrigin, monotonic, random }: Readings): string[] {
  const [first = {}, second = {}] = random;
  const isOff = (ms: number, resolutionMs: number): boolean =>
    !(Math.abs(ms - (unix['Date.now'] as number)) < resolutionMs);
  return [
    ...Object.entries(unix).filter(([, ms]) => isOff(ms, 1000)),
    ...Object.entries(monotonic).filter(([, ms]) => isOff(timeOrigin + ms, 1.001)),
    ...Object.entries(first).filter(([name, value]) => value === second[name]),
  ].map(([name]) => name);
}

for (const [name, startMs, places, run] of CALLERS) {
  test(`globals: in ${name}, all clocks agree, and a second run gets the same values`, async (t) => {
    const globals = () => [Date, Date.now, Math.random, crypto.randomUUID, performance.now];
    const before = globals();
    const record = async (): Promise<Map<string, Readings>> => {
      const seen = new Map<string, Readings>();
      await run((place) => void (seen.has(place) || seen.set(place, readAll())));
      return seen;
    };
    const first = await record();
    t.same([...first.keys()].sort(), places);
    t.strictSame(await record(), first);
    for (const [place, readings] of first) {
      t.same(wrongFunctions(readings), [], place);
      const days = ((readings.unix['Date.now'] as number) - startMs) / DAY_MS;
      t.ok(days >= 0 && days <= 401, `${place} has the simulated time`);
    }
    t.ok(globals().every((it, at) => it === before[at]));
    t.not(readAll().random[0]?.['randomUUID'], readAll().random[0]?.['randomUUID']);
  });
}
