// biome-ignore-all lint/suspicious/noExplicitAny: the machines are assembled at run time.
/** What errors and buffers keep in each place that copies a value. */
import { test } from 'tap';
import * as xstate from 'xstate';
import { describeFailure, failureError } from '../../../src/runtime/host/failure.js';
import { encodeStructured } from '../../../src/runtime/structured/structured.js';
import { peer } from '../../../src/services/system/index.js';
import { LOSSLESS } from '../../../src/services/system/messaging/messages.js';
import { encodeSnapshot, readRecord } from '../../../src/services/system/storage/records.js';
import { explored } from '../../tools/system-sim/exhaustive/explored.js';
import { search } from '../../tools/system-sim/runs.js';
import { TestHost } from './test-host.js';

const x: any = xstate;
const promise = x.fromPromise(async () => {});
const fail = () => JSON.parse('{');
const config = () => ({ url: '/charges', auth: { password: 'hunter2' } });
const persistent = (machine: object) => ({ machine: x.createMachine(machine), persist: true });
const hasSecret = (bytes: Uint8Array[]) => Buffer.concat(bytes).includes('hunter2');

class Declined extends RangeError {
  readonly status = 402;
  readonly config = config();
}

/** Returns the copies of a value in each place, and the bytes of the records. */
function copiesOf(value: unknown): { copies: [place: string, copy: any][]; bytes: Uint8Array[] } {
  const event = { type: 'value', value };
  const spec = persistent({
    context: () => ({ value }),
    invoke: { src: promise, input: () => value },
    on: { send: { actions: [x.sendTo(peer('other'), () => event), x.emit(() => event)] } },
    entry: x.raise(() => ({ ...event }), { delay: 5 }),
  });
  const first = new TestHost(spec).turn({ type: 'send' }).settle();
  const restored = new TestHost(spec, first.records).settle();
  const volatile = new TestHost({ machine: spec.machine });
  const copies = {
    context: first.snapshot.context.value,
    input: first.invokes[0]?.input,
    message: (first.sent[0] as any).value,
    emit: (first.emitted[0] as any).value,
    'restored context': restored.snapshot.context.value,
    'restored input': restored.invokes[0]?.input,
    'delayed event': readRecord(first.records[0] as Uint8Array).timers[0]?.event['value'],
    snapshot: (readRecord(encodeSnapshot(volatile.snapshot)).context as any).value,
  };
  return { copies: Object.entries(copies), bytes: first.records };
}

test('values: a copied error has its name, message, stack, cause and primitive fields', async (t) => {
  const fields = { code: 'E_NO', status: 502, isFinal: false, body: null, id: 7n };
  const cause = new DOMException('too slow', 'TimeoutError');
  const error = Object.assign(new TypeError('failed', { cause }), fields, {
    config: config(),
    errors: [config().auth],
    original: { error: new Declined('hunter2'), config: config() },
    retry: fail,
    promise: Promise.resolve(),
  });
  Object.defineProperty(error, 'closed', { get: fail, enumerable: true });
  const { copies, bytes } = copiesOf(error);
  for (const [place, copy] of copies) {
    t.same([copy.constructor, copy.message, copy.stack], [TypeError, 'failed', error.stack], place);
    t.same([copy.cause.name, copy.cause.message], ['TimeoutError', 'too slow']);
    t.same([{ ...copy }, copy.errors], [fields, undefined]);
  }
  t.notOk(hasSecret(bytes));
  const reported = failureError(describeFailure(new Error('failed', { cause: error })));
  t.same({ ...(reported.cause as Error), id: 7n }, { name: 'TypeError', ...fields });
});

test('values: the rule for errors holds at any depth of their causes', async (t) => {
  class Request {
    readonly header = 'Authorization: hunter2';
  }
  const errors = [
    new Declined('first'),
    new Error('second', { cause: { status: 500, config: config(), cause: new Declined('inner') } }),
    new Error('third', { cause: new Request() }),
    'fourth',
  ];
  const error = new AggregateError(errors, 'all failed');
  error.cause = error;
  const { copies, bytes } = copiesOf(Object.freeze([new Map([['key', error]])]));
  for (const [place, [map]] of copies) {
    const copy = map.get('key');
    const [first, second, third, fourth] = copy.errors;
    t.equal(copy.cause, copy, place);
    t.same([copy.name, first.constructor, { ...first }], [error.name, RangeError, { status: 402 }]);
    t.same([Object.keys(second.cause), second.cause.cause.message], [['status', 'cause'], 'inner']);
    t.same([third.cause, fourth], [undefined, 'fourth']);
  }
  t.notOk(hasSecret(bytes));
});

test('values: an error that is too deep or too large is cut', async (t) => {
  const deep = Array.from({ length: 1500 }).reduce((cause) => ({ cause }), {});
  for (const cause of [deep, new Uint8Array(2 ** 24), 'x'.repeat(2 ** 24)]) {
    const error = Object.assign(new Error('failed', { cause }), { status: 502 });
    const spec = persistent({ context: () => ({ error }) });
    t.equal(new TestHost(spec, new TestHost(spec).records).snapshot.context.error.status, 502);
  }
});

test('values: data that an error shares with the context loses nothing there', async (t) => {
  const storeWith = (items: unknown[]) => () => {
    const context = () => ({ error: new Error('failed', { cause: items }), items });
    const spec = persistent({ context });
    return new TestHost(spec, new TestHost(spec).records).snapshot.context.items;
  };
  t.same(storeWith([config()])(), [config()]);
  const texts = Array.from({ length: 17 }, () => ({ text: 'x'.repeat(2 ** 20) }));
  t.throws(storeWith(texts), /exceeds 16 MiB/);
  t.throws(storeWith([fail]), /a function cannot be encoded/);
});

test('values: only the step that stores an error replaces the data of the context', async (t) => {
  const keep = x.assign({
    error: ({ event }: any) => event.error,
    seen: ({ event }: any) => event.error.config.url,
  });
  const count = x.assign({ count: ({ context }: any) => context.count + 1 });
  const host = new TestHost(
    persistent({
      context: ({ self }: any) => ({ count: 0, self }),
      invoke: { src: promise, onError: { actions: keep } },
      on: { count: { actions: count } },
    }),
  ).settle();
  host.invokes[0]?.settle({ error: new Declined('no') });
  const { error, seen, self } = host.settle().snapshot.context;
  t.same([error.constructor, seen, typeof self.send], [RangeError, '/charges', 'function']);
  t.equal(host.turn({ type: 'count' }).snapshot.context.error, error);
});

test('values: a stored error with nested data stays whole, except in a message', async (t) => {
  const spec = persistent({
    context: {},
    on: {
      fail: { actions: x.assign({ other: () => new Declined('new') }) },
      send: { actions: x.sendTo(peer('other'), ({ context }: any) => ({ type: 'a', ...context })) },
    },
  });
  const error = new Declined('old');
  const record = { ...readRecord(new TestHost(spec).records[0] as Uint8Array), context: { error } };
  const body = encodeStructured(record, { ...LOSSLESS, wholeErrors: new WeakSet([error]) });
  const first = new TestHost(spec, [Uint8Array.of(1, ...body)]);
  first.turn({ type: 'fail' }, { type: 'send' }).settle();
  for (const { snapshot } of [first, new TestHost(spec, first.records)]) {
    for (const { context } of [snapshot, readRecord(encodeSnapshot(snapshot))] as any[]) {
      t.same([context.error.config, context.other.config], [config(), undefined]);
    }
  }
  t.same({ ...(first.sent[0] as any).error }, { status: 402 });
});

test('values: the search sees the copy of an error, even without a crash', async (t) => {
  const keep = x.assign({ error: ({ event }: any) => event.error });
  const check = x.assign({ isCopy: ({ context }: any) => !(context.error instanceof Declined) });
  const states = {
    paying: { invoke: { id: 'pay', src: promise, onError: { target: 'declined', actions: keep } } },
    declined: { after: { 5: { actions: check } } },
  };
  const machine = x.createMachine({ context: {}, initial: 'paying', states });
  const pay = () => {
    throw new Declined('no');
  };
  for (const persist of [true, false]) {
    const invariant = ({ a }: any) => a.context.isCopy !== !persist;
    const system = { actors: { a: { machine, persist } }, stubs: { pay }, invariant };
    t.same(search(system, { seeds: 2 }).failures, []);
    t.match(explored(system), { verdict: 'complete' });
  }
});

test('values: a Buffer stays a Buffer, and a Uint8Array stays a Uint8Array', async (t) => {
  const buffer = Buffer.from('cafe', 'hex');
  const bytes = Uint8Array.of(1);
  for (const value of [
    [buffer, bytes],
    [buffer, bytes, new Date(0), buffer, Buffer.of(2)],
  ]) {
    for (const [place, copy] of copiesOf(value).copies) {
      const textsOf = (list: any[]) => list.map((it) => [it.constructor, it.toString('hex')]);
      t.same(textsOf(copy), textsOf(value), place);
    }
  }
});
