// biome-ignore-all lint/suspicious/noExplicitAny: the machines are assembled at run time.
import { test } from 'tap';
import { keyOf, member } from '../../../../src/services/system/index.js';
import { models } from '../../../../src/tools/checker/index.js';
import { x } from '../runs.js';
import { actor, explored, replayed, send, storyFound } from './explored.js';

const FAILED = { verdict: 'failed', failure: /^invariant/ };
const COMPLETE = { verdict: 'complete' };
const sendTo = (key: string, type = 'go') => x.sendTo(member('f', key), { type });
const starter = (...keys: string[]) => ({
  a: actor({ entry: keys.map((key) => sendTo(key)) }, { persist: true }),
});
const WAITER = { initial: 'new', states: { new: { on: { go: 'done' } }, done: { type: 'final' } } };
/** Forbids a text such as `A:done B:new`. */
const never =
  (text: string) =>
  (_: unknown, { families }: any): boolean => {
    const members = [...families.f].map(([key, { value }]) => `${key}:${value}`);
    return members.sort().join(' ') !== text;
  };

test('families: a message creates its member, and each message can be lost alone', (t) => {
  const config = { actors: starter('A', 'a b#é'), families: { f: actor(WAITER) } };
  t.match(explored(config), { ...COMPLETE, states: 4 });
  t.match(explored({ ...config, invariant: never('a b#é:done') }), FAILED, 'an unusual key');
  const eventually = (_: unknown, { families }: any) => families.f.size !== 1;
  t.match(explored({ ...config, eventually }), { ...COMPLETE, eventually: 'all' });
  t.match(explored({ ...config, eventually, faults: { loss: ['f'] } }), { failure: /^eventually/ });
  t.end();
});

test('families: the checks see the first step of a member only without persist', (t) => {
  const config = (persist: boolean) => ({
    actors: starter('A'),
    families: { f: actor(WAITER, { persist }) },
    invariant: never('A:new'),
  });
  t.match(explored(config(false)), FAILED);
  t.match(explored(config(true)), COMPLETE);
  t.end();
});

test('families: a crash strikes all members, and may come before a new one has its message', (t) => {
  const config = { actors: starter('A', 'B'), families: { f: actor(WAITER) } };
  const invariant = (_: unknown, { families, memory }: any): boolean => {
    memory.hadBoth ||= families.f.size === 2;
    return !memory.hadBoth || families.f.size !== memory.size;
  };
  const sized = (size: number) => ({ ...config, invariant, memory: () => ({ size }) });
  t.match(explored({ ...sized(0), faults: { crash: ['f'] } }), FAILED);
  t.match(explored({ ...sized(1), faults: { crash: ['f'] } }), COMPLETE);
  const greeter = { f: actor({ ...WAITER, entry: send('a', 'hello') }) };
  const isCutOff = (_: unknown, { families, isDown }: any) =>
    !(isDown('f#A') && families.f.get('A')?.value === 'new');
  const cut = { ...config, families: greeter, invariant: isCutOff, faults: { crash: ['f'] } };
  t.match(explored(cut), FAILED);
  t.end();
});

test('families: stored members restart in any order, and their timers are independent', (t) => {
  const states = { new: { on: { go: 'old' } }, old: { on: { 'conclave.restored': 'back' } } };
  const restored = actor({ initial: 'new', states: { ...states, back: {} } }, { persist: true });
  const timed = actor({ initial: 'new', states: { new: { after: { 50: 'late' } }, late: {} } });
  const config = { actors: starter('A', 'B'), faults: { crash: ['f'] } };
  for (const text of ['A:back B:old', 'A:old B:back']) {
    t.match(explored({ ...config, families: { f: restored }, invariant: never(text) }), FAILED);
  }
  for (const text of ['A:late B:new', 'A:new B:late']) {
    t.match(explored({ ...config, families: { f: timed }, invariant: never(text) }), FAILED);
  }
  t.end();
});

test('families: a check that depends on the order of creation never gets "complete"', (t) => {
  const forbids =
    (keys: string) =>
    (_: unknown, { families }: any): boolean =>
      [...families.f.keys()].join('') !== keys;
  const config = { actors: starter('A', 'B', 'C'), families: { f: actor(WAITER) } };
  const skipped = { verdict: 'skipped', reason: /depends on the order of a family's members/ };
  t.match(explored({ ...config, invariant: forbids('ABC') }), FAILED, 'the replay has this order');
  for (const keys of ['ACB', 'BAC', 'BCA', 'CAB', 'CBA']) {
    t.match(explored({ ...config, invariant: forbids(keys) }), skipped, keys);
  }
  t.match(explored({ ...config, invariant: forbids('D') }), COMPLETE, 'any order passes');
  const sampled = { verdict: 'finished', sampled: [/order/] };
  const notesFirst = (_: unknown, { families, memory }: any): void => {
    [memory.first] = families.f.keys();
  };
  t.match(explored({ ...config, invariant: notesFirst }), sampled, 'the memories differ');
  const large = { ...config, actors: starter(...'ABCDEF') };
  t.match(explored({ ...large, invariant: forbids('FEDCBA') }, { budget: 1 }), sampled);
  t.match(
    explored({ ...large, invariant: (_: unknown, { families }: any) => families.f.size < 7 }),
    COMPLETE,
  );
  t.end();
});

test('families: a full family drops the message to a new key', (t) => {
  const config = { actors: starter('A', 'B'), families: { f: actor(WAITER, { membersMax: 1 }) } };
  t.match(explored({ ...config, invariant: never('A:done B:done') }), COMPLETE);
  t.match(explored({ ...config, invariant: never('B:done') }), FAILED);
  t.end();
});

test('families: a finished member expires, and a late duplicate creates it afresh', (t) => {
  const states = { ...WAITER.states, done: { type: 'final', entry: send('till', 'paid') } };
  const count = x.assign({ count: ({ context }: any) => context.count + 1 });
  const till = actor({ context: { count: 0 }, on: { paid: { actions: count } } });
  for (const persist of [false, true]) {
    const shop = (fields: object) => ({
      actors: { ...starter('A'), till },
      families: { f: actor({ initial: 'new', states }, { persist, ...fields }) },
      invariant: ({ till }: any) => till.context.count <= 1,
      faults: { duplicate: ['a'], reorder: ['a'] },
    });
    const expiring = shop({ expireAfterMs: 60_000 });
    t.match(explored(shop({})), COMPLETE);
    t.match(explored(expiring), FAILED);
    t.match(storyFound(expiring), /f#A is removed.*go from a to f#A is duplicated/);
    t.notMatch(storyFound(expiring), /crashed/, 'a removal is not a lost step');
    const eventually = (_: unknown, { families }: any) => families.f.size === 0;
    const empties = { ...expiring, eventually, faults: { crash: ['f'] } };
    t.match(explored(empties), { ...COMPLETE, eventually: 'all' });
  }
  t.end();
});

test('families: the replay gives each member the random numbers and ids of the search', (t) => {
  const context = () => ({ isHigh: Math.random() > 0.9, id: crypto.randomUUID() });
  const note = x.assign({ isLow: () => Math.random() < 0.1 });
  const f = actor({ context, on: { go: { actions: note } } }, { persist: true });
  const ids = new Set<string>();
  const invariant = (_: unknown, { families }: any): boolean => {
    const [a, b] = ['A', 'B'].map((key) => families.f.get(key)?.context);
    if (b !== undefined) ids.add(b.id);
    return !(a?.isHigh && a.isLow && b?.isHigh && !b.isLow);
  };
  t.match(explored({ actors: starter('A', 'B'), families: { f }, invariant }), FAILED);
  t.equal(ids.size, 1);
  t.end();
});

test('families: each member is a client of linearizable', (t) => {
  const operate = x.enqueueActions(({ self, enqueue }: any) => {
    const isWriter = keyOf(self) === 'writer';
    enqueue.emit({
      type: 'call',
      key: 'k',
      ...(isWriter ? { op: 'put', value: '1' } : { op: 'get' }),
    });
    enqueue.emit({ type: 'return', ...(!isWriter && { value: null }) });
  });
  const config = { families: { f: actor({ entry: operate }) }, linearizable: models.kv };
  t.match(explored({ ...config, actors: starter('reader') }), COMPLETE);
  t.match(explored({ ...config, actors: starter('writer', 'reader') }), {
    failure: /^linearizable/,
  });
  t.end();
});

test('families: the verdict names a family whose keys grow without end', (t) => {
  const create = [
    x.sendTo(({ context }: any) => member('f', String(context.next)), { type: 'go' }),
    x.assign({ next: ({ context }: any) => context.next + 1 }),
  ];
  const states = { on: { after: { 10: { target: 'on', reenter: true, actions: create } } } };
  const a = actor({ context: { next: 0 }, initial: 'on', states });
  const config = { actors: { a }, families: { f: actor(WAITER) } };
  const verdict = explored(config);
  t.match(verdict, { verdict: 'bounded', growing: ['the keys of f', "'next' of a"] });
  t.ok((verdict.bound ?? 0) >= 5);
  const invariant = (_: unknown, { families }: any) => families.f.size < 4;
  t.match(explored({ ...config, invariant }), FAILED);
  const many = starter(...Array.from({ length: 501 }, (_, at) => `${at}`));
  t.match(explored({ ...config, actors: many }), { verdict: 'skipped', reason: /500 keys/ });
  t.end();
});

test('families: the replay refuses a move of a member that cannot make it', (t) => {
  const config = { actors: starter('A'), families: { f: actor(WAITER, { persist: true }) } };
  const crashing = { ...config, faults: { crash: true } };
  t.equal(replayed(crashing, 'k1=A,m2.0.0,r1,r2'), undefined);
  t.match(replayed(crashing, 'k1=A,m2.0.0,r2'), /^path: .*f#A is not waiting for its start/);
  t.match(replayed(crashing, 'k1=A,m2.0.0,r1,r2+50'), /^path.timing: .*f stalls/);
  t.match(replayed(config, 'k1=B,m2.0.0'), /^path: .*not in flight/);
  t.end();
});
