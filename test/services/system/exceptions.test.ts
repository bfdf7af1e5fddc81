// biome-ignore-all lint/suspicious/noExplicitAny: the machines are assembled at run time.
import { test } from 'tap';
import * as xstate from 'xstate';
import { Supervisor } from '../../../src/runtime/host/supervision.js';
import { peer } from '../../../src/services/system/index.js';
import { encodeMessage } from '../../../src/services/system/messaging/messages.js';
import { decodeRecord } from '../../../src/services/system/storage/records.js';
import { message, TestHost } from './test-host.js';

const x: any = xstate;
const promise = x.fromPromise(async () => {});
const fail = () => JSON.parse('{');
const bad = { type: 'bad' };
const add = (n: number) => ({ type: 'add', n });
const push = ({ context, event }: any) => context.list.push(event.n);
const call = (event: any, from = 'application') =>
  message(event, { from, rpc: 'request', payload: encodeMessage('awaited', event) });
const typesOf = (events: any[]) => events.map(({ type }) => type);

/** Its bad step changes everything that a step can change, and then throws. */
const machine = x.createMachine({
  context: ({ input }: any) => ({ list: [], settings: input }),
  initial: 'waiting',
  entry: x.raise(({ context }: any) => ({ type: 'echo', list: context.list }), {
    delay: 9,
    id: 'e',
  }),
  states: {
    waiting: {
      invoke: { src: promise, input: 'first', onDone: { actions: x.emit({ type: 'done' }) } },
      after: { 5: { actions: x.emit({ type: 'after' }) } },
      on: { bad: 'broken' },
    },
    broken: {
      invoke: { src: promise, input: 'second' },
      after: { 1: { actions: x.emit(bad) } },
      entry: [
        ({ context }: any) => context.list.push('bad') && context.settings.names.push('bad'),
        x.cancel('e'),
        x.sendTo(peer('other'), bad),
        x.sendTo(({ self }: any) => self, add(-1)),
        x.emit(bad),
      ],
      always: { actions: fail },
    },
  },
  on: { add: { actions: push }, echo: { actions: x.emit(({ event }: any) => event) } },
});
const input = () => ({ names: [] });

test('exceptions: a persistent actor undoes a bad step, and does not restart', async (t) => {
  const host = new TestHost({ machine, input: input(), persist: true }).sync();
  const timers = [...host.timers];
  host.receive(call(add(1)), call(bad), call(add(2))).sync();
  t.same(typesOf(host.sent), ['handled', 'refused', 'handled']);
  t.match(host.sent[1], {
    error: {
      code: 'STEP_FAILED',
      message: /the event 'bad' threw/,
      cause: { name: 'SyntaxError' },
    },
  });
  const context = { list: [1, 2], settings: { names: [] } };
  t.same(host.snapshot.context, context);
  t.same(decodeRecord(host.records.at(-1) as Uint8Array, machine).snapshot.context, context);
  t.same([[...host.timers], host.invokes.length, host.exceptions.length], [timers, 1, 1]);
  host.promises.get('first')?.({ output: 1 });
  host.now = 10_000;
  host.turn().sync();
  t.same(host.emitted, [{ type: 'done' }, { type: 'after' }, { type: 'echo', list: [1, 2] }]);
});

test('exceptions: a bad step that changes nothing in place leaves the context as it is', async (t) => {
  const config = { context: () => ({ bytes: Buffer.from('a') }), on: { bad: { actions: fail } } };
  const host = new TestHost({ machine: x.createMachine(config), persist: true });
  const { context } = host.snapshot;
  t.equal(host.turn(bad).snapshot.context, context);
});

test('exceptions: without persist, a bad step is undone except for changes in place', async (t) => {
  const host = new TestHost({ machine, input: input() });
  const timers = [...host.timers];
  host.receive(call(add(1)), call(bad), call(add(2)));
  t.same(typesOf(host.sent), ['handled', 'refused', 'handled']);
  t.same([host.snapshot.value, host.snapshot.context.list], ['waiting', [1, 'bad', 2]]);
  t.same([[...host.timers], host.invokes.length], [timers, 1]);
  host.invokes[0]?.settle({ output: 1 });
  t.same(host.turn().emitted, [{ type: 'done' }]);
});

test('exceptions: an undone step leaves the context, and the ids of timers', async (t) => {
  const later = x.raise(bad, { id: 'later', delay: 9 });
  const on = {
    bad: { actions: [x.assign({ count: 1 }), later, fail] },
    cancel: { actions: x.cancel('later') },
  };
  for (const persist of [false, true]) {
    const machine = x.createMachine({ context: { count: 0 }, entry: later, on });
    const host = new TestHost({ machine, persist }).turn(bad, { type: 'cancel' });
    t.same([host.snapshot.context, host.timers.size], [{ count: 0 }, 0]);
  }
});

test('exceptions: which bad messages count toward the limit of restarts', async (t) => {
  const cases = [
    [true, 'other', false, 'survives'],
    [false, 'application', false, 'survives'],
    [false, 'other', false, 'survives'],
    [false, 'other', true, 'ends'],
    [true, 'application', true, 'ends'],
  ] as const;
  for (const [persist, from, countsEveryException, outcome] of cases) {
    const supervisor = new Supervisor();
    const options = { supervisor, countsEveryException };
    const host = new TestHost({ machine, input: input(), persist }, [], options);
    host.receive(...Array(5).fill(call(bad, from))).settle();
    host.receive(call(add(1)), call(bad, from));
    if (outcome === 'ends') t.throws(() => host.settle(), SyntaxError);
    else host.settle();
    t.same(typesOf(host.sent).slice(5), ['handled', 'refused'], 'the last calls are answered');
    t.equal(supervisor.hasGivenUp, outcome === 'ends');
  }
});

test('exceptions: a timer or an invoke crashes the actor, after its earlier steps', async (t) => {
  const keep = x.assign(({ event }: any) => ({ output: event.output }));
  const cases = [
    [{ after: { 1: { actions: fail } } }, undefined, /JSON/, false],
    [{ invoke: { src: promise } }, { error: new Error('rejected') }, /rejected/, true],
    [{ invoke: { src: promise, onDone: { actions: fail } } }, { output: 1 }, /JSON/, true],
    [
      { invoke: { src: promise, onDone: { actions: keep } } },
      { output: fail },
      /cannot store/,
      true,
    ],
  ] as const;
  for (const [config, outcome, error, isFinal] of cases) {
    const counter = x.createMachine({
      ...config,
      context: { list: [] },
      on: { add: { actions: push } },
    });
    const supervisor = new Supervisor();
    const host = new TestHost({ machine: counter, persist: true }, [], { supervisor }).sync();
    if (outcome) host.invokes[0]?.settle(outcome);
    host.now = 1000;
    t.throws(() => host.receive(call(add(1))).settle(), error);
    t.same(typesOf(host.sent), ['handled']);
    t.same(decodeRecord(host.records.at(-1) as Uint8Array, counter).snapshot.context, {
      list: [1],
    });
    t.equal(supervisor.hasGivenUp, isFinal);
  }
});

test('exceptions: a new closure in the context keeps the data next to it', async (t) => {
  const context = () => {
    const state = { count: 0 };
    return { state, increment: () => state.count++ };
  };
  const on = { add: { actions: (it: any) => it.context.increment() } };
  const host = new TestHost({ machine: x.createMachine({ context, on }) });
  t.equal(host.turn(add(1)).snapshot.context.state.count, 1);
});
