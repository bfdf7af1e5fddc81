/** The calls of `history`, times and tracing while a cluster may have servers of release 0.10.0. */
// biome-ignore-all lint/suspicious/noExplicitAny: the stubs have only the members that are used.
import { test } from 'tap';
import { createMachine } from 'xstate';
import { References } from '../../../src/services/system/application/references.js';
import { defineSystem } from '../../../src/services/system/index.js';
import { partitionsOf, threadNames } from '../../../src/services/system/messaging/addresses.js';
import { encodeMessage, traceparentIn } from '../../../src/services/system/messaging/messages.js';

const TRACE = `00-${'a'.repeat(32)}-${'b'.repeat(16)}-01`;

/** The references of a server with cluster version 7. Each question or call gets a fixed answer. */
function setUp() {
  const spec = { machine: createMachine({}), persist: true, history: true };
  const definition = defineSystem({ actors: { one: spec }, families: { order: spec } });
  const names = threadNames(definition, '');
  const upgrade = { version: 7 };
  const sent: Uint8Array[] = [];
  const caller: any = {
    start: ({ to, payload }: any, { resolve }: any) => {
      sent.push(payload);
      resolve({ from: to, payload: encodeMessage('handled', { type: 'handled' }) });
      return 0;
    },
  };
  const reader: any = { history: async () => ({ steps: [] }), list: async () => [] };
  const drivers = ['one', ...partitionsOf('order')];
  const called = new Map(drivers.map((it) => [it, { reader, persists: true }]));
  const cluster = { clusterVersion: () => upgrade.version };
  const references = new References({} as any, names, called, { caller, cluster });
  return { upgrade, sent, one: references.actor('one'), orders: references.family('order') };
}

test('upgrade: history, times and the filters by time need cluster version 8', async (t) => {
  const { upgrade, one, orders } = setUp();
  const filters = ['createdBefore', 'createdSince', 'updatedBefore', 'updatedSince'];
  const reads: [string, () => Promise<unknown>][] = [
    ['history()', () => one.history()],
    ['history()', () => orders.get('A').history()],
    ['times()', () => orders.get('A').times()],
    ...filters.map((it): any => ['a filter by time', () => orders.list({ [it]: 0 })]),
  ];
  for (const [feature, read] of reads) {
    await t.rejects(read(), { code: 'USAGE', message: `${feature} needs cluster version 8` });
  }
  t.same(await orders.list({ limit: 1, createdSince: undefined }), []);
  upgrade.version = 8;
  for (const [, read] of reads) await t.resolves(read());
});

test('upgrade: before cluster version 8, a call is sent without its traceparent', async (t) => {
  const { upgrade, sent, orders } = setUp();
  const order = orders.get('A');
  await order.send({ type: 'pay' });
  await order.send({ type: 'pay' }, { traceparent: TRACE });
  t.same(sent[1], sent[0]);
  await t.rejects(order.send({ type: 'pay' }, { traceparent: 'abc' }), { code: 'USAGE' });
  upgrade.version = 8;
  await order.send({ type: 'pay' }, { traceparent: TRACE });
  t.same(sent.map(traceparentIn), [undefined, undefined, TRACE]);
});
