import { type Test, test } from 'tap';
import { formatTrace, readTrace } from '../../../src/runtime/trace/trace-file.js';
import { replayTrace, simulate, simulateVerified } from '../../../src/tools/sim-api/index.js';
import { hashes } from './hashes.js';

/** The hashes of this process' first runs. */
const FIRST = hashes();

/** Makes the real clock and random functions throw while the simulator runs. */
function banClocks(t: Test): void {
  const refuse = (name: string) => () => {
    throw new Error(`${name} was called within a simulation`);
  };
  t.intercept(Date, 'now', { value: refuse('Date.now') });
  t.intercept(Math, 'random', { value: refuse('Math.random') });
  t.intercept(performance, 'now', { value: refuse('performance.now') });
  for (const name of ['setTimeout', 'setInterval', 'setImmediate', 'queueMicrotask'] as const) {
    t.intercept(globalThis, name, { value: refuse(name) });
  }
}

test('determinism: a seed gives the same hash twice, without real time or randomness', (t) => {
  t.test('with real time and randomness disabled', (t) => {
    banClocks(t);
    t.same(hashes(), FIRST);
    t.equal(new Set(FIRST).size, FIRST.length, 'other seeds give other hashes');
    t.end();
  });
  t.end();
});

test('determinism: options change a run, and observers do not', (t) => {
  const seed = 3;
  const scenario = 'exactly-once';
  const { traceHash } = simulate({ scenario, seed });
  t.equal(simulate({ scenario, seed, isTraced: true }).traceHash, traceHash);
  t.equal(simulateVerified({ scenario, seed: 64n }).violations.length, 0);
  t.not(simulate({ scenario, seed, nodes: 3 }).traceHash, traceHash);
  t.not(simulate({ scenario, seed, durationMicros: 1_000_000 }).traceHash, traceHash);
  t.not(simulate({ scenario, seed, isCalm: true }).traceHash, traceHash);
  t.end();
});

test('determinism: a trace file replays, and shows where another run differs', (t) => {
  const { trace } = simulate({ scenario: 'exactly-once', seed: 5, nodes: 3, isTraced: true });
  if (trace === undefined) throw new Error('there is no trace');
  const lines = [...formatTrace(trace.header, trace.events)].join('').split('\n');
  const read = readTrace(lines);
  t.match(replayTrace(read), { type: 'same' });
  const turned = read.events.map((it) => Object.fromEntries(Object.entries(it).reverse()));
  t.match(replayTrace({ ...read, events: turned as never }), { type: 'same' }, 'in another order');
  const events = read.events.map((event, i) => (i === 40 ? { ...event, actor: 'x' } : event));
  t.match(replayTrace({ ...read, events }), { type: 'differs', position: 40 });
  const cut = { ...read, events: read.events.slice(0, 50) };
  t.match(replayTrace(cut), { type: 'differs', position: 50, recorded: undefined });
  const other = { ...read, header: { ...read.header, options: { nodes: 0 } } };
  t.throws(() => replayTrace(other), { code: 'INPUT', message: /nodes must be/ });
  const threads = { ...read, header: { ...read.header, host: 'threads' as const } };
  t.throws(() => replayTrace(threads), { code: 'INPUT' });
  t.end();
});

test('determinism: wrong options are refused', (t) => {
  t.throws(() => simulate({ seed: 1, scenario: 'nosuch' }), { code: 'USAGE' });
  t.throws(() => simulate({ seed: 1, nodes: 0 }), /nodes must be/);
  t.throws(() => simulate({ seed: 1, durationMicros: 0.5 }), /duration must be/);
  t.throws(() => simulate({ seed: 'x' }), /whole number/);
  const bug = 'nosuch';
  t.throws(() => simulate({ seed: 1, scenario: 'exactly-once', bug }), /no bug 'nosuch'; it has/);
  t.end();
});
