/** The model behind playing a system by hand: waits, ignored events, arrows, timers and members. */
import { test } from 'tap';
import { type AnyStateMachine, createMachine, raise, sendTo, setup } from 'xstate';
import { NO_MEMBERS } from '../../../src/runtime/trace/samples.js';
import { defineSystem } from '../../../src/services/system/define.js';
import { member, peer } from '../../../src/services/system/messaging/peers.js';
import { overviewOf } from '../../../src/tools/charts/overview.js';
import { recordRun } from '../../../src/tools/sim/story/recorded-run.js';
import { searchScenario } from '../../../src/tools/system-sim/scenario.js';
import type { InstanceState, KeyPage } from '../../../src/tools/viz/live/system-requests.js';
import { rowsAround } from '../../../src/tools/viz/model/event-rows.js';
import { LeafNames } from '../../../src/tools/viz/model/leaf-names.js';
import { type LiveConnection, LivePlayer } from '../../../src/tools/viz/model/live-player.js';
import { systemNowText } from '../../../src/tools/viz/model/now-text.js';
import type { Playback } from '../../../src/tools/viz/model/playback.js';
import {
  keyThatHandles,
  receiverOf,
  sendableTypes,
} from '../../../src/tools/viz/model/receivers.js';
import { readerOf, type SystemReader } from '../../../src/tools/viz/model/system-reader.js';
import { memberFieldsOf } from '../../../src/tools/viz/model/system-text.js';
import { remainingText } from '../../../src/tools/viz/model/timers.js';
import { ask, play, SECOND, send, stateOf, takenBy } from './played-system.js';

// Own process: `loadSystem` cannot be undone.

const alone = (machine: AnyStateMachine) => play(defineSystem({ actors: { a: { machine } } }));
const reader = (player: Playback) => readerOf(player, () => {}) as SystemReader;

const order = createMachine({
  initial: 'empty',
  on: { reset: '.empty' },
  states: {
    empty: { on: { add: 'checking' } },
    checking: { after: { 300: 'open' } },
    open: { after: { 900000: 'expired' }, on: { pay: 'paid' } },
    paid: { type: 'final' },
    expired: {},
  },
});

test('an ignored event names each guard that refused it, and no guard runs twice', async (t) => {
  const calls: string[] = [];
  const refusing = (name: string) => () => calls.push(name) < 0;
  const guards = Object.fromEntries(
    ['own', 'wild', 'outer', 'other'].map((it) => [it, refusing(it)]),
  );
  const player = alone(
    setup({ guards }).createMachine({
      initial: 'idle',
      on: { 'door.push': { guard: 'outer', target: '.busy' }, noop: {} },
      states: {
        idle: { on: { 'door.push': { guard: 'own' }, 'door.*': { guard: 'wild' } } },
        busy: { on: { 'door.push': { guard: 'other' }, stop: 'idle' } },
      },
    }),
  );
  const result = (event: string): string => {
    send(player, 'a', event);
    return systemNowText(player);
  };
  const refusal = 'a ignores door.push: the guards [outer], [own] and [wild] are false';
  t.equal(result('door.push'), refusal);
  t.same(takenBy(player, 'a'), { arrows: [], text: refusal });
  t.same(calls.splice(0), ['own', 'wild', 'outer']);
  t.equal(result('door.pull'), 'a ignores door.pull: the guard [wild] is false');
  t.equal(result('stop'), 'a ignores stop: no active state handles it');
  t.equal(result('noop'), 'a handles noop: stays in idle');
});

test('a finished member ignores an event without a guard', async (t) => {
  const player = play(defineSystem({ families: { f: { machine: order } } }));
  send(player, 'f', 'add', '', 'k');
  player.advance(SECOND);
  for (const event of ['pay', 'reset']) send(player, 'f', event, '', 'k');
  t.equal(systemNowText(player), 'f#k ignores reset: the machine is in a final state');
});

test('a member that has expired leaves the counts', async (t) => {
  const player = play(defineSystem({ families: { f: { machine: order, expireAfterMs: 5_000 } } }));
  send(player, 'f', 'add', '', 'k');
  player.advance(SECOND);
  send(player, 'f', 'pay', '', 'k');
  t.equal(stateOf(player, 'f').members?.total, 1);
  player.advance(5 * SECOND);
  t.equal(stateOf(player, 'f').members?.total, 0);
  t.equal(reader(player).read('f', 'k'), 'no member has this key');
});

test('a trace that lacks the transitions calls no event ignored', async (t) => {
  const client = createMachine({ entry: sendTo(peer('a'), { type: 'pay' }) });
  const system = defineSystem({ actors: { client: { machine: client }, a: { machine: order } } });
  const { header, events } = recordRun({ scenario: searchScenario(system), seed: 904 });
  const texts = ([3, 2] as const).map((version) => {
    const player = new LivePlayer({ title: '', header: { ...header, version }, now: () => 0 });
    player.addEvents(events, 0);
    player.toEnd();
    return systemNowText(player);
  });
  t.same(texts, ['a ignores pay: no active state handles it', 'a handles pay: stays in empty']);
});

test('under run, a paused actor is shown as paused, and not as a timeout', async (t) => {
  const simulated = alone(order);
  simulated.act({ type: 'pause', actor: 'a' });
  const request: LiveConnection['request'] = async () => ({ isError: true, text: 'timed out' });
  const line = { takesEvents: true, request } as LiveConnection;
  const player = new LivePlayer({ title: '', header: simulated.header, line, now: () => 0 });
  player.addEvents(simulated.recording.events, 0);
  const answered = Promise.withResolvers<void>();
  const live = readerOf(player, answered.resolve) as SystemReader;
  live.read('a');
  await answered.promise;
  t.equal(live.read('a'), 'a is paused');
});

const region = (event: string) => ({
  initial: 'off',
  states: { off: { on: { [event]: 'on' } }, on: {} },
});
const regions = createMachine({
  type: 'parallel',
  on: { noop: {} },
  states: { fan: region('blow'), lamp: region('shine') },
});

test('a row of the events names only the regions that have changed', async (t) => {
  const player = alone(regions);
  for (const event of ['blow', 'noop']) send(player, 'a', event);
  const groups = new Set(['steps'] as const);
  const filter = { groups, actor: undefined, words: [], areHeartbeatsShown: true };
  t.same(
    rowsAround(player, filter, { before: 2, after: 0 }).map(({ text }) => text),
    ['blow: fan.off → fan.on', 'noop: stays in its states'],
  );
});

test('leaf states with the same key get different short names', async (t) => {
  const names = (machine: AnyStateMachine) => new LeafNames(alone(machine).recording.chartOf('a'));
  t.same(names(regions).of({ fan: 'on', lamp: 'off' }), ['fan.on', 'lamp.off']);
  t.same(names(regions).longest, ['fan.off', 'lamp.off']);
  t.same(names(order).longest, ['checking']);
});

function offered(player: Playback, actor: string, key?: string): string[] {
  const { arrows } = overviewOf(JSON.parse(player.recording.chartOf(actor)?.text ?? ''));
  const receiver = receiverOf(player, reader(player), actor, key);
  const types = arrows.flatMap((it) => sendableTypes(receiver, { ...it, arrows: [it] }));
  return [...new Set(types)].sort();
}

test('an arrow is offered if its source is active, and a user can send its event', async (t) => {
  const system = { actors: { a: { machine: order } }, families: { f: { machine: order } } };
  const player = play(defineSystem(system));
  t.same(offered(player, 'f'), ['add', 'reset'], 'the first event creates a member');
  send(player, 'a', 'add');
  t.same(offered(player, 'a'), ['reset'], 'a timer is no event to send');
  send(player, 'f', 'add', '', 'k');
  player.advance(SECOND);
  t.same(offered(player, 'f'), ['pay', 'reset']);
  t.same(offered(player, 'f', 'new'), ['add', 'reset']);
  send(player, 'a', 'pay');
  t.same(offered(player, 'a'), [], 'the machine has finished');
  player.act({ type: 'kill', actor: 'f' });
  t.same(offered(player, 'f'), []);
});

test('the suggested key is that of a member whose state handles the event', async (t) => {
  const player = play(defineSystem({ families: { f: { machine: order } } }));
  const keyFor = (type: string) =>
    keyThatHandles(player, reader(player), { actor: 'f', type, listed: ['A', 'B'] });
  t.same([keyFor('add'), keyFor('pay')], ['A', null]);
  send(player, 'f', 'add', '', 'unlisted');
  player.advance(SECOND);
  t.equal(keyFor('pay'), 'unlisted');
  send(player, 'f', 'add', '', 'A');
  player.advance(SECOND);
  t.same([keyFor('add'), keyFor('pay')], ['B', 'A']);
});

test("a family's counts name only leaf states", async (t) => {
  const player = play(defineSystem({ families: { f: { machine: regions } } }));
  send(player, 'f', 'blow', '', 'k');
  const fields = memberFieldsOf(stateOf(player, 'f').members ?? NO_MEMBERS);
  t.same(Object.fromEntries(fields), { 'fan.on': '1', 'lamp.off': '1' });
});

test('a listed request arrives with the values that JSON cannot hold', async (t) => {
  const guard = ({ event }: { event: object }) => Object(event).at instanceof Date;
  const states = { early: { on: { go: { guard, target: 'late' } } }, late: {} };
  const actors = { a: { machine: createMachine({ initial: 'early', states }) } };
  const player = play(defineSystem({ actors, requests: { a: [{ type: 'go', at: new Date(0) }] } }));
  player.advance(100 * SECOND);
  t.equal(player.recording.flights.all.length, 0, 'the playground sends no request by itself');
  ask(player, { type: 'request', actor: 'a', key: '', event: 'go' });
  t.equal(stateOf(player, 'a').value, 'late');
  t.throws(() => ask(player, { type: 'request', actor: 'a', key: '', event: 'x' }), /has no 'x'/);
});

function timersOf(player: Playback, actor: string, key?: string): string[] {
  const { timers } = reader(player).read(actor, key) as InstanceState;
  return timers.map(({ remainingMs }) => remainingText(remainingMs));
}

test("a member's timer counts down through a time out, a restart and a seek", async (t) => {
  const player = play(defineSystem({ families: { f: { machine: order, persist: true } } }));
  send(player, 'f', 'add', '', 'early');
  player.advance(60.25 * SECOND);
  const { position, time } = player;
  t.same(timersOf(player, 'f', 'early'), ['in 14 min']);
  send(player, 'f', 'add', '', 'late');
  player.advance(SECOND);
  ask(player, { type: 'timeout', actor: 'f' });
  t.same([timersOf(player, 'f', 'early'), timersOf(player, 'f', 'late')], [[], ['in 1 min 1 s']]);
  player.act({ type: 'restart', actor: 'f' });
  player.advance(SECOND / 10);
  t.same(timersOf(player, 'f', 'late'), ['in 15 min']);
  send(player, 'f', 'pay', '', 'late');
  t.same(timersOf(player, 'f', 'late'), []);
  player.seekMoment(position, time);
  t.same(timersOf(player, 'f', 'early'), ['in 14 min']);
});

test('a delayed event to another actor is pending only until it leaves', async (t) => {
  const entry = [
    raise({ type: 'later' }, { delay: 7_200_000 }),
    sendTo(peer('b'), { type: 'soon' }, { delay: 500 }),
  ];
  const a = { machine: createMachine({ entry: entry as never }) };
  const player = play(defineSystem({ actors: { a, b: { machine: order } } }));
  t.same(timersOf(player, 'a'), ['in 500 ms', 'in 2 h']);
  player.advance(SECOND);
  t.same(timersOf(player, 'a'), ['in 1 h 59 min']);
});

test('the members of a state are listed in pages', async (t) => {
  const keys = Array.from({ length: 35 }, (_, at) => `#${at + 10}`);
  const entry = keys.map((key) => sendTo(member('f', key), { type: 'noop' }));
  const actors = { a: { machine: createMachine({ entry: entry as never }) } };
  const player = play(defineSystem({ actors, families: { f: { machine: regions } } }));
  player.advance(SECOND);
  send(player, 'f', 'blow', '', '#10');
  const list = (state: string, after = '') => reader(player).list({ actor: 'f', state, after });
  t.same(list('fan.on'), { keys: ['#10'], hasMore: false });
  const first = list('fan.off') as KeyPage;
  t.same(first, { keys: keys.slice(1, 21), hasMore: true });
  t.same(list('fan.off', first.keys.at(-1)), { keys: keys.slice(21), hasMore: false });
});
