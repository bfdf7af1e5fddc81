/** The number of delayed messages that fit in a record. */
import { test } from 'tap';
import { loadTree, outlineOf } from '../../../../src/services/durable/xstate/record.js';
import { deploy, fail, storedView } from '../fixtures.js';
import { TestCluster } from '../test-cluster.js';
import { definitionOf } from '../xstate/trees.js';
import { campaign } from './campaign.js';

const MIB = 1024 * 1024;

test('a record holds 13,000 delayed messages, or 8,000 in the structured encoding', async (t) => {
  for (const [count, context] of [
    [13_000, {}],
    [8_000, { since: new Date(0) }],
  ] as const) {
    const cluster = new TestCluster();
    const machines = campaign(count, 86_400_000, context);
    await (await deploy(cluster, machines.m, { machines })).create('1');
    const { state } = outlineOf(storedView(cluster).record, 2 ** 40);
    t.ok(state.length <= MIB, `with their start times, the timers take ${state.length} bytes`);
    const options = { key: 'm/1', definition: definitionOf({}, { machines }), post: fail };
    const [handlers, ...others] = new Set(
      loadTree(options, state, 0).timers.map((it) => it.handlers),
    );
    t.same([typeof handlers, others], ['string', []]);
  }
});
