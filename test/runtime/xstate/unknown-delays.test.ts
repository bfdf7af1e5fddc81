/** A delay whose name has no implementation fails the step, in each engine. */
import { test } from 'tap';
import type { AnyStateMachine } from 'xstate';
import { defineSystem } from '../../../src/services/system/index.js';
import { testSystem } from '../../../src/tools/system-test/index.js';
import { deploy } from '../../services/durable/fixtures.js';
import { TestCluster } from '../../services/durable/test-cluster.js';
import { definitionOf, restored, started } from '../../services/durable/xstate/trees.js';
import { explored } from '../../tools/system-sim/exhaustive/explored.js';
import { search, x } from '../../tools/system-sim/runs.js';

const EXPIRE = { type: 'expire' };
const REMIND = { type: 'remind' };
const MISSING = /uses the delay 'grase', which is missing; correct the name/;

// biome-ignore lint/suspicious/noExplicitAny: the actions have no types.
const enqueuing = (collect: (args: any) => void): unknown => x.enqueueActions(collect);

/** Each returns an action that sends `expire` to its own machine after a delay. */
const ENQUEUED: Readonly<Record<string, (delay: string) => unknown>> = {
  raise: (delay) => enqueuing(({ enqueue }) => enqueue.raise(EXPIRE, { delay })),
  sendTo: (delay) => enqueuing(({ enqueue, self }) => enqueue.sendTo(self, EXPIRE, { delay })),
  nested: (delay) =>
    enqueuing(({ enqueue }) => enqueue(enqueuing((it) => it.enqueue(x.raise(EXPIRE, { delay }))))),
};

function orderWith(actions: unknown, open = {}) {
  return x.setup({ delays: { grace: 1000 } }).createMachine({
    initial: 'open',
    states: { open: { on: { remind: { actions }, expire: 'expired' }, ...open }, expired: {} },
  });
}

test('unknown delay: the step of a system throws, and is undone', async (t) => {
  for (const [name, actionOf] of Object.entries(ENQUEUED)) {
    const specOf = (delay: string) => ({ machine: orderWith(actionOf(delay)) as AnyStateMachine });
    const actors = { right: specOf('grace'), wrong: specOf('grase') };
    await using system = testSystem(defineSystem({ actors }));
    const { right, wrong } = system.actors;
    await right.send(REMIND);
    await t.rejects(wrong.send(REMIND), { message: MISSING }, name);
    await system.advance(1000);
    t.equal((await right.getSnapshot()).value, 'expired', name);
    t.equal((await wrong.getSnapshot()).value, 'open', name);
  }
});

test('unknown delay: both phases of the search fail', async (t) => {
  const machine = orderWith(undefined, { entry: ENQUEUED['raise']?.('grase') });
  t.match(search({ actors: { order: { machine } } }).failures, [MISSING]);
  t.match(explored({ actors: { order: { machine } } }).failure, MISSING);
});

test('unknown delay: the step of a durable statechart throws, and is undone', async (t) => {
  const spawning = x.spawnChild(x.createMachine({ after: { grase: {} } }));
  const actions = {
    ...Object.fromEntries(Object.entries(ENQUEUED).map(([name, of]) => [name, of('grase')])),
    declared: x.raise(EXPIRE, { delay: 'grase' }),
    'the `after` of a child': spawning,
  };
  for (const [name, action] of Object.entries(actions)) {
    const ref = await (await deploy(new TestCluster(), orderWith(action))).create('1');
    await t.rejects(ref.send(REMIND), { message: MISSING }, name);
    t.equal((await ref.getSnapshot()).value, 'open', name);
  }
});

test('unknown delay: a deploy does not add it to a durable instance as an overdue timer', async (t) => {
  const definition = definitionOf({ after: { grase: {} } });
  t.throws(() => restored(started(definitionOf({})), { definition }), MISSING);
});

test('unknown delay: outside of Conclave, the machine behaves as before', async (t) => {
  const machine = orderWith(ENQUEUED['raise']?.('grase'));
  await testSystem(defineSystem({ actors: { order: { machine } } })).close();
  const actor = x.createActor(machine).start();
  actor.send(REMIND);
  t.equal(actor.getSnapshot().value, 'expired');
});
