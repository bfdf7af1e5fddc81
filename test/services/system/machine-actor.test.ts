// biome-ignore-all lint/suspicious/noExplicitAny: the tests pass what the types would refuse.
import { runInNewContext } from 'node:vm';
import { test } from 'tap';
import * as xstate from 'xstate';
import {
  defineSystem,
  member,
  peer,
  sender,
  senderOf,
} from '../../../src/services/system/index.js';
import { encodeMessage } from '../../../src/services/system/messaging/messages.js';
import { message, TestHost } from './test-host.js';

const x: any = xstate;
const promise = x.fromPromise(async () => {});
const go = { type: 'go' };
const persistent = (config: object) => ({ machine: x.createMachine(config), persist: true });
const onGo = (actions: unknown) => persistent({ context: {}, on: { go: { actions } } });

/** Returns the message of the exception that the events cause. */
function exceptionOf(actions: unknown, events = [go]): string | undefined {
  return new TestHost(onGo(actions)).turn(...events).exceptions[0]?.message;
}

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
  const subclasses = [Array, Uint8Array, Float64Array, Map, Set, Date].map(
    (Base: any) => new (class Mine extends Base {})(),
  );
  // These have the name of a built-in class as their `constructor.name`.
  const namesakes = [runInNewContext('new (class Set {})()'), Object.create({ limit: 5 })];
  const others = [() => 1, Symbol(), new Money(), new URL('file:///'), Promise.resolve()];
  for (const value of [...others, ...subclasses, ...namesakes]) {
    const event = { ...go, value };
    const sends = [x.sendTo(sender, event), x.emit(event), x.raise(event, { delay: 5 })];
    for (const action of [x.assign(() => event), ...sends]) {
      t.match(exceptionOf(action), /cannot be encoded \(at 'value'\)/);
    }
  }
});

/** Returns the value as an actor sees it after a restart. */
function restored(value: unknown): any {
  const spec = persistent({ context: () => ({ value }) });
  return new TestHost(spec, new TestHost(spec).records).snapshot.context.value;
}

test('system: a restart keeps dictionaries, buffers and values of another realm', async (t) => {
  const counts = restored(Object.assign(Object.create(null), { word: 1 }));
  t.same([counts.word, counts.constructor], [1, undefined]);
  t.strictSame(restored(Buffer.of(1)), Buffer.of(1));
  const source = '({ list: [new Map([[1, 2]]), new Set([3]), /a/g, new Date(4)] })';
  const list = [new Map([[1, 2]]), new Set([3]), /a/g, new Date(4)];
  t.strictSame(restored(runInNewContext(source)), { list });
  t.strictSame(restored(runInNewContext('Uint8Array.of(5)')), Uint8Array.of(5));
});

test('system: a state that is too deep or too large is an error at its step', async (t) => {
  for (const leaf of [0, 0n]) {
    const nested = (depth: number): unknown => (depth === 0 ? leaf : [nested(depth - 1)]);
    t.equal(restored(nested(990)).flat(Infinity)[0], leaf);
    t.throws(() => restored(nested(1000)), /nested over 1000 levels deep/);
  }
  t.equal(restored(new Uint8Array(2 ** 24 - 1000)).length, 2 ** 24 - 1000);
  t.throws(() => restored(new Uint8Array(2 ** 24)), /exceeds 16 MiB; keep large data/);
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
    [{ invoke: { src: promise } }, /timers, invokes or final states/],
  ];
  for (const [edit, error] of edits) {
    t.throws(() => new TestHost(persistent({ ...config, ...edit }), records), error);
  }
  t.throws(() => new TestHost(persistent(config), [Uint8Array.of(2)]), { code: 'DATA_VERSION' });
  t.doesNotThrow(() => new TestHost(persistent({ ...config, on: { go: {} } }), records));
});

test('system: an edit that would lose a history or an onDone is refused', async (t) => {
  const withStates = (inside: object, outside: object = {}) => {
    const first = { initial: 'a', on: { go: 'second' }, states: { a: {}, ...inside } };
    const second = { initial: 'b', states: { b: outside } };
    return persistent({ initial: 'first', states: { first, second } });
  };
  const last = { type: 'history' };
  const { records } = new TestHost(withStates({ last })).turn(go);
  for (const inside of [{ renamed: last }, { last: { ...last, id: 'new' } }, { last: {} }]) {
    t.throws(() => new TestHost(withStates(inside), records), /history '.*first.last' was removed/);
  }
  const final = withStates({ last }, { type: 'final' });
  t.throws(() => new TestHost(final, records), /from \[\] to \[final .*second.b\]/);
  t.doesNotThrow(() => new TestHost(withStates({ last, added: last }), records));
});

test('system: a persistent actor needs ids for invokes that differ only by position', async (t) => {
  const define = (invoke: object[], persist = true) => {
    const machine = x.setup({ actors: { a: promise, b: promise } }).createMachine({ invoke });
    return () => defineSystem({ actors: { me: { machine, persist } } });
  };
  const inline = { src: promise };
  t.throws(define([inline, inline]), /give each of them an 'id'/);
  t.throws(define([{ src: 'a' }, { src: 'a' }]), /give each of them an 'id'/);
  t.doesNotThrow(define([inline, { ...inline, id: 'c' }, { src: 'a' }, { src: 'b' }]));
  t.doesNotThrow(define([inline, inline], false));
});

test('system: a delay that is not a number does not fire at once', async (t) => {
  for (const value of [undefined, null, '5000']) {
    const delays = { timeout: () => value };
    const machine = x.setup({ delays }).createMachine({ after: { timeout: {} } });
    t.throws(() => new TestHost({ machine }), /the delay of .* use a number of milliseconds/);
  }
  const send = x.sendTo(sender, go, { delay: () => '5000' });
  t.match(exceptionOf(send), /the delay of 'go' is "5000"/);
  const again = x.raise({ type: 'xstate.after.5.m' });
  t.equal(exceptionOf(again), undefined, "an after's event may be raised again");
});

test('system: an unsupported feature that a machine declares is refused at load', async (t) => {
  const configs = {
    'logic without a name': { entry: x.spawnChild(promise) },
    "logic 'unknown'": { entry: x.spawnChild('unknown') },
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
    'uses sendParent': enqueued((it) => it.sendParent(go)),
    'without peer': enqueued((it) => it.sendTo('other', go)),
    "action 'typo'": enqueued((it) => it('typo')),
    "unknown actor 'typo'; the actors are me, other": x.sendTo(peer('typo'), go),
    "unknown family 'typo'; the actors are me, other": x.sendTo(member('typo', 'a'), go),
    "'server' option": x.sendTo(peer('a@b'), go),
    'internal to XState': x.sendTo(sender, { type: 'xstate.stop' }),
    'only a restart causes': x.sendTo(sender, { type: 'conclave.restored' }),
    'use a final state': ({ self }: any) => self.send({ type: 'xstate.stop' }),
    'use sendTo': () => peer('other').send(go),
    'self.stop': ({ self }: any) => self.stop(),
    'cannot stop another': x.stopChild(peer('other')),
    'is NaN': x.raise(go, { delay: NaN }),
    'has no sender': () => senderOf(go),
    'transitions in one step': x.raise(go),
  };
  for (const [error, action] of Object.entries(actions)) {
    t.match(exceptionOf(action), new RegExp(error));
  }
});

test('system: an XState that is too old is named, but only if the machine cannot run', async (t) => {
  const old: any = await import('xstate-too-old');
  const start = (config: object) => () => new TestHost({ machine: old.createMachine(config) });
  for (const entry of [() => {}, old.sendTo(peer('other'), go), old.raise(go, { delay: 1 })]) {
    t.throws(start({ entry }), /XState that is too old; run 'npm install xstate@\^5/);
  }
  t.doesNotThrow(start({ context: { n: 0 }, entry: old.assign({ n: 1 }) }));
  t.match(
    exceptionOf(({ event }: any) => event.text.trim()),
    /reading 'trim'/,
  );
});

test('system: a misspelled or malformed field is refused', async (t) => {
  const machine = x.createMachine({});
  const configs = {
    "did you mean 'invariant'": { invariants: () => true },
    "no option 'liveness'": { liveness: () => true },
    'a function, not an array': { invariant: [] },
    "did you mean 'persist'": { actors: { a: { machine, persistent: true } } },
    'needs an XState 5 machine': { actors: { a: machine } },
    'has an XState 6 machine': {
      actors: { a: { machine: { getInitialSnapshot() {}, root: { machine: { sources: {} } } } } },
    },
    'cannot be named': { actors: { application: { machine } } },
    'needs actors': { actors: {} },
    "did you mean 'crash'": { faults: { crashes: false } },
    'not "a"': { faults: { crash: 'a' } },
    'a list of actors': { faults: { crash: ['b'] } },
    "add 'persist: true'": { actors: { a: { machine, keepDeadlines: true } } },
    'an actor and a family': { families: { a: { machine } } },
    'a family cannot be named': { families: { 'a#b': { machine } } },
    'must be 1 or more': { families: { b: { machine, membersMax: 0 } } },
    'a number, not NaN': { families: { b: { machine, membersMax: Number.NaN } } },
    "'b' needs an XState 5 machine": { actors: { b: undefined } },
    'plain function': { stubs: { read: promise } },
  };
  for (const [error, config] of Object.entries<any>(configs)) {
    t.throws(() => defineSystem({ actors: { a: { machine } }, ...config }), new RegExp(error));
  }
  t.throws(() => defineSystem(undefined as never), /needs actors or families/);
});

test('system: a restart gives a promise its whole input, and an error its fields', async (t) => {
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
  t.match(exceptionOf(keep, [go, go]), /keep senderOf\(event\) in the context/);
});

test('system: a batch holds a bounded number of large snapshots', async (t) => {
  const count = x.assign(({ context }: any) => ({
    n: (context.n ?? 0) + 1,
    bytes: new Uint8Array(1e6),
  }));
  const { published, records } = new TestHost(onGo(count)).turn(...Array(30).fill(go)).sync();
  t.ok(
    published.length < 20 && Buffer.from(published.at(-1) as never).equals(records.at(-1) as never),
  );
});
