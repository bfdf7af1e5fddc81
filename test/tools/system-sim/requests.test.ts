// biome-ignore-all lint/suspicious/noExplicitAny: the machines are assembled at run time.
/** How the seeds send a system's `requests`, and how a stub's `choose` works in them. */
import { test } from 'tap';
import { defineSystem, peer, senderOf } from '../../../src/services/system/index.js';
import { simulate } from '../../../src/tools/sim-api/index.js';
import { searchScenario } from '../../../src/tools/system-sim/scenario.js';
import { actorOf, count, explained, NONE, search, x } from './runs.js';

test('requests: no fault loses or duplicates one, and each has its own sender', async (t) => {
  const senders: string[] = [];
  const note = ({ event }: any) => senders.push(senderOf(event));
  const on = { ping: { actions: [note, x.sendTo(peer('other'), { type: 'noise' })] } };
  const system = defineSystem({
    actors: { other: actorOf({}) },
    families: { room: actorOf({ on }) },
    requests: { room: { keys: ['A'], events: [{ send: 'ping', as: 'ask' }] } },
    faults: { crash: false },
  });
  let total = 0;
  for (let seed = 1; seed <= 30; seed++) {
    senders.length = 0;
    simulate({ scenario: searchScenario(system), seed });
    t.same(
      senders,
      senders.map((_, at) => `application#${at + 1}`),
    );
    total += senders.length;
  }
  t.ok(total > 300);
});

test('requests: none goes to an actor that is down', async (t) => {
  const a = actorOf({ on: { ping: { actions: () => {} } } });
  const system = defineSystem({ actors: { a }, requests: { a: ['ping'] } });
  const types = new Set<string>();
  for (let seed = 1; seed <= 40; seed++) {
    const { trace } = simulate({ scenario: searchScenario(system), seed, isTraced: true });
    for (const { type } of trace?.events ?? []) types.add(type);
  }
  t.ok(types.has('exit') && types.has('deliver'));
  t.notOk(types.has('drop'));
});

test("requests: 'times' limits each key, and other requests have no limit", async (t) => {
  const on = { once: { actions: count('once') }, often: { actions: count('often') } };
  const members = ({ families }: any): any[] => [...families.a.values()].map((it) => it.context);
  const config = {
    families: { a: actorOf({ context: { once: 0, often: 0 }, on }) },
    requests: { a: { keys: ['A', 'B'], events: [{ send: 'once', times: 2 }, 'often'] } },
    invariant: (_: any, tools: any) => members(tools).every(({ once }) => once <= 2),
    sometimes: {
      all: (_: any, tools: any) =>
        members(tools).filter(({ once, often }) => once === 2 && often > 10).length === 2,
    },
  };
  t.match(search(config, { seeds: 30 }), { failures: [], unmet: [], unsent: [], isIdle: false });
});

test('requests: they come milliseconds apart, at a deadline, and after the longest timer', async (t) => {
  const YEAR = 365 * 86_400_000;
  const mark = (name: string, isTrue: (context: any) => boolean) => ({
    actions: x.assign(({ context }: any) => ({
      [name]: context[name] || isTrue(context),
      at: performance.now(),
    })),
  });
  const heart = {
    initial: 'on',
    states: { on: { after: { 500: { target: 'on', reenter: true } } } },
  };
  const configOf = (ms: number, others = {}) => ({
    actors: {
      ...others,
      a: actorOf({
        context: { at: -99 },
        initial: 'early',
        states: {
          early: {
            after: { [ms]: 'late' },
            on: {
              quick: mark('quick', ({ at }) => performance.now() - at < 3),
              race: mark('race', () => ms - performance.now() < 10),
            },
          },
          late: { on: { quick: mark('late', () => true) } },
        },
      }),
    },
    requests: { a: ['quick', 'race'] },
    sometimes: Object.fromEntries(
      ['quick', 'race', 'late'].map((it) => [it, ({ a }: any) => a.context[it] === true]),
    ),
  });
  t.match(search(configOf(YEAR), { seeds: 60 }), { failures: [], unmet: [] });
  const { unmet } = search(configOf(600_000, { heart: actorOf(heart) }), { first: 100 });
  t.notMatch(unmet.join(), /'late'/, 'heartbeats do not use up every hundredth seed');
});

test('requests: one creates a member again after its expiry', async (t) => {
  const states = { open: { on: { pay: 'paid' } }, paid: { type: 'final' } };
  const config = {
    families: { a: actorOf({ initial: 'open', states }, { expireAfterMs: 86_400_000 }) },
    requests: { a: { keys: ['A'], events: ['pay'] } },
    invariant: (_: any, { families, memory }: any) => {
      memory.isGone ||= memory.wasSeen && families.a.size === 0;
      memory.wasSeen ||= families.a.size > 0;
      return !(memory.isGone && families.a.size > 0) || 'back';
    },
  };
  t.same(search(config, { seeds: 20 }).failures, ['invariant: back']);
});

test('requests: a deadline by Date.now() passes without any timer', async (t) => {
  const on = {
    issue: { actions: x.assign({ at: () => Date.now() }) },
    use: { actions: x.assign({ age: ({ context }: any) => Date.now() - context.at }) },
  };
  const config = {
    actors: { a: actorOf({ context: { at: Infinity, age: 0 }, on }) },
    requests: { a: ['issue', 'use'] },
    invariant: ({ a }: any) => a.context.age < 30 * 86_400_000 || 'expired',
  };
  t.same(search(config, { seeds: 30 }).failures, ['invariant: expired']);
});

test("requests: they stop with the faults, so none can make 'eventually' true", async (t) => {
  const states = { idle: { on: { open: 'open' } }, open: { on: { close: 'idle' } } };
  const configOf = (after = {}) => ({
    actors: {
      a: actorOf({ initial: 'idle', states: { ...states, open: { ...states.open, after } } }),
    },
    requests: { a: ['open', 'close'] },
    eventually: ({ a }: any) => a.matches('idle'),
  });
  t.match(search(configOf(), { seeds: 20 }).failures, [/^eventually: .* no message, timer/]);
  t.same(search(configOf({ 60000: 'idle' }), { seeds: 20 }).failures, []);
});

test('requests: an event that its machine never handles gets a warning', async (t) => {
  const actors = { a: actorOf({ on: { pay: {}, 'cart.*': {} } }), b: actorOf({}) };
  const requests = { a: ['pay', 'pya', 'cart.add'], b: ['pay'] };
  t.same(search({ actors, requests }).warnings, [
    "requests.a has the event 'pya', which its machine never handles; did you mean 'pay'?",
    "requests.b has the event 'pay', which its machine never handles; remove it",
  ]);
});

test('requests: without the field, the summary has a draft that works', async (t) => {
  const actors = { 'the-stock': actorOf({ on: { restock: {}, "o'clock": {} } }), b: actorOf({}) };
  const families = { order: actorOf({ on: { pay: {}, 'cart.*': {} } }) };
  const { requestsDraft, isIdle } = search({ actors, families });
  t.ok(isIdle);
  t.same(requestsDraft?.split('\n'), [
    'requests: {',
    `  'the-stock': ['restock', "o'clock"],`,
    "  order: { keys: ['A', 'B'], events: ['pay', 'cart.*'] },",
    '},',
  ]);
  const pasted = new Function(`return { ${requestsDraft} }`)();
  t.match(search({ actors, families, ...pasted }, { seeds: 20 }), { unsent: [], warnings: [] });
  t.equal(search({ actors, requests: {} }).requestsDraft, undefined);
});

test('choose: the seeds take each option, and the story names the one that failed', async (t) => {
  const invoke = { id: 'charge', src: x.fromPromise(async () => {}), onDone: 'ok', onError: 'bad' };
  const a = actorOf({ initial: 'busy', states: { busy: { invoke }, ok: {}, bad: {} } });
  const configOf = (options: unknown) => ({
    actors: { a },
    faults: NONE,
    stubs: {
      charge: ({ choose, memory }: any) => {
        memory.outcome = choose(options);
        if (memory.outcome === 'timed out') throw new Error('timeout');
      },
    },
  });
  const options = ['ok', 0, null, 'declined', 'timed out'];
  const sometimes = Object.fromEntries(
    options.map((it) => [it, (_: any, { memory }: any) => memory.outcome === it]),
  );
  t.match(search({ ...configOf(options), sometimes }, { seeds: 40 }), { failures: [], unmet: [] });
  const [found] = explained({ ...configOf(options), invariant: ({ a }: any) => !a.matches('bad') });
  t.match(found?.text, /a runs charge, chooses "timed out"/);
  for (const wrong of [[], 'ok']) {
    t.match(search(configOf(wrong)).failures, [/'charge' calls choose\(\) without options/]);
  }
});
