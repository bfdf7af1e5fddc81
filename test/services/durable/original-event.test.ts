/** The field `originalEvent` of the steps that `onStep` receives. */
import { test } from 'tap';
import { type CommittedStep, instanceRef } from '../../../src/entry/durable.js';
import { fail, Jobs, LEASE_MS, untyped } from './fixtures.js';
import { TestCluster } from './test-cluster.js';

const { assign, createMachine, raise, sendTo } = untyped;

test('onStep gets the whole event of each kind of step, in a hidden field', async (t) => {
  const data = { at: new Date(0), text: 'x'.repeat(20_000) };
  const jobs = new Jobs();
  const machine = createMachine({
    invoke: { id: 'job', src: jobs.promise },
    on: {
      go: { actions: [() => {}, raise({ type: 'later', data }, { delay: 1 })] },
      later: { actions: sendTo(instanceRef('m', '2'), { type: 'message', data }) },
      broken: { actions: assign(fail) },
    },
  });
  for (const history of [false, { eventData: false }]) {
    const steps: CommittedStep[] = [];
    const cluster = new TestCluster();
    const process = cluster.start(machine, { history, onStep: (it) => steps.push(it) });
    await process.create('2');
    const ref = await process.create('1', data);
    await Promise.allSettled(['broken', 'go'].map((type) => ref.send({ type, data })));
    await cluster.advance(LEASE_MS);
    jobs.resolve(data);
    await cluster.advance();
    t.same(
      steps.slice(1).map((it) => it.originalEvent),
      [
        { type: 'xstate.init', input: data },
        ...['broken', 'go', 'later', 'message'].map((type) => ({ type, data })),
        { type: 'xstate.done.actor.job', output: data },
      ],
    );
    t.notMatch(JSON.stringify(steps.map((it) => ({ ...it }))), /xxx|originalEvent/);
  }
});
