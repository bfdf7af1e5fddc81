// biome-ignore-all lint/suspicious/noExplicitAny: the machines are assembled at run time.
import { test } from 'tap';
import { MemberTimers } from '../../../src/services/system/families/member-timers.js';
import type { ActorQueries } from '../../../src/services/system/host.js';
import { defineSystem, keyOf, member, peer, senderOf } from '../../../src/services/system/index.js';
import { memberAddress, threadNames } from '../../../src/services/system/messaging/addresses.js';
import { encodeMessage, withRoute } from '../../../src/services/system/messaging/messages.js';
import { receiverOf } from '../../../src/services/system/messaging/receivers.js';
import { decodeRecord } from '../../../src/services/system/storage/records.js';
import { liveRows } from '../../../src/services/system/storage/rows.js';
import { add, call, familyOf, machine, remove, x } from './test-family.js';
import { message, TestHost } from './test-host.js';

const KEYS = [
  '',
  'a',
  'A',
  '../x',
  'a@b',
  'a#1',
  '17',
  '__proto__',
  '%40',
  '@',
  'a\nb',
  '\ufeffa',
  '\ud800',
  '\udc00',
  '😀',
  '#'.repeat(512),
];

function read(host: TestHost, key: string): any {
  let state: any = 'no answer';
  host.queries.read(memberAddress('me', key), (it) => (state = it));
  host.settle();
  return state instanceof Uint8Array ? decodeRecord(state, machine).snapshot : state;
}

function list(host: TestHost): string[] {
  const lines: string[] = [];
  host.queries.list((members) => lines.push(...members.map((it) => `${it.key} ${it.status}`)));
  host.settle();
  return lines;
}

/** Advances the clock from timer to timer. */
function runTimers(host: TestHost): void {
  while (host.settle().timers.size > 0) {
    host.now = Math.min(...host.timers.values());
    host.turn();
  }
}

test('family: each key has one member, with its own data, also after a restart', async (t) => {
  for (const persist of [false, true]) {
    const first = familyOf([], { persist });
    for (const text of ['1', '2']) first.receive(...KEYS.map((key) => add(key, text)));
    const host = persist ? familyOf(first.records) : first;
    t.same(
      KEYS.map((key) => read(host, key).context),
      KEYS.map((key) => ({ key, list: ['1', '2'] })),
    );
    t.same([read(host, 'absent'), list(host).length], [undefined, KEYS.length]);
  }
});

test('family: an address gives its key back, and has one spelling', async (t) => {
  const names = threadNames({ actors: { a: {} }, families: { order: {} } }, '@one');
  for (const key of KEYS) {
    for (const family of ['order', 'order@two']) {
      const address = receiverOf(member(family, key) as any, names, 'a');
      t.same([keyOf(address), keyOf(peer(address))], [key, key]);
    }
  }
  t.equal(receiverOf(peer('order#50%') as any, names, 'a'), memberAddress('order', '50%'));
  t.throws(() => receiverOf(peer('order') as any, names, 'a'), /use member\('order', key\)/);
  t.throws(() => receiverOf(member('odrer', '') as any, names, 'a'), /the families are order/);
  t.throws(() => member('order', 'x'.repeat(513)), /the limit is 512/);
  t.throws(() => member('order', 7 as never), /use String\(id\)/);
  t.throws(() => member(7 as never, 'a'), /a family must be a string/);
  for (const other of ['a', 'application#1', 'application@one#1']) t.throws(() => keyOf(other));
});

test('family: the partition of a key is part of the stored format', async (t) => {
  const { partitionOf } = threadNames({ actors: {} }, '');
  t.equal(KEYS.map((key) => partitionOf('f', key).at(-1)).join(''), '2142213141143122');
  t.equal(partitionOf('f', 'a').slice(0, -1), 'f partition ');
});

test('family: a turn writes one record for each changed member, and answers after the sync', async (t) => {
  const host = familyOf().receive(add('a', '1'), add('b', '1'), add('a', '2'));
  t.same([host.records.length, host.sent], [2, []]);
  t.equal(host.sync().sent.length, 3);
});

test('family: after a restart, timers and invokes do not wait for a message', async (t) => {
  const keys = Array.from({ length: 1100 }, (_, at) => `${at}`);
  const { records } = familyOf().receive(...keys.map((key) => call(key, { type: 'wait' })));
  const host = familyOf(records).settle();
  t.same([host.promises.size, host.records.length], [keys.length, records.length]);
  runTimers(host);
  t.same([list(host), host.promises.size], [keys.map((key) => `${key} done`), 0]);
});

test('family: a message and a read come after the overdue timers of their member', async (t) => {
  const more = { keepDeadlines: true };
  const { records } = familyOf([], more).receive(call('a', { type: 'wait' }));
  const host = familyOf(records, more, { startMs: 200 }).receive(add('a', 'late')).sync();
  t.same([host.sent, host.invokes], [[{ type: 'finished' }], []]);
  t.equal(read(familyOf(records, more, { startMs: 200 }), 'a').status, 'done');
});

test('family: an exception affects only its member, which stops alone', async (t) => {
  const host = familyOf().receive(
    add('a', '1'),
    add('a'),
    add('b', '1'),
    call('c', { type: 'break' }),
  );
  runTimers(host);
  t.same(list(host), ['a active', 'b active', 'c failed']);
  t.same([read(host, 'a').context.list, read(host, 'c').code], [['1'], 'ACTOR_FAILED']);
  t.equal(host.exceptions.length, 1 + 5);
  t.match(host.receive(add('c', '1')).sync().sent.at(-1), { error: { code: 'ACTOR_FAILED' } });
  t.same(list(familyOf(host.records)), ['a active', 'b active', 'c active']);
  t.same(read(host.receive(remove('c'), add('c', '2')), 'c').context.list, ['2']);
});

test('family: another spelling of an address creates no second member', async (t) => {
  const event = { type: 'add', text: '' };
  const payload = withRoute(encodeMessage('event', event), { from: 'other', to: 'me#%61' });
  const host = familyOf().receive(add('a', ''), add('b', ''), message(event, { payload }));
  t.match(host.exceptions, [{ message: /'me#%61' is not the address of a member/ }]);
  t.same(host.queries.count?.(), { total: 2, failed: 0, states: { '': 2, open: 2 } });
});

test('family: a member whose first step throws does not exist', async (t) => {
  const host = familyOf([], { input: undefined }).receive(add('a', '1')).sync();
  t.match(host.sent, [{ error: { code: 'STEP_FAILED', cause: { name: 'TypeError' } } }]);
  t.same([list(host), host.records], [[], []]);
});

test('family: removal stops the timers and invokes, and is answered when stored', async (t) => {
  const host = familyOf()
    .receive(call('a', { type: 'wait' }), add('b', 'old'))
    .settle();
  host.receive(remove('a'), remove('b'), add('b', 'new'), remove('absent'));
  t.equal(host.sent.length, 2);
  host.invokes[0]?.settle({ error: 'too late' });
  t.same([host.settle().sent.length, host.timers.size, host.promises.size], [6, 0, 0]);
  t.ok(host.published.includes(undefined), 'a pending read learns of the removal');
  const restarted = familyOf(host.records);
  t.same([list(restarted), read(restarted, 'b').context.list], [['b active'], ['new']]);
});

test('family: a call can refuse to create a member, or to be ignored', async (t) => {
  const host = familyOf();
  const answer = (type: string, isStrict: boolean, mayCreate: boolean) => {
    const { sent } = host.receive(
      call('a', { type, text: '' }, 'awaited', { isStrict, mayCreate }),
    );
    const { type: kind, error } = (host.sync() && sent.at(-1)) as any;
    return error?.code ?? kind;
  };
  t.same([answer('add', true, false), list(host), host.records], ['NOT_FOUND', [], []]);
  t.same([answer('add', true, true), answer('add', true, false)], ['handled', 'handled']);
  t.same(
    [answer('other', true, false), answer('other', false, false)],
    ['EVENT_IGNORED', 'handled'],
  );
  t.same([answer('finish', true, false), answer('other', true, false)], ['handled', 'finished']);
});

test('family: a strict call is ignored if no transition has a target or an action', async (t) => {
  const on = {
    empty: {},
    refused: { guard: () => false, target: '.a' },
    again: '.a',
    act: { actions: () => {} },
  };
  for (const a of [{}, { always: { guard: () => false, target: 'a' } }]) {
    const host = familyOf([], { machine: x.createMachine({ on, initial: 'a', states: { a } }) });
    const options = { isStrict: true, mayCreate: true };
    host.receive(...Object.keys(on).map((type) => call('a', { type }, 'awaited', options)));
    t.same(
      host.sync().sent.map((it: any) => it.type),
      ['refused', 'refused', 'handled', 'handled'],
    );
  }
});

/** A partition on a thread, whose clock the test moves and whose system the test congests. */
function onThread(records: Uint8Array[], more = {}, startMs = 0) {
  const state = { isCongested: false, isClosing: false, now: () => 0, add() {} };
  const host = familyOf(records, more, {
    startMs,
    now: () => state.now(),
    loads: state,
    isClosing: () => state.isClosing,
  });
  state.now = () => host.now;
  const runUntil = (micros: number) => {
    for (host.settle(); Math.min(...host.timers.values()) <= micros; host.turn().settle()) {
      host.now = Math.min(...host.timers.values());
    }
    host.now = micros;
  };
  return Object.assign(state, { host, runUntil });
}
const waiting = (count: number) =>
  Array.from({ length: count }, (_, at) => call(`${at}`, { type: 'wait' }));

test('family: congestion slows the timers, but a message or a read first fires its own', async (t) => {
  const thread = onThread([]);
  const { host, runUntil } = thread;
  host.receive(...waiting(500));
  const finished = () => list(host).filter((it) => it.endsWith('done')).length;
  thread.isCongested = true;
  runUntil(1_000_000);
  t.equal(finished(), 32);
  runUntil(2_000_000);
  t.equal(finished(), 64);
  t.same(host.receive(add('499', 'late')).sync().sent.at(-1), { type: 'finished' });
  t.same([read(host, '498').status, finished()], ['done', 66]);
  thread.isClosing = true;
  t.same(host.receive(add('497', 'late')).sync().sent.at(-1), { type: 'finished' });
  Object.assign(thread, { isCongested: false, isClosing: false });
  runUntil(2_050_000);
  t.equal(finished(), 500);
});

test('family: congestion slows the start of stored members, and a list waits without turns', async (t) => {
  const more = { keepDeadlines: true };
  const { records } = familyOf([], more).receive(...waiting(500));
  const thread = onThread(records, more, 200);
  const { host, runUntil } = thread;
  const lists: unknown[][] = [];
  thread.isCongested = true;
  host.queries.list((members) => lists.push(members.filter((it) => it.status === 'done')));
  runUntil(1_500_000);
  t.same([host.records.length - records.length, lists, host.inbox], [64, [], []]);
  t.same(host.receive(add('499', 'late')).sync().sent, [{ type: 'finished' }]);
  thread.isCongested = false;
  runUntil(1_550_000);
  t.equal(lists[0]?.length, 500);
});

test('family: during congestion, a periodic timer does not keep stored members from starting', async (t) => {
  const states = { open: { after: { 10: { target: 'open', reenter: true } } } };
  const more = { machine: x.createMachine({ initial: 'open', states }) };
  const thread = onThread(familyOf([], more).receive(...waiting(100)).records, more);
  const lists: unknown[][] = [];
  thread.isCongested = true;
  thread.host.queries.list((members) => lists.push([...members]));
  thread.runUntil(5_000_000);
  t.equal(lists[0]?.length, 100);
});

test('family: a strict call is not ignored if a wrapper of the machine handles it', async (t) => {
  const wrapper = Object.create(machine);
  wrapper.transition = (snapshot: any, event: any, scope: any) =>
    event.type === 'undo'
      ? { ...snapshot, context: { list: [] } }
      : machine.transition(snapshot, event, scope);
  const host = familyOf([], { machine: wrapper });
  const options = { isStrict: true, mayCreate: true };
  host.receive(...['undo', 'other'].map((type) => call('a', { type }, 'awaited', options)));
  t.match(host.sync().sent, [{ type: 'handled' }, { error: { code: 'EVENT_IGNORED' } }]);
});

test('family: a strict call is ignored if its transition has no target and no action', async (t) => {
  const states = { open: { on: { nothing: {} }, always: { guard: () => false } } };
  const host = familyOf([], { machine: x.createMachine({ initial: 'open', states }) });
  host.receive(call('a', { type: 'nothing' }, 'awaited', { isStrict: true, mayCreate: true }));
  t.match(host.sync().sent, [{ error: { code: 'EVENT_IGNORED' } }]);
});

test('family: timers stop while many of their messages wait for the disk', async (t) => {
  const giveBack = Array(100).fill(x.sendTo(peer('other'), { type: 'giveBack' }));
  const states = { open: { after: { 100: 'expired' } }, expired: { entry: giveBack } };
  const { host, runUntil } = onThread([], {
    machine: x.createMachine({ initial: 'open', states }),
  });
  host.receive(...waiting(200)).settle().sent.length = 0;
  host.now = 100_000;
  t.same([host.turn().timers.size, host.sync().sent.length], [0, 2100]);
  runUntil(200_000);
  t.equal(host.sent.length, 200 * 100);
});

test('family: on a thread, a turn is limited by time, and a timer counts from its step', async (t) => {
  for (const isFamily of [false, true]) {
    let clock = 0;
    const states = {
      open: { on: { add: { actions: () => (clock += 7000) }, wait: 'waiting' } },
      waiting: { after: { 100: 'open' } },
    };
    const slow = { machine: x.createMachine({ initial: 'open', states }), persist: true };
    const host = new TestHost(slow, [], { isFamily, now: () => clock }).settle();
    host.receive(add('a'), add('a'), call('a', { type: 'wait' }));
    t.same([host.actor.unhandledCount, [...host.timers.values()]], [0, [114_000]]);
    host.now = clock = 114_000;
    host.turn().receive(...Array(10).fill(add('a')));
    t.same([host.actor.unhandledCount, host.sync().sent.length], [7, 6]);
  }
});

test('family: a member that is removed during its backoff does not restart', async (t) => {
  const host = familyOf()
    .receive(call('a', { type: 'break' }))
    .settle();
  host.now = 1000;
  t.same([host.turn().exceptions.length, host.timers.size], [1, 1]);
  t.equal(host.receive(remove('a')).settle().timers.size, 0);
  t.same([list(host), list(familyOf(host.records))], [[], []]);
});

test('family: the log stays near the size of the live data, and keeps all of it', async (t) => {
  const host = familyOf();
  const kept = () => host.records.slice(Math.max(0, host.forgotten - 1));
  const keptBytes = () => kept().reduce((sum, record) => sum + record.length, 0);
  const keys = Array.from({ length: 40 }, (_, at) => `${at}`);
  host.receive(...keys.map((key) => add(key, 'x'.repeat(20_000))));
  let largestBytes = 0;
  for (let round = 1; round <= 300; round++) {
    // A compaction takes several turns, between which members change and are removed.
    host.receive(add('1', `${round}`), ...(round % 10 ? [] : [remove(`${round / 10 + 1}`)])).sync();
    largestBytes = Math.max(largestBytes, keptBytes());
    if (round % 20 === 0) t.same(list(familyOf(kept())).sort(), list(host).sort());
  }
  t.ok(largestBytes < 4 * 40 * 20_500 + 2 ** 20, `the log has reached ${largestBytes} bytes`);
  t.equal(read(familyOf(kept()), '1').context.list.length, 301);
  t.ok(host.forgotten > 300, 'it has compacted several times');
  host.receive(...keys.map((key) => add(key, 'x'.repeat(40_000)))).settle();
  host.receive(...keys.map(remove)).settle();
  t.same([kept().length, list(familyOf(kept()))], [1, []]);
});

test('family: a member sees the address of the member that has sent a message', async (t) => {
  const note = x.emit(({ event }: any) => ({ type: senderOf(event) }));
  const host = familyOf([], { machine: x.createMachine({ on: { go: { actions: note } } }) });
  const payload = withRoute(encodeMessage('event', { type: 'go' }), { from: 'me#b', to: 'me#a' });
  for (const from of ['me partition 1', 'me partition 1@two']) {
    host.receive(message({ type: '' }, { from, payload }));
  }
  t.same(host.sync().emitted, [{ type: 'me#b' }, { type: 'me#b@two' }]);
});

test('family: timers fire by deadline and then in the order in which they were set', async (t) => {
  const timers = new MemberTimers<string>();
  for (let at = 0; at < 100; at++) timers.set(`m${at % 7}`, `${at}`, 100 - (at - (at % 2)));
  for (let at = 0; at < 94; at++) timers.cancel(`m${at % 7}`, `${at}`);
  const due = Array.from({ length: 5 }, () => timers.takeDue(4)?.name);
  t.same([due, timers.next()], [['98', '99', '96', '97', undefined], 6]);
});

test('family: finished members expire and free their places, but failed ones stay', async (t) => {
  for (const persist of [false, true]) {
    let members = 0;
    const counter = { addMember: () => ++members > 0, removeMember: () => members-- };
    const host = familyOf([], { persist, expireAfterMs: 1000 }, counter);
    const broken = {
      initial: 'a',
      states: {
        a: { after: { 1: { target: 'b', actions: () => JSON.parse('{') } } },
        b: { type: 'final' },
      },
    };
    const failing = familyOf([], { machine: x.createMachine(broken), persist, expireAfterMs: 0 });
    runTimers(failing.receive(add('f', 'x')));
    t.same(list(failing), ['f failed']);

    host.receive(add('open', 'x'), call('a', { type: 'finish' })).settle();
    host.now = 999_999;
    t.same(host.receive(add('a', 'late')).settle().sent.at(-1), { type: 'finished' });
    t.same(list(host), ['open active', 'a done']);
    runTimers(host);
    t.same([host.now, list(host), members], [1_000_000, ['open active'], 1]);
    t.same(list(familyOf(host.records, { persist })), persist ? ['open active'] : []);
    t.same(read(host.receive(add('a', 'new')), 'a').context.list, ['new']);
  }
});

test('family: the time of an expiry survives restarts, and begins with the option', async (t) => {
  const more = { expireAfterMs: 1000 };
  const finish = call('a', { type: 'finish' });
  const startAt = (records: Uint8Array[], startMs: number, fields: object = more) =>
    familyOf(records, fields, { startMs }).settle();
  const plain = familyOf().receive(finish).records;
  t.notMatch(Buffer.concat(plain).toString(), /finishedMs/);
  const adopted = startAt(plain, 5000).records;
  const finished = startAt([], 5000).receive(finish).records;
  for (const records of [adopted, finished]) {
    const withoutOption = startAt(records, 9000, {});
    t.same(list(withoutOption), ['a done']);
    t.same(liveRows('me', withoutOption.records), liveRows('me', records));
    for (const [startMs, waitMs] of [
      [5400, 600],
      [0, 1000],
    ] as const) {
      const host = startAt(records, startMs);
      t.same(list(host), ['a done']);
      runTimers(host);
      t.same([host.now / 1000, list(host)], [waitMs, []]);
    }
    const expired = startAt(records, 6000);
    t.same([list(expired), expired.published], [[], [undefined]]);
    const late = familyOf(records, more, { startMs: 6000 });
    late.actor.turn([add('a', 'new')]);
    t.same(read(late, 'a').context.list, ['new']);
  }
  t.throws(() => defineSystem({ families: { a: { machine, expireAfterMs: -1 } } }), /0 or more/);
});

test('family: a migration keeps the time of an expiry', async (t) => {
  const more = { expireAfterMs: 1000 };
  const { records } = familyOf([], more, { startMs: 5000 }).receive(call('a', { type: 'finish' }));
  const next = x.createMachine({ ...machine.config, version: '2' });
  const migrate = ({ value, context }: any) => ({ value, context });
  const edited = { ...more, machine: next, migrate };
  const migrated = familyOf(records, edited, { startMs: 5400 }).settle();
  t.ok(migrated.records.length > records.length, 'the migration is stored');
  for (const host of [familyOf(migrated.records, edited, { startMs: 5400 }), migrated]) {
    runTimers(host);
    t.same([host.now / 1000, list(host)], [600, []]);
  }
});

test("family: no timer of a removed member affects the key's next member", async (t) => {
  for (const type of ['wait', 'break', 'finish']) {
    const host = familyOf([], { expireAfterMs: 1000 }).receive(call('a', { type })).settle();
    host.now = 1000;
    t.equal(host.turn().settle().timers.size, 1, type);
    t.equal(host.receive(remove('a')).settle().timers.size, 0);
    runTimers(host.receive(add('a', 'new')));
    t.same([list(host), read(host, 'a').context.list], [['a active'], ['new']]);
  }
});

test('family: between a capture and its release, steps go on but nothing leaves', async (t) => {
  let actor!: ActorQueries;
  const host = familyOf([], {}, { serve: (it: ActorQueries) => (actor = it) });
  host.receive(add('a', '1'), add('b', '1')).settle();
  const records = actor.capture();
  host.receive(add('a', '2'), remove('b'), call('c', { type: 'wait' })).settle();
  t.same([host.sent.length, host.promises.size], [2, 0]);
  actor.release();
  t.same([host.settle().sent.length, host.promises.size], [5, 1]);
  const copies = Array.from({ [Symbol.iterator]: () => records }, (parts) => Buffer.concat(parts));
  const restored = familyOf(copies);
  t.same([list(restored), read(restored, 'a').context.list], [['a active', 'b active'], ['1']]);
});
