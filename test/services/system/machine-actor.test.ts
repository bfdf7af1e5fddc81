// biome-ignore-all lint/suspicious/noExplicitAny: the tests pass what the types would refuse.
import { test } from 'tap';
import * as xstate from 'xstate';
import { defineSystem, peer, sender, senderOf } from '../../../src/services/system/index.js';
import { encodeMessage } from '../../../src/services/system/messages.js';
import { message, TestHost } from './test-host.js';

const x: any = xstate;
const promise = x.fromPromise(async () => {});
const go = { type: 'go' };
const persistent = (config: object) => ({ machine: x.createMachine(config), persist: true });
const onGo = (actions: unknown) => persistent({ context: {}, on: { go: { actions } } });

test('system: nothing leaves a persistent actor before its step is on disk', async (t) => {
  const busy = { entry: [x.sendTo(sender, go), x.emit(go)], invoke: { src: promise } };
  const states = { idle: { on: { go: 'busy' } }, busy };
  const host = new TestHost(persistent({ initial: 'idle', states })).sync();
  const { sent, emitted, promises, published } = host;
  const awaited = message(go, { rpc: 'request', payload: encodeMessage('awaited', go) });
  // The second event changes nothing, but its reply reveals the first step.
  host.actor.turn([awaited]);
  host.actor.turn([awaited]);
  t.same([sent, emitted, promises.size, published.length], [[], [], 0, 1]);
  host.sync();
  t.same(sent, [go, { type: 'handled' }, { type: 'handled' }]);
  t.same([emitted, promises.size, published.length, host.records.length], [[go], 1, 2, 2]);
});

test('system: a sync releases only the steps that it covers', async (t) => {
  const host = new TestHost(onGo([x.assign(({ event }: any) => event), x.forwardTo(sender)]));
  host.turn({ ...go, n: 1 }, { ...go, n: 2 }).turn({ ...go, n: 3 });
  host.actor.durable(2);
  t.match(host.sent, [{ n: 1 }, { n: 2 }]);
  t.equal(host.records.length, 3, 'a batch has one record');
});

test('system: a change in place is stored, and old records are forgotten', async (t) => {
  const spec = onGo(({ context, event }: any) => Object.assign(context, event));
  const host = new TestHost(spec);
  for (let n = 1; n <= 100; n++) host.turn({ ...go, n, text: 'x'.repeat(30_000) }).sync();
  t.equal(new TestHost(spec, host.records).snapshot.context.n, 100);
  t.ok(host.forgotten > 90);
});

test('system: the result of a stopped invoke does not pass for that of the next', async (t) => {
  const invoke = { src: promise, onDone: 'done' };
  const states = { busy: { invoke, on: { go: { target: 'busy', reenter: true } } }, done: {} };
  const host = new TestHost({ machine: x.createMachine({ initial: 'busy', states }) });
  host.promises.get(undefined)?.({ output: 'stale' });
  t.equal(host.turn(go).snapshot.value, 'busy');
});

test('system: events and stored state keep their fields and their types', async (t) => {
  const spec = onGo(x.assign(({ event, self }: any) => ({ event, by: senderOf(event), self })));
  const values = [new Date(5), new Map([[1n, new Set([-0])]]), Uint8Array.of(1), undefined];
  const event = { ...go, from: 'Oslo', sender: 7, values };
  const { records } = new TestHost(spec).turn(event);
  t.same(new TestHost(spec, records).snapshot.context, { event, by: 'other', self: peer('me') });
});

test('system: a value that would be lost is an error at its step', async (t) => {
  class Money {}
  for (const value of [() => 1, Symbol(), new Money(), new URL('file:///'), Promise.resolve()]) {
    const event = { ...go, value };
    const sends = [x.sendTo(sender, event), x.emit(event), x.raise(event, { delay: 5 })];
    for (const action of [x.assign(() => event), ...sends]) {
      t.throws(() => new TestHost(onGo(action)).turn(go), /cannot be encoded \(at 'value'\)/);
    }
  }
});

test('system: stored state that does not fit the machine is refused', async (t) => {
  const config = { id: 'm', initial: 'a', states: { a: { after: { 5: {} } } } };
  const { records } = new TestHost(persistent(config));
  const edits: [object, RegExp][] = [
    [{ id: 'n' }, /belongs to the machine 'm'/],
    [{ initial: 'b', states: { b: {} } }, /the state 'a' was removed/],
    [{ states: { a: { initial: 'b', states: { b: {} } } } }, /restructured/],
    [{ states: { a: { type: 'final' } } }, /restructured/],
    [{ states: { a: { after: { 6: {} } } } }, /from \[after 5 in m.a\] to \[after 6 in m.a\]/],
    [{ invoke: { src: promise } }, /timers and invokes/],
  ];
  for (const [edit, error] of edits) {
    t.throws(() => new TestHost(persistent({ ...config, ...edit }), records), error);
  }
  t.throws(() => new TestHost(persistent(config), [Uint8Array.of(2)]), { code: 'DATA_VERSION' });
  t.doesNotThrow(() => new TestHost(persistent({ ...config, on: { go: {} } }), records));
});

test('system: an unsupported feature that a machine declares is refused at load', async (t) => {
  const configs = {
    'a child machine': { invoke: { src: x.createMachine({}) } },
    fromCallback: { invoke: { src: x.fromCallback(() => {}) } },
    fromObservable: { invoke: { src: x.fromObservable(() => {}) } },
    fromTransition: { invoke: { src: x.fromTransition(() => 0, 0) } },
    onSnapshot: { invoke: { src: promise, onSnapshot: {} } },
    systemId: { invoke: { src: promise, systemId: 'p' } },
    spawnChild: { entry: x.spawnChild(promise) },
    sendParent: { exit: x.sendParent(go) },
    'without peer': { on: { go: { actions: x.sendTo('a', go) } } },
    "action 'typo'": { entry: 'typo' },
    "delay 'typo'": { after: { typo: {} } },
    "logic 'typo'": { invoke: { src: 'typo' } },
  };
  for (const [feature, config] of Object.entries(configs)) {
    const a = persistent({ initial: 's', states: { s: config } });
    t.throws(() => defineSystem({ actors: { a } }), new RegExp(`'s' of the actor 'a'.*${feature}`));
  }
});

test('system: an unsupported feature inside a function is refused at its step', async (t) => {
  const enqueued = (use: (it: any) => void) => x.enqueueActions(({ enqueue }: any) => use(enqueue));
  const actions = {
    'uses spawn,': x.assign({ child: ({ spawn }: any) => spawn(promise) }),
    'uses spawnChild': enqueued((it) => it.spawnChild(promise)),
    'uses sendParent': enqueued((it) => it.sendParent(go)),
    'without peer': enqueued((it) => it.sendTo('other', go)),
    "action 'typo'": enqueued((it) => it('typo')),
    "unknown actor 'typo'; the actors are me, other": x.sendTo(peer('typo'), go),
    "'server' option": x.sendTo(peer('a@b'), go),
    'internal to XState': x.sendTo(sender, { type: 'xstate.stop' }),
    'use sendTo': () => peer('other').send(go),
    'self.stop': ({ self }: any) => self.stop(),
    'cannot stop another': x.stopChild(peer('other')),
    'is NaN': x.raise(go, { delay: NaN }),
    'has no sender': () => senderOf(go),
    'transitions in one step': x.raise(go),
  };
  for (const [error, action] of Object.entries(actions)) {
    t.throws(() => new TestHost(onGo(action)).turn(go), new RegExp(error));
  }
  const { context } = new TestHost(onGo(x.assign(({ self }: any) => ({ self })))).turn(go).snapshot;
  t.throws(() => context.self.send(go), /after its step/);
});

test('system: a misspelled or malformed field is refused', async (t) => {
  const machine = x.createMachine({});
  const configs = {
    "did you mean 'invariant'": { invariants: () => true },
    "no field 'liveness'": { liveness: () => true },
    'type function, not array': { invariant: [] },
    "did you mean 'persist'": { actors: { a: { machine, persistent: true } } },
    'needs an XState 5 machine': { actors: { a: machine } },
    'cannot be named': { actors: { application: { machine } } },
    'needs actors': { actors: {} },
    "did you mean 'crash'": { faults: { crashes: false } },
    'a list of actors': { faults: { crash: ['b'] } },
    'plain function': { stubs: { read: promise } },
  };
  for (const [error, config] of Object.entries<any>(configs)) {
    t.throws(() => defineSystem({ actors: { a: { machine } }, ...config }), new RegExp(error));
  }
});

test('system: a restart gives a promise its whole input, and an error all its fields', async (t) => {
  const error = Object.assign(new RangeError('busy'), { status: 503 });
  const invoke = { src: promise, input: () => new Set([[1, 2]]) };
  const spec = persistent({ context: { error }, invoke });
  const host = new TestHost(spec).sync();
  for (const [todo] of host.promises.keys() as any) todo.shift();
  const { promises, snapshot } = new TestHost(spec, host.turn(go).records).sync();
  t.same([...promises.keys()], [new Set([[1, 2]])]);
  t.same({ ...snapshot.context.error }, { status: 503 });
});

test('system: a persistent actor cannot rely on the sender of an earlier event', async (t) => {
  const keep = x.assign(({ context, event }: any) => ({
    event,
    by: senderOf(context.event ?? event),
  }));
  t.throws(() => new TestHost(onGo(keep)).turn(go, go), /keep senderOf\(event\) in the context/);
});

test('system: a batch holds a bounded number of large snapshots', async (t) => {
  const count = x.assign(({ context }: any) => ({
    n: (context.n ?? 0) + 1,
    bytes: new Uint8Array(1e6),
  }));
  const { published, records } = new TestHost(onGo(count)).turn(...Array(30).fill(go)).sync();
  t.ok(published.length < 20 && published.at(-1) === records.at(-1));
});
