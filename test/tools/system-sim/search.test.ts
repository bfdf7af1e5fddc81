// biome-ignore-all lint/suspicious/noExplicitAny: the machines are assembled at run time.
import { test } from 'tap';
import * as xstate from 'xstate';
import { defineSystem, peer, type SystemConfig } from '../../../src/services/system/index.js';
import type { Simulation } from '../../../src/tools/sim/simulation.js';
import { storyOf } from '../../../src/tools/sim/story/story.js';
import { simulate, simulateVerified } from '../../../src/tools/sim-api/index.js';
import { calmScenario, searchScenario } from '../../../src/tools/system-sim/scenario.js';

const x: any = xstate;
const NONE = { loss: false, duplicate: false, reorder: false, delay: false, crash: false };

/** Returns the distinct failures of the first seeds. */
function failuresOf(config: SystemConfig<any>, seeds = 30): string[] {
  const scenario = searchScenario(defineSystem({ lossy: true, ...config }));
  const runs = Array.from({ length: seeds }, (_, seed) => simulate({ scenario, seed }));
  return [...new Set(runs.flatMap(({ violations }) => violations[0]?.detail ?? []))];
}

/** Sends the numbers from 1 to 6, one each day. */
const source = x.createMachine({
  context: { n: 0 },
  initial: 'sending',
  states: {
    sending: {
      entry: [
        x.assign(({ context }: any) => ({ n: context.n + 1 })),
        x.sendTo(peer('sink'), ({ context }: any) => ({ type: 'n', ...context, at: Date.now() })),
      ],
      after: {
        86400000: { guard: ({ context }: any) => context.n < 6, target: 'sending', reenter: true },
      },
    },
  },
});
/** It changes its initial context in place, which must not leak into a restart or another seed. */
const sink = x.createMachine({
  context: { got: [] },
  on: {
    n: {
      actions: ({ context, event }: any) =>
        context.got.push({ ...event, age: Date.now() - event.at }),
    },
  },
});
const actors = { source: { machine: source, persist: true }, sink: { machine: sink } };

test('search: each kind of fault has its effect, and no other', async (t) => {
  const expected = [
    [{}, []],
    [{ loss: true }, ['missing']],
    [{ duplicate: true }, ['twice']],
    [{ reorder: true }, ['late', 'unordered']],
    [{ delay: true }, ['late']],
    [{ delay: true, duplicate: true }, ['late', 'twice']],
    [{ crash: ['source'] }, ['missing']],
    [{ permanentCrash: ['sink'] }, ['down', 'missing']],
  ] as const;
  for (const [faults, effects] of expected) {
    const seen = new Set<string>();
    const eventually = ({ sink: { context } }: any, { isDown }: any) => {
      const numbers: number[] = context.got.map(({ n }: any) => n);
      if (new Set(numbers).size < 6) seen.add('missing');
      if (new Set(numbers).size < numbers.length) seen.add('twice');
      if (`${numbers}` !== `${numbers.toSorted()}`) seen.add('unordered');
      if (context.got.some(({ age }: any) => age > 1000)) seen.add('late');
      if (isDown('sink') || isDown('source')) seen.add('down');
      return true;
    };
    t.same(failuresOf({ actors, eventually, faults: { ...NONE, ...faults } }), []);
    t.same([...seen].sort(), effects, JSON.stringify(faults));
  }
});

test('search: a name in a list allows faults in the messages from and to that actor', async (t) => {
  const all = { ...actors, idle: { machine: x.createMachine({}) } };
  const faultOfField = { loss: 'loss', duplicate: 'duplicate', reorder: 'reorder', delay: 'stall' };
  for (const [field, fault] of Object.entries(faultOfField)) {
    const affectsLink = (name: string): boolean => {
      const faults = { ...NONE, [field]: [name] };
      const scenario = searchScenario(defineSystem({ lossy: true, actors: all, faults }));
      const sources = new Set<string>();
      const watch = ({ kernel }: Simulation): void => {
        kernel.choices.watcher = ({ source }) => sources.add(source);
      };
      for (let seed = 0; seed < 30; seed++) {
        simulate({ scenario, seed, watch });
        if (sources.has(`${fault}.source.sink.n`)) return true;
      }
      return false;
    };
    t.same(Object.keys(all).filter(affectsLink), ['source', 'sink'], field);
  }
});

test('calm scenario: it injects no fault', async (t) => {
  const eventually = ({ sink }: any) => sink.context.got.length === 6;
  const scenario = calmScenario(defineSystem({ actors, eventually }));
  for (const seed of [1, 2, 3]) t.same(simulate({ scenario, seed, isCalm: true }).violations, []);
});

test('search: checks see each synced state, before its messages arrive', async (t) => {
  const invariant = ({ source, sink }: any, { memory }: any) => {
    const { n } = source.context;
    if (![0, 1].includes(n - (memory.n ?? n))) return 'jumped';
    memory.n = n;
    return sink.context.got.every((it: any) => it.n <= n);
  };
  t.same(failuresOf({ actors, invariant }, 100), []);
  t.same(failuresOf({ actors: { ...actors, source: { machine: source } }, invariant }), ['jumped']);
});

test('search: a stub replaces each promise, and the seed sets random numbers', async (t) => {
  const read = x.fromPromise(() => t.fail('the real promise ran'));
  const onDone = { actions: x.assign(({ event }: any) => event) };
  const delays = { random: () => 100 * Math.random() };
  const config = { context: {}, invoke: { src: 'read', onDone }, after: { random: {} } };
  const base = {
    actors: { a: { machine: x.setup({ actors: { read }, delays }).createMachine(config) } },
  };
  const eventually = ({ a }: any) => a.context.output === 'a';
  const withStub = (read: any) => ({ ...base, eventually, stubs: { read } });
  const correct = withStub(({ actor }: any) => actor);
  t.throws(() => failuresOf(base), /the invoke 'read' has no stub/);
  t.same(failuresOf(correct), []);
  t.match(failuresOf(withStub(async () => 'a')), [/is async/]);
  t.match(failuresOf(withStub(() => JSON.parse('{'))), [/^a: .*JSON/]);
  t.match(failuresOf(withStub(() => 'b')), [/no message, timer or invoke is left/]);
  const scenario = searchScenario(defineSystem(correct));
  t.same(simulateVerified({ scenario, seed: 64 }).violations, []);
});

test('story: it says which step and which message a crash has undone', async (t) => {
  const eventually = () => false;
  const faults = { ...NONE, crash: ['source'] };
  const scenario = searchScenario(defineSystem({ actors, eventually, faults }));
  const stories = Array.from({ length: 40 }, (_, seed) => {
    const { lines = [] } = storyOf({ scenario, seed }, scenario.storyStyle) ?? {};
    return lines.join(' ').replace(/[ |]+/g, ' ');
  }).join();
  const count = (text: string) => stories.split(text).length - 1;
  t.ok(count('before its last step was on disk') > 0);
  t.equal(count('sends n('), count('gets n(') + count('before it could send n('));
});

function ticker(more: object = {}) {
  const states = { on: { after: { 10: { target: 'on', reenter: true } } } };
  return { machine: x.createMachine({ context: {}, initial: 'on', states, ...more }) };
}

test('search: at most one actor crashes permanently, and an endless timer does no harm', async (t) => {
  const actors = { a: ticker(), b: ticker(), c: ticker({ after: { Infinity: {} } }) };
  const eventually = (_: unknown, { isDown }: any) => [...'abc'].filter(isDown).length < 2;
  t.same(failuresOf({ actors, eventually, faults: { permanentCrash: true } }), []);
});

test('search: heartbeats do not end every run before a long timer fires', async (t) => {
  const a = ticker({ after: { 15000: { actions: x.assign({ problem: 'fired' }) } } });
  const invariant = ({ a }: any) => a.context.problem;
  t.same(failuresOf({ actors: { a }, invariant, faults: NONE }, 1), ['fired']);
});

test('search: an abandoned invoke can take effect after a later one', async (t) => {
  const writing = (input: number) => ({ id: 'write', src: x.fromPromise(() => {}), input });
  const states = {
    first: { invoke: writing(1), after: { 100: 'next' } },
    next: { invoke: writing(2) },
  };
  const config = {
    actors: { a: { machine: x.createMachine({ initial: 'first', states }) } },
    stubs: { write: ({ input, memory }: any) => Object.assign(memory, { input }) },
    eventually: (_: unknown, { memory }: any) => memory.input === 2,
  };
  t.same(failuresOf({ ...config, faults: NONE }), []);
  t.equal(failuresOf({ ...config, faults: { ...NONE, delay: true } }, 400).length, 1);
});
