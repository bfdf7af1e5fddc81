// biome-ignore-all lint/suspicious/noExplicitAny: the machines are assembled at run time.
/** Messages to members that do not exist, and to actors that have finished, in both phases. */
import { test } from 'tap';
import { defineSystem, member, peer, sender } from '../../../src/services/system/index.js';
import { explore } from '../../../src/tools/system-sim/exhaustive/explore.js';
import { chain, explored, send, storyFound } from './exhaustive/explored.js';
import { actorOf, count, NONE, search, x } from './runs.js';

/** The order gives up after 10 ms, and may have expired when the bank replies after 50 ms. */
function shop(client: unknown, { lossy = false, family = { expireAfterMs: 5 } as object } = {}) {
  const charging = {
    entry: send('bank', 'charge'),
    on: { charged: 'done' },
    after: { 10: 'done' },
  };
  const reply = x.sendTo(client, { type: 'charged' }, { delay: 50 });
  const charge = { guard: ({ context }: any) => context.n < 2, actions: [count('n'), reply] };
  const persist = { persist: true };
  return {
    lossy,
    actors: {
      buyer: actorOf({ entry: x.sendTo(member('order', 'A'), { type: 'open' }) }, persist),
      bank: actorOf({ context: { n: 0 }, on: { charge } }, persist),
    },
    families: {
      order: actorOf(chain({ charging, done: { type: 'final' } }), { ...persist, ...family }),
    },
    invariant: ({ bank }: any) => bank.context.n < 2 || 'charged twice',
    eventually: ({ bank }: any) => bank.context.n === 1,
  };
}

test('search: only a message to member() creates an expired member afresh', async (t) => {
  for (const lossy of [false, true]) {
    for (const client of [sender, peer('order#A')]) {
      t.same(search(shop(client, { lossy }), { seeds: 5 }).failures, []);
      t.has(explored(shop(client, { lossy })), { verdict: 'complete', eventually: 'all' });
    }
    const creating = shop(member('order', 'A'), { lossy });
    t.same(search(creating, { seeds: 5 }).failures, ['invariant: charged twice']);
    t.has(explored(creating), { verdict: 'failed', failure: 'invariant: charged twice' });
  }
});

test('exhaustive: a refused message is in the story, and blocks no later one', async (t) => {
  // The two events are equal, so only their targets tell the messages apart.
  const sends = [peer('f#1'), member('f', '1')].map((it) => x.sendTo(it, { type: 'go' }));
  const config = (lossy: boolean) => ({
    lossy,
    actors: { a: actorOf({ entry: sends }, { persist: true }) },
    families: {
      f: actorOf({ context: { n: 0 }, on: { go: { actions: count('n') } } }, { persist: true }),
    },
    invariant: (_: unknown, { families }: any) => families.f.get('1')?.context.n !== 1,
  });
  t.match(
    storyFound(config(false)),
    /keeps go from a to f#1 as a dead letter, because that member/,
  );
  t.match(storyFound(config(true)), /has dropped 'go' from 'a': 'f#1' does not exist/);
});

test('search: a pass lists the messages that finished actors and members ignore', async (t) => {
  const ignored = (config: any) => {
    return explore(defineSystem({ ...config, faults: NONE }), { budget: 0.02 }).ignored;
  };
  const warning = 'some messages were ignored, because their receiver had finished: ';
  for (const lossy of [false, true]) {
    const config = shop(sender, { lossy, family: {} });
    t.same(search(config).warnings, [`${warning}'charged' to 'order'`]);
    t.ok(ignored(config).includes("'charged' to 'order'"));
  }
  const once = actorOf(chain({ open: { on: { go: 'done' } }, done: { type: 'final' } }));
  const config = (...types: string[]) => ({
    actors: { a: actorOf({ entry: types.map((it) => send('b', it)) }), b: once },
    requests: { b: [{ type: 'other' }] },
  });
  t.same(search(config('go', 'late')).warnings.at(-1), `${warning}'late' to 'b'`);
  t.same(ignored(config('go', 'late')), ["'late' to 'b'"]);
  t.same(ignored(config('go')), [], 'a request is a call, which rejects');
  t.notMatch(search(config('go'), { seeds: 20 }).warnings.join(), warning);
});
