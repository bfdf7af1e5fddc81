import { test } from 'tap';
import { createMachine, getInitialSnapshot } from 'xstate';
import { peer } from '../../../src/services/system/index.js';
import { eventText, stepText } from '../../../src/tools/system-sim/words.js';

test("story: an event appears in the user's words", async (t) => {
  const cycle: unknown[] = [];
  cycle.push(cycle);
  const events = {
    'put(from Oslo, key "1", n 1)': { type: 'put', from: 'Oslo', key: '1', n: 1 },
    'put(to a, map {k: [1]})': { type: 'put', to: peer('a'), map: new Map([['k', new Set([1])]]) },
    'put(cycle [[[[[…]]]]])': { type: 'put', cycle },
    'after 1.5': { type: 'xstate.after.1.5.machine.state' },
    'onError(error "no")': { type: 'xstate.error.actor.0', actorId: '0', error: new Error('no') },
  };
  for (const [text, event] of Object.entries(events)) t.equal(eventText(event), text);
});

test('story: a step names only the regions that change, and no absent state', async (t) => {
  const region = { initial: 'off', states: { off: {}, on: {} } };
  const machine = createMachine({ type: 'parallel', states: { a: region, b: region } });
  const [before, after] = ['off', 'on'].map((a) => machine.resolveState({ value: { a } }));
  const step = { now: 0, event: { type: 'go' }, effects: [{ type: 'microstep', snapshot: after }] };
  t.equal(stepText({ ...step, before, after } as never), 'gets go: a.off → a.on');
  const plain = getInitialSnapshot(createMachine({ context: { charges: 0 } }));
  t.equal(stepText({ ...step, after: plain } as never), 'starts with charges 0');
});
