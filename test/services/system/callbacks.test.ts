// biome-ignore-all lint/suspicious/noExplicitAny: the machines are assembled at run time.
import { test } from 'tap';
import * as xstate from 'xstate';
import { clusterHost } from '../../../src/services/system/cluster/driver-host.js';
import { TENURE_CELLS } from '../../../src/services/system/cluster/tenure.js';
import { startInvoke } from '../../../src/services/system/threads/thread-invokes.js';
import { TestHost } from './test-host.js';

const x: any = xstate;
const go = { type: 'go' };

/** Runs the machine's invokes for real. */
function hostOf(machine: any, persist: boolean, records: Uint8Array[] = []): TestHost {
  const errors: Error[] = [];
  const host = new TestHost({ machine, persist }, records, {
    invoke: (_, invoke, listener) =>
      startInvoke(machine, invoke, listener, { report: (_, it) => errors.push(it as Error) }),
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

/** Its callback sends two events at once, and the first one makes the machine leave the state. */
function burstMachine(when: string, log: string[], expose = (_burst: () => void) => {}): any {
  const src = x.fromCallback(({ sendBack, receive }: any) => {
    const burst = () => {
      for (const type of ['one', 'two']) sendBack({ type });
    };
    if (when === 'start') burst();
    if (when === 'receive') receive(burst);
    expose(burst);
  });
  const note = ({ event }: any) => log.push(event.type);
  const on = { go: { actions: x.forwardTo('a') }, leave: 'b', one: { target: 'b', actions: note } };
  return x.createMachine({
    initial: 'a',
    states: { a: { invoke: { id: 'a', src }, on }, b: { on: { '*': { actions: note } } } },
  });
}

test('callbacks: after the machine leaves the state, a burst ends as under createActor', async (t) => {
  const cases = { start: ['one', 'two'], receive: ['one', 'two'], later: ['one'] };
  for (const [when, expected] of Object.entries(cases)) {
    for (const kind of ['createActor', 'volatile', 'persistent']) {
      const log: string[] = [];
      let burst = () => {};
      const machine = burstMachine(when, log, (it) => (burst = it));
      const host = kind === 'createActor' ? undefined : hostOf(machine, kind === 'persistent');
      const actor = host ? undefined : x.createActor(machine).start();
      host?.settle();
      if (when === 'later') burst();
      if (when === 'receive') host ? host.turn(go) : actor.send(go);
      host?.settle();
      t.same(log, expected, `${when}, ${kind}`);
    }
  }
});

test('callbacks: a burst also arrives whole if a failover has postponed the start', async (t) => {
  const log: string[] = [];
  const machine = burstMachine('start', log);
  const timers = new Map<number, () => void>();
  const link: any = {
    loop: { elapsedMs: () => 0, after: (ms: number, run: () => void) => timers.set(ms, run) },
    cells: { [TENURE_CELLS.callbacksFromMs]: 10, [TENURE_CELLS.leaseEndMs]: 20 },
    promises: new Int32Array(1),
    onStop() {},
  };
  const local: any = {
    invoke: (_: string, it: any, listener: any) =>
      startInvoke(machine, it, listener, { report() {} }),
  };
  const { invoke } = clusterHost(local, { machine }, link);
  const host = new TestHost({ machine }, [], { invoke }).settle();
  t.same(log, []);
  timers.get(10)?.();
  host.settle();
  t.same(log, ['one', 'two']);
});

test('callbacks: a burst is dropped if a message has overtaken it and left the state', async (t) => {
  const log: string[] = [];
  const host = hostOf(burstMachine('start', log), true);
  host.turn({ type: 'leave' }).settle();
  t.same([log, host.snapshot.value], [[], 'b']);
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

test('callbacks: the cleanup runs after its listener throws, and its own exception is reported', async (t) => {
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
  t.same(log, ['cleanup', 'onError']);
  t.equal(host.exceptions.length, 2);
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

test('callbacks: a standard Event reaches the machine with its type and its data', async (t) => {
  class Line extends Event {
    readonly text = 'own';
    get length() {
      return 3;
    }
  }
  const events = [
    new MessageEvent('message', { data: [1] }),
    new CustomEvent('custom', { detail: 2 }),
    new Line('line'),
  ];
  const src = x.fromCallback(({ sendBack }: any) => {
    const target = new EventTarget();
    for (const event of events) {
      target.addEventListener(event.type, sendBack);
      target.dispatchEvent(event);
    }
  });
  const keep = x.assign({ all: ({ context, event }: any) => [...context.all, event] });
  const machine = x.createMachine({
    context: { all: [] },
    invoke: { src },
    on: { '*': { actions: keep } },
  });
  for (const persist of [false, true]) {
    t.match(hostOf(machine, persist).settle().snapshot.context.all, [
      { type: 'message', data: [1] },
      { type: 'custom', detail: 2 },
      { type: 'line', text: 'own', length: 3 },
    ]);
  }
});

test('callbacks: a child gives the same result as under createActor, or refuses by name', async (t) => {
  const invoke = [
    { id: 'job', src: x.fromPromise(async () => 7), onDone: {} },
    {
      id: 'price',
      src: x.fromObservable(() => ({
        subscribe: ({ next }: any) => ({ unsubscribe: () => {}, _: next(7) }),
      })),
    },
    {
      id: 'socket',
      input: 5,
      src: x.fromCallback(({ self }: any) => self._parent.send({ type: 'hello', from: self })),
    },
  ];
  const resultsOf = async (use: (children: any, context: any) => unknown) => {
    const on = {
      hello: { actions: x.assign({ from: ({ event }: any) => event.from }) },
      go: {
        actions: x.assign({
          result: ({ self, context }: any) => use(self.getSnapshot().children, context),
        }),
      },
      reply: { actions: x.sendTo(({ context }: any) => context.from, go) },
    };
    const errors: string[] = [];
    const machine = x.createMachine({ context: {}, invoke, on });
    const host = new TestHost({ machine }, [], {
      invoke: (_, it, listener) => startInvoke(machine, it, listener, { report() {} }),
      reportException: (_name, _problem, error) => errors.push((error as Error).message),
    });
    await null;
    const { result } = host.settle().turn(go).snapshot.context;
    host.settle().turn({ type: 'reply' });
    t.match(errors.pop(), /uses an invoke's self as a target, which a system does not support/);
    return errors[0] ?? result;
  };
  t.match(await resultsOf(({ socket }) => socket.getSnapshot()), { status: 'active', input: 5 });
  t.equal(await resultsOf((_, { from }) => from.id), 'socket', 'self._parent.send works');
  t.match(await resultsOf(({ job }) => job.getSnapshot()), /the result of a child, which/);
  t.match(await resultsOf(({ price }) => price.getSnapshot().context), /the value or the result/);
  t.match(await resultsOf(({ price }) => price.subscribe(() => {})), /subscribe\(\), on\(\) or/);
  t.match(await resultsOf((_, { from }) => from._parent.getSnapshot()), /self._parent for more/);
});

test('callbacks: after its stop, a callback has no outcome, and its cleanup runs once', async (t) => {
  const log: string[] = [];
  const src = x.fromCallback(({ sendBack }: any) => () => {
    log.push('cleanup');
    sendBack({ type: 'bye' });
    JSON.parse('{');
  });
  const machine = x.setup({ actors: { src } }).createMachine({ invoke: { id: 'a', src: 'src' } });
  const listener = { send: () => log.push('event'), settle: () => log.push('outcome') };
  const running = startInvoke(machine, { id: 'a', src: 'src', input: undefined }, listener, {
    report: () => log.push('reported'),
  });
  running.stop();
  running.stop();
  t.same(log, ['cleanup', 'reported']);
});
