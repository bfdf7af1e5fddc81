// biome-ignore-all lint/suspicious/noExplicitAny: the machines are assembled at run time.
import { test } from 'tap';
import { defineSystem } from '../../../src/services/system/index.js';
import { simulate, simulateVerified } from '../../../src/tools/sim-api/index.js';
import { calmScenario, searchScenario } from '../../../src/tools/system-sim/scenario.js';
import { NONE, x } from './runs.js';
import { actors, failuresOf, source, ticker } from './search-systems.js';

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

test('search: heartbeats do not end every run before a long timer fires', async (t) => {
  const a = ticker({ after: { 15000: { actions: x.assign({ problem: 'fired' }) } } });
  const invariant = ({ a }: any) => a.context.problem;
  t.same(failuresOf({ actors: { a }, invariant, faults: NONE }, 1), ['fired']);
});
