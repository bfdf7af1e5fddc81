// biome-ignore-all lint/suspicious/noExplicitAny: the machines are assembled at run time.
/** Details and rare cases of the seed search, which need many seeds. */
import { test } from 'tap';
import { defineSystem } from '../../../src/services/system/index.js';
import type { Simulation } from '../../../src/tools/sim/simulation.js';
import { storyOf } from '../../../src/tools/sim/story/story.js';
import { simulate } from '../../../src/tools/sim-api/index.js';
import { searchScenario } from '../../../src/tools/system-sim/scenario.js';
import { NONE, x } from './runs.js';
import { actors, failuresOf, ticker } from './search-systems.js';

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

test('search: at most one actor crashes permanently, and an endless timer does no harm', async (t) => {
  const actors = { a: ticker(), b: ticker(), c: ticker({ after: { Infinity: {} } }) };
  const eventually = (_: unknown, { isDown }: any) => [...'abc'].filter(isDown).length < 2;
  t.same(failuresOf({ actors, eventually, faults: { permanentCrash: true } }), []);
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
