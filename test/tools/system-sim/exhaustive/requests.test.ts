// biome-ignore-all lint/suspicious/noExplicitAny: the machines are assembled at run time.
/** The fields with which a module steers the exhaustive search: `requests`, `choose`, `within`. */
import { test } from 'tap';
import { sender, senderOf } from '../../../../src/services/system/index.js';
import { x } from '../runs.js';
import { actor, counter, explored, increment, replayed, send, storyFound } from './explored.js';

const FAILED = { verdict: 'failed', failure: /^invariant/ };
const COMPLETE = { verdict: 'complete' };
const below =
  (limit: number) =>
  ({ a }: any) =>
    a.context.n < limit;

test('requests: each one counts in the bound, and is never duplicated', (t) => {
  const config = { actors: { a: counter() }, requests: { a: ['add'] } };
  const faults = { duplicate: true, reorder: true };
  const bounded = { verdict: 'bounded', bound: 3, states: 4, counted: ['request', 'timeout'] };
  t.match(explored({ ...config, faults }, { boundMax: 3 }), bounded);
  t.match(explored({ ...config, invariant: below(4) }), FAILED);
  t.end();
});

test('requests: a limit holds across restarts, and the replay enforces it', (t) => {
  const requests = { a: [{ send: 'add', times: 2 }] };
  const config = { actors: { a: counter({ persist: true }) }, requests, faults: { crash: true } };
  t.match(explored({ ...config, invariant: below(3) }), { ...COMPLETE, states: 3 });
  t.match(explored({ ...config, invariant: below(2) }), FAILED);
  t.match(replayed(config, 'q0.0,q0.0,q0.0'), /^path: at move 3, 'requests' do not allow/);
  t.match(replayed(config, 'c0,q0.0'), /^path: at move 2, a is down/);
  t.end();
});

test('requests: each listed one has one sender, which can get a reply', (t) => {
  const note = x.assign({
    callers: ({ context, event }: any) => [...new Set([...context.callers, senderOf(event)])],
  });
  const ping = { actions: [note, x.sendTo(sender, { type: 'pong' })] };
  const actors = { a: actor({ context: { callers: [] }, on: { ping } }) };
  const invariant = ({ a }: any) => a.context.callers.length < 2;
  const exploredWith = (...a: object[]) => explored({ actors, invariant, requests: { a } });
  const [ask, send] = ['ask', 'send'].map((as) => ({ send: 'ping', as })) as [object, object];
  t.match(exploredWith({ ...ask, times: 1 }), COMPLETE);
  t.match(exploredWith(send, send), COMPLETE, 'all sends have one sender');
  t.match(exploredWith(ask), { verdict: 'finished', limits: [/stores the sender of an ask/] });
  t.match(exploredWith({ send: 'ping', times: 2 }), { verdict: 'failed' }, 'it tries both calls');
  const twice = { actors, invariant, requests: { a: [ask, ask] } };
  t.match(storyFound(twice), /gets ping from application#1.*replies pong.*application#2/);
  t.end();
});

test('requests: one with create: false reaches only a member that exists', (t) => {
  const on = {
    add: { actions: x.assign({ items: 1 }) },
    pay: { actions: x.assign({ paid: true }) },
  };
  const invariant = (_: any, { families }: any) =>
    [...families.f.values()].every(({ context }: any) => !context.paid || context.items === 1);
  const exploredWith = (create: boolean) => {
    const requests = { f: { keys: ['A'], events: ['add', { send: 'pay', create }] } };
    return explored({ families: { f: actor({ context: {}, on }) }, requests, invariant });
  };
  t.match([exploredWith(false), exploredWith(true)], [COMPLETE, { verdict: 'failed' }]);
  t.end();
});

test('requests: a step that throws fails the search', (t) => {
  const add = { actions: ({ event }: any) => event.name.trim() };
  const config = { families: { f: actor({ on: { add } }) } };
  const requests = { f: { keys: ['A'], events: ['add'] } };
  t.match(explored({ ...config, requests }), { verdict: 'failed', failure: /^exception: f#A/ });
  t.end();
});

test('requests: eventually must hold without another request', (t) => {
  const b = actor({ initial: 'no', states: { no: { on: { go: 'yes' } }, yes: {} } });
  const actors = { a: actor({ on: { push: { actions: send('b', 'go') } } }), b };
  const eventually = ({ b }: any) => b.matches('yes');
  for (const loss of [false, true]) {
    const faults = { loss, duplicate: true, reorder: true };
    const verdict = explored({ actors, requests: { a: ['push'] }, eventually, faults });
    t.match(verdict, { failure: /^eventually/ });
  }
  t.end();
});

function choosing(stub: (tools: any) => unknown, forbidden: unknown) {
  const onDone = { actions: x.assign({ result: ({ event }: any) => event.output }) };
  return {
    actors: { a: actor({ invoke: { id: 'io', src: x.fromPromise(async () => 0), onDone } }) },
    stubs: { io: stub },
    invariant: ({ a }: any) => a.context.result !== forbidden,
  };
}

test('choose: the search tries each combination of options, and is still complete', (t) => {
  const options = Array.from({ length: 12 }, (_, at) => at);
  const pair = ({ choose }: any) => choose(['none', 'one']) === 'one' && choose(options);
  t.match(explored(choosing(pair, 12)), { ...COMPLETE, states: 1 + 2 * 13 });
  for (const option of [1, 11]) t.match(explored(choosing(pair, option)), FAILED);
  const mixed = ({ choose, random }: any) =>
    random() > 0.9 && choose(options) + Math.round(random());
  t.match(explored(choosing(mixed, 12)), FAILED);
  t.match(explored(choosing(mixed, 13)), { verdict: 'finished' });
  t.end();
});

test('choose: a stub with endless choices is skipped', (t) => {
  for (const options of [[true, false], [false, true], [true]]) {
    const stub = ({ choose }: any): void => {
      while (choose(options));
    };
    t.match(explored(choosing(stub, 0)), {
      verdict: 'skipped',
      reason: /'io' has too many choices/,
    });
  }
  t.end();
});

test('within: the invariant runs outside of the limit, but no move is made from there', (t) => {
  const config = { actors: { a: counter() }, requests: { a: ['add'] }, within: below(3) };
  const finished = { verdict: 'finished', limits: [/'within'/] };
  t.match(explored({ ...config, invariant: below(4) }), { ...finished, states: 4 });
  t.match(explored({ ...config, invariant: below(3) }), FAILED);
  t.match(explored({ actors: { a: counter() }, within: () => true }), finished, 'never complete');
  t.end();
});

test('within: the run for eventually ignores the limit, and a mistake is not a limit', (t) => {
  const again = { guard: ({ context }: any) => context.n < 9, target: 'on', reenter: true };
  const states = { on: { after: { 10: { ...again, actions: increment } } } };
  const config = { actors: { a: actor({ context: { n: 0 }, initial: 'on', states }) } };
  const eventually = ({ a }: any) => a.context.n === 9;
  const verdict = explored({ ...config, eventually, within: below(2) });
  t.match(verdict, { verdict: 'finished', states: 3, eventually: 'all' });
  const mistakes = [({ b }: any) => b.context, async () => true, below(0)];
  for (const within of mistakes) {
    t.match(explored({ ...config, within }), { verdict: 'skipped', reason: /^'within'/ });
  }
  t.end();
});
