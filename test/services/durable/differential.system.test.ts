import { t as file } from 'tap';
import * as xstate from 'xstate';
import * as newest from 'xstate-newest';
import { scaledTest, seedsFrom, test } from '../../repeats.js';
import { compare } from './differential.js';
import type { XState } from './generated-machine.js';
import { TestCluster } from './test-cluster.js';

file.setTimeout(0);

const MACHINES = { system: 18, extended: 60 };
const STEPS = 50;
const COPIES: readonly [name: string, copy: XState, firstSeed: number][] = [
  ["Conclave's XState", xstate, 1],
  ["the user's own copy of XState", newest as unknown as XState, 1001],
];

for (const [name, copy, first] of COPIES) {
  scaledTest(`differential: generated machines of ${name} agree with plain XState`, async (t) => {
    let steps = 0;
    const differences: string[] = [];
    const seeds = seedsFrom(first, MACHINES);
    for (const seed of seeds) {
      steps += await compare(copy, seed, STEPS).catch(
        (error) => 0 * differences.push(error.message),
      );
    }
    t.same(differences, []);
    t.ok(steps > (seeds.length * STEPS) / 2, `${steps} steps were compared`);
  });
}

test('send: an endless loop rejects, and the instance stays usable', async (t) => {
  const machine = xstate.createMachine({
    initial: 'idle',
    invoke: {
      id: 'echo',
      src: xstate.fromTransition(
        (_, event, { self }) => self._parent?.send(event),
        undefined as unknown,
      ),
    },
    on: { echo: { actions: xstate.forwardTo('echo') } },
    states: {
      idle: { on: { loop: 'a', go: 'ok' } },
      a: { always: 'b' },
      b: { always: 'a' },
      ok: {},
    },
  });
  const ref = await new TestCluster().start(machine).create('1');
  for (const type of ['loop', 'echo']) {
    await t.rejects(ref.send({ type }), { code: 'STEP_FAILED', message: /100000 transitions/ });
  }
  t.equal((await ref.send({ type: 'go' })).value, 'ok');
});
