/** The idempotency key of `create`. */
import { test } from 'tap';
import { startDurable } from '../../../src/entry/durable.js';
import { call } from '../../../src/services/durable/host/calls.js';
import { checkedCreateRequest } from '../../../src/services/durable/options.js';
import { errorCodes, fail, GO, LEASE_MS, note, untyped } from './fixtures.js';
import { TestCluster, type TestProcess } from './test-cluster.js';

const KEY = { idempotencyKey: 'k' };
const UNDONE = { code: 'STEP_FAILED', cause: { code: 'INTERRUPTED' } };

function create({ backend }: TestProcess, options: object): Promise<unknown> {
  return call(backend, 'm/1', undefined, () => checkedCreateRequest(options));
}

/** Two processes. The first one suffers the fault inside the entry action of the machine. */
function start(fault: 'kill' | 'disconnect', options = {}) {
  const action = { runs: 0 };
  const entry = (): void => {
    if (action.runs++ === 0) first[fault]();
  };
  const machine = untyped.createMachine({ entry, on: { go: { actions: note } } });
  const cluster = new TestCluster();
  const first = cluster.start(machine, options);
  return { cluster, action, first, second: cluster.start(machine, options) };
}

for (const [kind, input] of Object.entries({ storable: 1, unstorable: fail })) {
  test(`repeating an undone create runs no action if its input is ${kind}`, async (t) => {
    const { cluster, action, first, second } = start('kill');
    void create(first, { ...KEY, input });
    await cluster.advance();
    const early = t.rejects(create(second, { ...KEY, input }), UNDONE, 'it waits for the lock');
    await cluster.advance(2 * LEASE_MS);
    await early;
    await t.rejects(create(second, { ...KEY, input }), { ...UNDONE, message: /new idempotency/ });
    t.same([action.runs, errorCodes(cluster)], [1, ['STEP_FAILED']]);
    await t.rejects(second.get('1').getSnapshot(), { code: 'NOT_FOUND' });
    t.ok(await create(second, { idempotencyKey: 'new' }));
    t.equal(await create(second, KEY), undefined, 'the instance exists by now');
    const { context } = await second.get('1').send(GO, KEY);
    t.same([context.notes, action.runs], [['go'], 2], 'a send has its own keys');
  });
}

test('a partitioned process learns that its create was undone', async (t) => {
  const { cluster, action, first } = start('disconnect');
  const created = t.rejects(create(first, KEY), UNDONE);
  await cluster.advance(2 * LEASE_MS);
  first.reconnect();
  await created;
  await t.rejects(create(first, KEY), UNDONE);
  t.equal(action.runs, 1);
});

test('with repeatActions, an interrupted create is completed instead', async (t) => {
  const { cluster, action, first, second } = start('kill', { repeatActions: true });
  void create(first, KEY);
  await cluster.advance(2 * LEASE_MS);
  await create(second, KEY);
  t.same([(await second.get('1').getSnapshot()).status, action.runs], ['active', 2]);
});

test('create checks its key, and a send with the same key is no duplicate', async (t) => {
  const m = untyped.createMachine({ on: { go: { actions: note } } });
  await using durable = await startDurable({ machines: { m }, replicas: 1, memory: true });
  const warnings = t.capture(process, 'emitWarning');
  await t.rejects(durable.create('m', '1', { idempotencyKey: '' }), { code: 'USAGE' });
  const refs = [await durable.create('m', '1', KEY), await durable.create('m', '1', KEY)];
  t.match(refs, [{ created: true }, { created: false }]);
  t.same((await durable.get('m', '1').send(GO, KEY)).context.notes, ['go']);
  t.same(warnings(), []);
});
