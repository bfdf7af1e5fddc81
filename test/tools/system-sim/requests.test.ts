// biome-ignore-all lint/suspicious/noExplicitAny: the machines are assembled at run time.
/** How the seeds send a system's `requests`, and how a stub's `choose` works in them. */
import { test } from 'tap';
import { defineSystem, peer, senderOf } from '../../../src/services/system/index.js';
import { simulate } from '../../../src/tools/sim-api/index.js';
import { searchScenario } from '../../../src/tools/system-sim/scenario.js';
import { actorOf, explained, NONE, search, x } from './runs.js';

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
