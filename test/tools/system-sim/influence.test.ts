// biome-ignore-all lint/suspicious/noExplicitAny: the machines are assembled at run time.
import { test } from 'tap';
import { defineSystem, peer } from '../../../src/services/system/index.js';
import { storyOf } from '../../../src/tools/sim/story/story.js';
import { searchScenario } from '../../../src/tools/system-sim/scenario.js';
import { NONE, x } from './runs.js';

test('story: it keeps an early cause, and cuts heartbeats and unrelated actors', async (t) => {
  const every10Ms = (entry: unknown) => {
    const states = { on: { entry, after: { 10: { target: 'on', reenter: true } } } };
    return { machine: x.createMachine({ context: { text: '' }, initial: 'on', states }) };
  };
  const monitor = x.createMachine({
    context: { seen: 0, isBroken: false, isLate: false },
    on: { ping: { actions: x.assign({ seen: () => Date.now() }) } },
    after: {
      105: { actions: x.assign({ isBroken: true }) },
      1005: { actions: x.assign({ isLate: true }) },
    },
  });
  const actors = {
    monitor: { machine: monitor },
    pinger: every10Ms(x.sendTo(peer('monitor'), { type: 'ping' })),
    noise: every10Ms(x.assign({ text: ({ context }: any) => `${context.text}x` })),
  };
  const invariant = ({ monitor: { context } }: any) => !(context.isBroken && context.isLate);
  const scenario = searchScenario(defineSystem({ actors, invariant, faults: NONE }));
  const { lines = [] } = storyOf({ scenario, seed: 904 }, scenario.storyStyle) ?? {};
  t.ok(lines.length <= 40);
  t.match(lines.join('\n'), /isBroken = true.*more\s[ |]*like.*isLate = true/s);
});
