/** The handlers of many timers or messages take little of `maxRecordBytes`. */
import { test } from 'tap';
import { instanceRef } from '../../../../src/entry/durable.js';
import { encodeSharing } from '../../../../src/services/durable/record/shared-strings.js';
import { decode } from '../../../../src/services/durable/record/values.js';
import { loadTree, outlineOf } from '../../../../src/services/durable/xstate/record.js';
import { deploy, fail, note, outcomeOf, storedView, type Untyped, untyped } from '../fixtures.js';
import { TestCluster } from '../test-cluster.js';
import { definitionOf } from '../xstate/trees.js';

const MIB = 1024 * 1024;
const STATE = { on: { remind: { guard: () => true, actions: note } } };
const states = Object.fromEntries([...'abcdefgh'].map((it) => [it.repeat(10), STATE]));
const order = untyped.createMachine({ initial: 'aaaaaaaaaa', states });

function campaign(count: number, delay: number | undefined, context = {}) {
  const entry = untyped.enqueueActions(({ enqueue }: Untyped) => {
    for (let at = 0; at < count; at++)
      enqueue.sendTo(instanceRef('order', `o${at}`), { type: 'remind' }, { delay });
  });
  return { order, m: untyped.createMachine({ context, entry }) };
}

test('each row gets its own string back', async (t) => {
  const rows = Array.from({ length: 900 }, (_, at) => [
    at,
    at % 4 ? `${'é'.repeat(50)}${at % 401}` : null,
  ]);
  for (const other of [1, new Date(0)]) {
    const items = [other, rows, 'end'];
    t.equal(JSON.stringify(decode(encodeSharing(items, rows, 1))), JSON.stringify(items));
  }
});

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

test("the limit on a step's messages does not count their handlers", async (t) => {
  for (const [count, expected] of [
    [150, 'ok'],
    [300, 'LIMIT'],
  ] as const) {
    const machines = campaign(count, undefined);
    const process = await deploy(new TestCluster(), machines.m, {
      machines,
      maxRecordBytes: 10_000,
    });
    t.equal(await outcomeOf(process.create('1')), expected);
  }
});
