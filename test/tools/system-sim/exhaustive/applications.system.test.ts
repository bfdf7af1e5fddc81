// biome-ignore-all lint/suspicious/noExplicitAny: the machines are assembled at run time.
/** Each test has ordinary application code, whose verdict could claim more than was searched. */
import { test } from 'tap';
import { peer, sender } from '../../../../src/services/system/index.js';
import { NONE, search, x } from '../runs.js';
import { actor, explored, send, storyFound } from './explored.js';

const DAY_MS = 86_400_000;
const UUID = /^[\da-f]{8}-[\da-f]{4}-4[\da-f]{3}-[89ab][\da-f]{3}-[\da-f]{12}$/;
const chain = (states: any) => ({ initial: Object.keys(states)[0], states });
const io = (more = {}) => ({ id: 'io', src: x.fromPromise(async () => 0), ...more });

test('applications: both phases notice if no actor gets a message or changes its state', (t) => {
  const timer = (actions: unknown) => ({ context: { list: [], n: 0 }, after: { 5: { actions } } });
  const assigns = { actions: x.assign({ n: 1 }) };
  const cycle: any = {};
  cycle.next = cycle;
  const equalList = x.assign({ list: ({ context }: any) => context.list.filter(Boolean) });
  const cases: [name: string, config: object, isIdle: boolean][] = [
    ['a restart copies a constant', { context: { price: Object.freeze({ cents: 3 }) } }, true],
    ['a restart copies self', { context: ({ self }: any) => ({ self }) }, true],
    ['a timer assigns an equal list', timer(equalList), true],
    ['the context has a cycle', { ...timer([]), context: cycle }, true],
    ['a restart assigns', { ...timer([]), on: { 'conclave.restored': assigns } }, false],
    ['the result of a stub is assigned', { invoke: io({ onDone: assigns }) }, false],
    ['it waits', chain({ open: { on: { pay: 'paid' } }, paid: {} }), true],
    ['a timer changes nothing', timer(x.assign({ n: 0 })), true],
    ['a timer assigns', timer(x.assign({ n: 1 })), false],
    ['a timer changes data in place', timer(({ context }: any) => context.list.push(1)), false],
    ['a timer changes the state', chain({ open: { after: { 5: 'shut' } }, shut: {} }), false],
    ['it gets a message', { entry: send('b', 'ping'), on: { ping: {} } }, false],
  ];
  for (const [name, config, isIdle] of cases) {
    // A cycle cannot be stored.
    const persist = !name.includes('cycle');
    const system = {
      actors: { a: actor(config, { persist }), b: actor(config) },
      stubs: 'invoke' in config ? { io: () => 1 } : {},
      faults: { ...NONE, crash: true },
    };
    t.equal(search(system, { seeds: 20 }).isIdle, isIdle, `seeds: ${name}`);
    t.equal(explored(system, { boundMax: 2 }).isIdle, isIdle, `exhaustive: ${name}`);
  }
  t.end();
});

test('applications: the summary lists the events that are handled, but never sent', (t) => {
  const types = ['sent', 'raised', 'pay', 'order.*', 'stock.*', '*', 'conclave.restored'];
  const on = Object.fromEntries(types.map((type) => [type, {}]));
  const a = actor({ entry: x.raise({ type: 'raised' }), on, after: { 5: {} } });
  const b = actor({ entry: [send('a', 'sent'), send('a', 'order.add')], on: { pay: {} } });
  t.same(search({ actors: { a, b } }).unsent, ['pay', 'stock.*']);
  t.end();
});

/** A hold ends after some days, so a late request gets the seat again. */
function seats(now: () => number, days: number) {
  const hold = {
    guard: ({ context }: any) => now() >= context.until,
    actions: [x.assign({ until: () => now() + days * DAY_MS }), x.sendTo(sender, { type: 'held' })],
  };
  const asking = { entry: send('seat', 'hold'), on: { held: 'bought' } };
  const buyer = actor(chain({ asking, bought: {} }));
  return {
    actors: { seat: actor({ context: { until: 0 }, on: { hold } }), a: buyer, b: buyer },
    invariant: ({ a, b }: any) => !(a.matches('bought') && b.matches('bought')) || 'sold twice',
  };
}

test('applications: a deadline by the clock passes, if the faults allow it', (t) => {
  const failure = 'invariant: sold twice';
  for (const now of [
    () => Date.now(),
    () => Date.parse(new Date().toISOString()),
    () => performance.now(),
  ]) {
    t.match(explored({ ...seats(now, 1), faults: { delay: true } }), { failure });
  }
  const twoYears = { ...seats(() => Date.now(), 730), faults: { reorder: true } };
  t.match(storyFound(twoYears), '800 days pass');
  const timely = explored(
    seats(() => Date.now(), 1),
    { boundMax: 3 },
  );
  t.match(timely, { verdict: 'bounded', sampled: ['time'] });
  t.end();
});

test('applications: eventually is not tried after a long jump of time', (t) => {
  const offer = (ms: number) => {
    const go = { guard: ({ context }: any) => Date.now() < context.until, target: 'done' };
    const context = () => ({ until: Date.now() + ms });
    const a = actor({ context, ...chain({ open: { on: { go } }, done: {} }) });
    const eventually = (actors: any) => actors.a.matches('done');
    return {
      actors: { a, b: actor({ entry: send('a', 'go') }) },
      eventually,
      faults: { delay: true },
    };
  };
  const verdict = { verdict: 'bounded', hasLongJump: true, eventually: 'some' };
  t.match(explored(offer(DAY_MS), { boundMax: 3 }), verdict);
  t.match(explored(offer(30_000), { boundMax: 3 }), { failure: /^eventually/ });
  t.end();
});

test("applications: a stub gets its input as it was at the invoke's start", (t) => {
  const system = (invariant: (seen: string) => boolean) => {
    const add = ({ context }: any) => context.items.push('late');
    const invoke = io({ input: ({ context }: any) => context.items });
    const a = actor({ context: { items: ['early'] }, invoke, on: { add: { actions: add } } });
    return {
      actors: { a, b: actor({ entry: send('a', 'add') }) },
      stubs: { io: ({ input, memory }: any) => Object.assign(memory, { seen: `${input}` }).seen },
      invariant: (actors: any, { memory }: any) => {
        // This notes whether the stub has run after the change.
        if (memory.seen === undefined) memory.count = actors.a.context.items.length;
        return invariant(`${memory.seen} ${memory.count}`);
      },
      faults: { delay: true },
    };
  };
  t.match(explored(system((it) => !it.includes('late'))), { verdict: 'complete' });
  t.match(explored(system((it) => it !== 'early 2')), { verdict: 'failed' });
  t.end();
});

test('applications: a change in place that the search cannot undo skips the search', (t) => {
  const mark = ({ context }: any) => Object.assign(context.error, { isSeen: true });
  const a = actor({ context: () => ({ error: new Error('') }), after: { 5: { actions: mark } } });
  t.match(explored({ actors: { a } }), { verdict: 'skipped', reason: /changes an error/ });
  t.end();
});

const order = (input?: () => unknown) => ({
  actors: {
    order: actor(chain({ charging: { invoke: io({ input, onDone: 'paid' }) }, paid: {} })),
  },
  memory: () => ({ charges: 0 }),
  stubs: {
    io: ({ memory }: any) => {
      memory.charges = 1;
    },
  },
  faults: { crash: true, delay: true },
});

test('applications: crashes with a stub finish, and the verdict names the limit', (t) => {
  t.match(explored(order()), { verdict: 'finished', sampled: [], limits: [/at most 2 equal/] });
  t.match(explored({ ...order(), faults: {} }), { verdict: 'complete', limits: [] });
  t.end();
});

test('applications: a finite field of the memory is not called growing', (t) => {
  const growing = ['the number of abandoned invokes', 'the number of random ids'];
  const keyed = order(() => crypto.randomUUID());
  t.match(explored(keyed, { boundMax: 5 }), { verdict: 'bounded', growing });
  t.end();
});

test("applications: a story has a stub's result, even if the machine never gets it", (t) => {
  const stubs = { io: ({ memory }: any) => ({ receipt: ++memory.charges }) };
  const invariant = (_: any, { memory }: any) => memory.charges < 1;
  t.match(storyFound({ ...order(), stubs, invariant }), 'order runs io and returns {receipt: 1}');
  t.end();
});

/** Two actors and a stub create ids, also after each restart, and `list` collects them. */
function idSystem(isAllowed: (ids: string[]) => boolean) {
  const report = (id: (args: any) => string) => {
    return x.sendTo(peer('list'), (args: any) => ({ type: 'id', id: id(args) }));
  };
  const onDone = { actions: report(({ event }) => event.output) };
  const entry = report(() => crypto.randomUUID());
  const add = x.assign({ ids: ({ context, event }: any) => [...context.ids, event.id] });
  return {
    actors: {
      list: actor({ context: { ids: [] }, on: { id: { actions: add } } }),
      a: actor({ entry, invoke: io({ onDone }) }),
      b: actor({ entry }),
    },
    stubs: { io: () => crypto.randomUUID() },
    invariant: ({ list }: any) => isAllowed(list.context.ids),
    faults: { ...NONE, crash: ['a'] },
  };
}

test('applications: no id repeats in a run, and each seed repeats its own ids', (t) => {
  let most = 0;
  const unique = idSystem((ids) => {
    most = Math.max(most, ids.length);
    return new Set(ids).size === ids.length && ids.every((id) => UUID.test(id));
  });
  // The simulator runs seed 64 twice, and compares the runs.
  t.same(search(unique, { first: 40, seeds: 40 }).failures, []);
  t.ok(most > 3, 'a restart has created more ids');
  const verdict = { verdict: 'bounded', bound: 1, unconfirmed: 0, sampled: [/crypto/] };
  t.match(explored(unique, { boundMax: 1, budget: 1 }), verdict);
  t.end();
});

test('applications: a replay has the same ids as the search', (t) => {
  let target: string | undefined;
  const system = idSystem((ids) => {
    if (ids.length === 5) target ??= ids.join();
    return ids.join() !== target;
  });
  t.match(explored(system, { budget: 1 }), { verdict: 'failed', failure: /^invariant/ });
  t.end();
});

test('applications: crypto does not change the numbers of Math.random()', (t) => {
  const failuresWith = (before: () => unknown) => {
    const a = actor({ context: () => ({ unused: before(), number: Math.random() }) });
    const system = { actors: { a }, invariant: (actors: any) => `${actors.a.context.number}` };
    return [search(system).failures, explored(system).failure];
  };
  const plain = failuresWith(() => 0);
  t.same(
    failuresWith(() => [crypto.randomUUID(), crypto.getRandomValues(new Uint8Array(4))]),
    plain,
  );
  t.end();
});
