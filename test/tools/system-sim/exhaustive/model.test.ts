// biome-ignore-all lint/suspicious/noExplicitAny: the machines are assembled at run time.
/** Each test has a system in which a simpler model would give a wrong verdict. */
import { test } from 'tap';
import { peer } from '../../../../src/services/system/index.js';
import { models } from '../../../../src/tools/checker/index.js';
import { x } from '../runs.js';
import { actor, chain, explored, send } from './explored.js';

const FAILED = { verdict: 'failed', failure: /^invariant/ };
const COMPLETE = { verdict: 'complete' };
const waiter = (more = {}) => {
  return actor({ initial: 'waiting', states: { waiting: { on: { go: 'done' } }, done: {} } }, more);
};
const never =
  (state: string) =>
  ({ a }: any) =>
    !a.matches(state);

test('model: the verdict names random numbers, and is then not complete', (t) => {
  const isRare = () => Math.abs(Math.random() - 0.25) < 0.05;
  const a = actor(
    chain({ first: { always: [{ guard: isRare, target: 'bad' }, 'good'] }, bad: {}, good: {} }),
  );
  const sampled = ['random numbers'];
  t.match(explored({ actors: { a }, invariant: never('bad') }), { verdict: 'finished', sampled });
  const check = explored({ actors: { a: actor({}) }, invariant: () => Math.random() < 2 });
  t.match(check, { verdict: 'finished', sampled: ["the checks' random numbers"] });
  t.end();
});

test('model: a restarted actor does not get its old random id again', (t) => {
  const hello = x.sendTo(peer('a'), () => ({ type: 'hello', id: Math.random() }));
  const note = x.assign({ ids: ({ context, event }: any) => [...context.ids, event.id] });
  const a = actor({ context: { ids: [] }, on: { hello: { actions: note } } });
  const invariant = ({ a: { context } }: any) => new Set(context.ids).size === context.ids.length;
  const config = { actors: { a, b: actor({ entry: hello }) }, invariant, faults: { crash: ['b'] } };
  t.match(explored(config, { boundMax: 2 }), { verdict: 'bounded', bound: 2, unconfirmed: 0 });
  t.end();
});

test('model: a crash has a downtime, in which isDown is true and messages are lost', (t) => {
  const actors = {
    a: waiter({ persist: true }),
    b: actor({ entry: send('a', 'go') }, { persist: true }),
  };
  const invariant = (_: any, { isDown }: any) => !(isDown('a') && isDown('b'));
  const lossy = { actors, invariant };
  t.match(explored({ ...lossy, faults: { crash: true, loss: true } }), FAILED);
  t.match(explored({ ...lossy, faults: { crash: ['a'], loss: true } }), COMPLETE);
  t.match(explored({ ...lossy, faults: { permanentCrash: true } }), COMPLETE);
  const eventually = ({ a }: any) => a.matches('done');
  t.match(explored({ actors, eventually }), { ...COMPLETE, eventually: 'all' });
  for (const faults of [{ crash: ['a'] }, { crash: ['b'] }, { permanentCrash: ['a'] }]) {
    t.match(
      explored({ actors, eventually, faults }),
      { failure: /^eventually/ },
      JSON.stringify(faults),
    );
  }
  t.end();
});

test('model: a restart has its event, and a kept deadline can pass while the actor is down', (t) => {
  const states = { up: { on: { 'conclave.restored': 'restored' } }, restored: {} };
  const restored = {
    actors: { a: actor(chain(states), { persist: true }) },
    invariant: never('restored'),
  };
  t.match(explored(restored), COMPLETE);
  t.match(explored({ ...restored, faults: { crash: true } }), FAILED);
  // Without `keepDeadlines`, a restart postpones a's timer beyond that of b.
  const race = (keepDeadlines: boolean) => ({
    actors: {
      a: actor(chain({ first: { after: { 100: 'good' }, on: { go: 'bad' } }, good: {}, bad: {} }), {
        persist: true,
        keepDeadlines,
      }),
      b: actor({ after: { 150: { actions: send('a', 'go') } } }),
    },
    invariant: never('bad'),
    faults: { crash: ['a'] },
  });
  t.match(explored(race(false)), FAILED);
  t.match(explored(race(true)), { verdict: 'finished', unconfirmed: 0 });
  t.end();
});

test("model: an actor's timers keep the order of their deadlines", (t) => {
  const retry = { after: { 100: { target: 'retry', reenter: true } } };
  const deadline = (inner: any) => ({
    actors: {
      a: actor(
        chain({ first: { ...inner, after: { 1000: 'bad' } }, good: { id: 'good' }, bad: {} }),
      ),
    },
    invariant: never('bad'),
    faults: { delay: true },
  });
  t.match(explored(deadline(chain({ once: { after: { 100: '#good' } } }))), COMPLETE);
  t.match(explored(deadline(chain({ retry }))), FAILED);
  t.end();
});

test('model: code that reads the clock sees time pass', (t) => {
  const isOld = ({ context }: any) => Date.now() - context.since > 5000;
  const states = { first: { on: { go: { guard: isOld, target: 'bad' } } }, bad: {} };
  const a = actor({ context: () => ({ since: Date.now() }), ...chain(states) });
  const config = { actors: { a, b: actor({ entry: send('a', 'go') }) }, invariant: never('bad') };
  t.match(explored({ ...config, faults: { delay: true } }), FAILED);
  t.match(explored(config, { boundMax: 2 }), { verdict: 'bounded', sampled: ['time'] });
  t.end();
});

test('model: an invariant that reads the clock fails while a timer is late', (t) => {
  const states = { holding: { after: { 100: 'done' } }, done: {} };
  const a = actor({ context: () => ({ until: Date.now() + 100 }), ...chain(states) });
  const invariant = ({ a: it }: any) => it.matches('done') || Date.now() < it.context.until;
  t.match(explored({ actors: { a }, invariant, faults: { delay: true } }), FAILED);
  t.match(explored({ actors: { a }, invariant }, { boundMax: 3 }), { verdict: 'bounded' });
  t.end();
});

test('model: without faults, a stub takes as long as with the seeds', (t) => {
  const invoke = { id: 'io', src: x.fromPromise(async () => 0), onDone: 'good' };
  const within = (ms: number) => {
    const a = actor(chain({ first: { invoke, after: { [ms]: 'bad' } }, good: {}, bad: {} }));
    return { actors: { a }, stubs: { io: () => 0 }, invariant: never('bad') };
  };
  t.match(explored(within(4)), FAILED);
  t.match(explored(within(11)), { verdict: 'finished', sampled: ['time'] });
  t.end();
});

test('model: a long random delay replays, also if it repeats', (t) => {
  const count = x.assign({ count: ({ context }: any) => context.count + 1 });
  const on = { after: { day: { target: 'on', reenter: true, actions: count } } };
  const machine = x
    .setup({ delays: { day: () => 86_400_000 * Math.random() } })
    .createMachine({ context: { count: 0 }, ...chain({ on }) });
  t.match(
    explored({ actors: { a: { machine } }, invariant: ({ a }: any) => a.context.count < 3 }),
    FAILED,
  );
  t.end();
});

test('model: each abandoned invoke may still run its stub', (t) => {
  const invoke = { id: 'write', src: x.fromPromise(async () => 0), onDone: 'done' };
  const writing = (next: string) => ({ invoke, after: { 100: next } });
  const config = (writesMax: number) => ({
    actors: {
      a: actor(
        chain({ one: writing('two'), two: writing('three'), three: writing('done'), done: {} }),
      ),
    },
    memory: () => ({ late: 0, isOver: false }),
    stubs: {
      write: ({ memory }: any) => {
        memory.late += Number(memory.isOver);
      },
    },
    invariant: ({ a }: any, { memory }: any) => {
      memory.isOver = a.matches('done');
      return memory.late <= writesMax;
    },
    faults: { delay: true },
  });
  t.match(explored(config(2)), FAILED);
  t.match(explored(config(3)), COMPLETE);
  t.end();
});

/** `b` and `c` each send an event to `a`, in either order. */
function race(a: any, more: any) {
  const actors = {
    a: actor(a),
    b: actor({ entry: send('a', 'b') }),
    c: actor({ entry: send('a', 'c') }),
  };
  return explored({ actors, ...more });
}

test('model: changes in place, shared parts, cycles and constants keep their meaning', (t) => {
  const push = ({ context, event }: any) => context.left.push(event.type);
  const inPlace = { context: { left: [] }, on: { '*': { actions: push } } };
  const isNot =
    (text: string) =>
    ({ a }: any) =>
      a.context.left.join('') !== text;
  t.match(race(inPlace, { invariant: isNot('cb') }), FAILED);
  t.match(race(inPlace, { invariant: isNot('bcb') }), { ...COMPLETE, states: 5 });
  // After both events, the contexts are equal, but only one has a single list under two names.
  const split = x.assign({ left: () => [], right: () => [] });
  const share = x.assign({ right: ({ context }: any) => context.left });
  const both = { one: { on: { '*': 'two' } }, two: {} };
  const shared = {
    context: { left: [], right: [] },
    ...chain({
      first: { on: { b: { target: 'b', actions: split }, c: { target: 'c', actions: share } } },
      b: { on: { c: 'last' } },
      c: { on: { b: 'last' } },
      last: { after: { 1: { actions: push } } },
      ...both,
    }),
  };
  t.match(race(shared, { invariant: ({ a }: any) => a.context.right.length === 0 }), FAILED);
  const cyclic = () => {
    const ring: any = {};
    return Object.assign(ring, { ring });
  };
  t.match(race({ context: cyclic }, {}), COMPLETE);
  const OPEN = { name: 'open' };
  const on = {
    b: { actions: x.assign({ phase: () => OPEN }) },
    c: { guard: ({ context }: any) => context.phase === OPEN, target: '.bad' },
  };
  t.match(
    race({ context: {}, ...chain({ good: {}, bad: {} }), on }, { invariant: never('bad') }),
    FAILED,
  );
  t.end();
});

test('model: the order of a set in the memory counts if a check looks at it', (t) => {
  const mark = x.assign(({ context, event }: any) => ({
    count: context.count + 1,
    last: event.type,
  }));
  const a = {
    context: { count: 0 },
    on: { '*': { actions: mark } },
    after: { 9: { actions: x.assign({ last: '' }) } },
  };
  for (const order of ['bc', 'cb']) {
    const invariant = ({ a: { context } }: any, { memory }: any) => {
      if (context.last) memory.add(context.last);
      return context.last !== '' || [...memory].join('') !== order;
    };
    t.match(race(a, { memory: () => new Set(), invariant }), FAILED, order);
  }
  t.end();
});

test('model: it checks exceptions, linearizable and sometimes', (t) => {
  const fail = () => {
    throw new Error('oops');
  };
  const throwing = chain({
    first: { on: { c: 'second' } },
    second: { on: { b: { actions: fail } } },
  });
  t.match(race(throwing, {}), { failure: 'exception: a: oops' });
  const call = (op: string, value?: string) => x.emit({ type: 'call', op, key: 'k', value });
  const client = (value: string | null) => ({
    actors: {
      a: actor({ entry: call('put', '1'), after: { 10: { actions: x.emit({ type: 'return' }) } } }),
      b: actor({ after: { 20: { actions: [call('get'), x.emit({ type: 'return', value })] } } }),
    },
    linearizable: models.kv,
    faults: { delay: true },
  });
  t.match(explored(client('1')), COMPLETE);
  t.match(explored(client(null)), { failure: /^linearizable/ });
  const ordered = chain({ first: { on: { b: 'b', c: 'c' } }, b: {}, c: {}, d: {} });
  const sometimes = Object.fromEntries([...'bcd'].map((it) => [it, ({ a }: any) => a.matches(it)]));
  const actors = {
    a: actor(ordered),
    b: actor({ entry: send('a', 'b') }),
    c: actor({ entry: send('a', 'c') }),
  };
  t.same(explored({ actors, sometimes }, { conditions: [...'bcd'] }).reached, ['b', 'c']);
  t.end();
});

test('model: an endless system gets a bound, and the field that grows', (t) => {
  const count = { actions: x.assign({ count: ({ context }: any) => context.count + 1 }) };
  const context = { count: 0, name: 'a' };
  const ticking = actor({
    context,
    ...chain({ on: { after: { 5: { ...count, target: 'on', reenter: true } } } }),
  });
  const growing = ["'count' of a"];
  const result = explored({ actors: { a: ticking } }, { budget: 0.002 });
  t.match(result, { verdict: 'bounded', counted: ['timeout'], growing });
  t.same(explored({ actors: { a: ticking } }, { budget: 0.002 }), result);
  const actors = { a: actor({ context, on: { go: count } }), b: actor({ entry: send('a', 'go') }) };
  const repeated = explored({ actors, faults: { duplicate: true } }, { budget: 0.005 });
  t.match(repeated, { verdict: 'bounded', counted: ['timeout', 'duplicate'], growing });
  t.end();
});

test('model: a module with hidden state is skipped, or has no verdict', (t) => {
  class Counter {}
  let calls = 0;
  const one = (config: any) => ({ actors: { a: actor(config) } });
  const reasons: [config: any, reason: RegExp][] = [
    [one({ context: () => ({ id: ++calls }) }), /a step of 'a' gave two results/],
    [one({ context: { run: () => 0 } }), /the state of 'a' holds a function/],
    [one({ context: () => ({ it: new Counter() }) }), /holds an instance of Counter/],
    [{ ...one({}), memory: () => new Counter() }, /the memory holds an instance/],
    [
      { ...one({}), memory: () => [], invariant: (_: any, it: any) => it.memory.push(0) },
      /changes its memory/,
    ],
    [
      { ...one({ invoke: { id: 'io', src: x.fromCallback(() => {}) } }), stubs: { io() {} } },
      /callback/,
    ],
  ];
  for (const [config, reason] of reasons) t.match(explored(config), { verdict: 'skipped', reason });
  let checks = 0;
  const failsOnce = explored({ ...one({}), invariant: () => ++checks > 1 });
  t.match(failsOnce, { verdict: 'inconclusive', unconfirmed: 1, failure: undefined });
  t.end();
});

test("model: a final step's events to self do not reach the actor's other runs", (t) => {
  const toSelf = x.sendTo(({ self }: any) => self, { type: 'skip' });
  const states = {
    first: { on: { quit: 'last', go: 'bad' } },
    bad: { on: { skip: 'first' } },
    last: { type: 'final', entry: toSelf },
  };
  const config = { actors: { a: actor(chain(states)) }, requests: { a: ['quit', 'go'] } };
  t.match(explored({ ...config, invariant: never('bad') }), FAILED);
  t.end();
});
