// biome-ignore-all lint/suspicious/noExplicitAny: the machines are assembled at run time.
import { test } from 'tap';
import * as xstate from 'xstate';
import { startInvoke } from '../../../src/services/system/thread-invokes.js';
import { TestHost } from './test-host.js';

const x: any = xstate;
const go = { type: 'go' };

/** Runs the machine's invokes for real. */
function hostOf(machine: any, persist: boolean, records: Uint8Array[] = []): TestHost {
  const errors: Error[] = [];
  const host = new TestHost({ machine, persist }, records, {
    invoke: (_, invoke, listener) =>
      startInvoke(machine, invoke, listener, (it) => errors.push(it as Error)),
  });
  return Object.assign(host, { exceptions: errors });
}

/** Each machine gets a log, and a function to which its logic passes its ways to send. */
const MACHINES: Record<string, (log: unknown[], expose: (send: any) => void) => object> = {
  'a callback': (log, expose) => ({
    initial: 'open',
    states: {
      open: {
        entry: x.sendTo('socket', { type: 'hello' }),
        exit: x.sendTo('socket', { type: 'bye' }),
        invoke: {
          id: 'socket',
          src: x.fromCallback(({ sendBack, receive }: any) => {
            expose(sendBack);
            receive(({ type }: any) => log.push(`got ${type}`));
            return () => log.push('cleanup');
          }),
        },
        on: {
          one: { actions: [x.forwardTo('socket'), x.sendTo('#_socket', go)] },
          two: { actions: ({ self }: any) => self.getSnapshot().children.socket.send(go) },
          three: 'closed',
        },
      },
      closed: { on: { '*': { actions: () => log.push('too late') } } },
    },
  }),
  'an observable': (log, expose) => ({
    invoke: {
      src: x.fromObservable(() => ({
        subscribe: ({ next, complete }: any) => {
          expose(({ type }: any) => (type === 'three' ? complete() : next(type)));
          return { unsubscribe() {} };
        },
      })),
      onSnapshot: { actions: ({ event }: any) => log.push(event.snapshot.context) },
      onDone: { actions: () => log.push('done') },
    },
  }),
  'an observable of events': (log, expose) => ({
    invoke: {
      src: x.fromEventObservable(() => ({
        subscribe: ({ next, error }: any) => {
          expose((event: any) => (event.type === 'three' ? error('broken') : next(event)));
          return { unsubscribe() {} };
        },
      })),
      onError: { actions: ({ event }: any) => log.push(event.error) },
    },
    on: { one: { actions: () => log.push('one') } },
  }),
  'a late self.send()': (log, expose) => ({
    invoke: {
      src: x.fromPromise(({ input }: any) => new Promise(() => expose(input.parent.send))),
      input: ({ self }: any) => ({ parent: self }),
    },
    on: { '*': { actions: ({ event }: any) => log.push(event.type) } },
  }),
};

for (const [name, configOf] of Object.entries(MACHINES)) {
  test(`callbacks: ${name} works as under createActor`, async (t) => {
    const run = (start: (machine: any) => (() => unknown) | undefined) => {
      const log: unknown[] = [];
      let send: any;
      const settle = start(x.createMachine(configOf(log, (it) => (send = it))));
      for (const type of ['one', 'two', 'three']) {
        settle?.();
        send({ type });
      }
      settle?.();
      return log;
    };
    const expected = run((machine) => void x.createActor(machine).start());
    t.ok(expected.length > 1);
    const settler = (host: TestHost) => () => host.settle();
    t.same(
      run((machine) => settler(hostOf(machine, false))),
      expected,
    );
    t.same(
      run((machine) => settler(hostOf(machine, true))),
      expected,
    );
    const restarted = run((machine) =>
      settler(hostOf(machine, true, hostOf(machine, true).records)),
    );
    t.same(
      restarted,
      expected.filter((it) => it !== 'got hello'),
      'no entry action runs again',
    );
  });
}

test('callbacks: an event leaves when its step is stored, and none comes after the stop', async (t) => {
  const log: unknown[] = [];
  let sendBack: any;
  const config = MACHINES['a callback']?.(log, (it) => (sendBack = it));
  const host = hostOf(x.createMachine(config), true).settle();
  sendBack({ type: 'three' });
  sendBack({ type: 'queued' });
  host.turn();
  sendBack({ type: 'before the sync' });
  t.same(log, ['got hello']);
  host.settle();
  t.same(log, ['got hello', 'got bye', 'cleanup']);
});

test('callbacks: a delayed event reaches only the invoke that it was meant for', async (t) => {
  const open = {
    entry: x.sendTo('a', go, { delay: 5 }),
    invoke: { id: 'a', src: x.fromCallback(() => {}) },
    on: { go: { target: 'open', reenter: true } },
  };
  const host = new TestHost({ machine: x.createMachine({ initial: 'open', states: { open } }) });
  host.turn(go).now = 5000;
  t.same(
    host.turn().invokes.map((it) => it.received),
    [[], [go]],
  );
});

test('callbacks: the cleanup runs after any exception, and its own is reported', async (t) => {
  const log: string[] = [];
  const fail = () => JSON.parse('{');
  const src = x.fromCallback(({ receive }: any) => {
    receive(fail);
    return () => log.push('cleanup') && fail();
  });
  const machine = x.createMachine({
    invoke: { id: 'a', src, onError: { actions: () => log.push('onError') } },
    on: { go: { actions: x.forwardTo('a') }, bad: { actions: fail } },
  });
  const host = hostOf(machine, false).turn({ type: 'bad' }).turn(go).settle();
  t.same(log, ['cleanup', 'cleanup', 'onError']);
  t.equal(host.exceptions.length, 3);
});

test('callbacks: an event to one that has ended is ignored, also after a restart', async (t) => {
  const invoke = { id: 'a', src: x.fromCallback(() => {}), onError: {} };
  const spec = {
    machine: x.createMachine({ invoke, on: { go: { actions: x.forwardTo('a') } } }),
    persist: true,
  };
  const first = new TestHost(spec).sync();
  first.invokes[0]?.settle({ error: 'closed' });
  const { records } = first.settle();
  for (const host of [first, new TestHost(spec, records)])
    t.same(host.turn(go).settle().exceptions, []);
  const closing = new TestHost(spec, [], { isClosing: () => true }).turn(go).settle();
  t.match(closing.exceptions, [{ message: /dropped 'go' for the invoke 'a'/ }]);
});
