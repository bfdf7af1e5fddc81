/** The outcomes that a process without machines reports for its calls. */
import { test } from 'tap';
import { createMachine, sendTo } from 'xstate';
import { instanceRef } from '../../../src/entry/durable.js';
import { ConclaveError } from '../../../src/runtime/support/errors.js';
import {
  delegate,
  executeCommand,
  type ShardWriter,
} from '../../../src/services/durable/delegation.js';
import { readerOf } from '../../../src/services/durable/durable-ref.js';
import { TestCluster } from './test-cluster.js';

const DEADLINE = { timeoutMs: 60_000, signal: new AbortController().signal };
const END = { type: 'send', event: { type: 'end' }, options: {} } as const;
const m = createMachine({
  context: ({ input }) => ({ length: (input as string).length }),
  initial: 'open',
  on: { fork: { actions: sendTo(instanceRef('m', 'bad', { create: true }), END.event) } },
  states: { open: { on: { end: 'closed' } }, closed: { type: 'final' } },
});

async function start() {
  const cluster = new TestCluster();
  const worker = cluster.start(m, { expireAfterMs: 0, maxAttempts: 1 });
  const { backend } = worker;
  backend.host.onCommand = (view) => void executeCommand(backend, view);
  const store: ShardWriter = {
    ...readerOf(backend, undefined),
    host: 'cli',
    ask: async (shard, operation, request) => {
      await cluster.advance(1_000);
      return cluster.store.ask(shard, operation, request);
    },
  };
  return { store, ref: await worker.create('1', 'input') };
}

test('a call succeeds although it leaves no instance', async (t) => {
  const { store, ref } = await start();
  await ref.send({ type: 'fork' });
  t.equal(await delegate(store, 'm/bad', { type: 'skip' }, DEADLINE), undefined);
  t.equal(await delegate(store, 'm/1', END, DEADLINE), undefined);
  await t.rejects(delegate(store, 'm/bad', { type: 'skip' }, DEADLINE), { code: 'NOT_FOUND' });
});

test('an outage after a command is stored does not hide its effect', async (t) => {
  for (const [answered, message] of [
    [2, /may have taken effect/],
    [3, /succeeded/],
  ] as const) {
    const { store } = await start();
    const outage = new AbortController();
    let requests = 0;
    const ask: ShardWriter['ask'] = async (shard, operation, request) => {
      if (requests++ < answered) return store.ask(shard, operation, request);
      outage.abort();
      throw new ConclaveError('TIMEOUT', 'it has had no effect');
    };
    const deadline = { ...DEADLINE, signal: outage.signal };
    await t.rejects(delegate({ ...store, ask }, 'm/1', END, deadline), message);
  }
});
