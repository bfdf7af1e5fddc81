/** The visualizer's model says what is true of retries, answers, restarts and children. */
import { test } from 'tap';
import { createMachine, fromPromise, sendParent, setup, spawnChild, stopChild } from 'xstate';
import { formatTrace, readTrace } from '../../../src/runtime/trace/trace-file.js';
import { defineSystem } from '../../../src/services/system/define.js';
import type { InstanceState } from '../../../src/tools/viz/live/system-requests.js';
import { laneLabels } from '../../../src/tools/viz/model/lane-labels.js';
import { offeredKeys, unusedKey } from '../../../src/tools/viz/model/member-keys.js';
import { timeOutText } from '../../../src/tools/viz/model/next-timers.js';
import { systemNowText } from '../../../src/tools/viz/model/now-text.js';
import type { Player } from '../../../src/tools/viz/model/player.js';
import { answerAndContinue, repeatableRun, rerun } from '../../../src/tools/viz/model/rerun.js';
import { readerOf, type SystemReader } from '../../../src/tools/viz/model/system-reader.js';
import { ask, play, SECOND, type System, send } from './played-system.js';

// Own process: `loadSystem` cannot be undone.

const charge = fromPromise(async () => 'accepts');

function shop({ maxAttempts = 2, options = ['accepts', 'declines'], needsItem = false } = {}) {
  const order = setup({ actors: { charge } }).createMachine({
    initial: needsItem ? 'empty' : 'open',
    states: {
      empty: { on: { add: 'open' } },
      open: { on: { pay: 'charging' } },
      charging: {
        invoke: {
          src: 'charge',
          onDone: [{ guard: ({ event }) => event.output === 'declines', target: 'open' }, 'paid'],
          onError: 'unconfirmed',
        },
      },
      paid: {},
      unconfirmed: {},
    },
  });
  return defineSystem({
    families: { order: { machine: order, persist: true, retries: { charge: { maxAttempts } } } },
    requests: { order: { keys: ['A'], events: [{ send: 'pay' }] } },
    stubs: {
      charge: ({ choose }) => {
        const result = choose(options);
        if (choose(['answers', 'times out']) === 'times out') throw new Error('no answer');
        return result;
      },
    },
  });
}

const readerFor = (player: Player) => readerOf(player, () => {}) as SystemReader;
const read = (player: Player, key?: string, child?: string) =>
  readerFor(player).read('order', key, child) as InstanceState;
const values = (player: Player) => ['A', 'B'].map((key) => read(player, key).value);

function answer(player: Player, ...labels: string[]): void {
  for (const label of labels) {
    const option = player.question?.options.indexOf(label);
    answerAndContinue(player, { type: 'ask', request: { type: 'choose', option } });
    player.advance(SECOND / 10);
  }
}

function pay(player: Player, key: string, ...labels: string[]): void {
  send(player, 'order', 'pay', '', key);
  answer(player, ...labels);
}

function edited(player: Player, system: System): Player {
  const run = JSON.parse(JSON.stringify(repeatableRun(player)));
  const next = play(system);
  rerun(next, run);
  return next;
}

/** A is paid at its second attempt, and B is declined. */
function twoOrders(): Player {
  const player = play(shop());
  pay(player, 'A', 'accepts', 'times out');
  player.advance(SECOND);
  answer(player, 'accepts', 'answers');
  pay(player, 'B', 'declines', 'answers');
  return player;
}

test('a failed attempt has its error and its backoff, and is not called ignored', async (t) => {
  const player = play(shop());
  pay(player, 'A', 'accepts', 'times out');
  const failure = 'order#A runs charge: attempt 1 of 2 failed: no answer; retry in 1 s';
  t.equal(systemNowText(player), failure);
  t.same(read(player, 'A').timers[0]?.failed, { attempt: 1, error: 'no answer' });
  player.advance(SECOND);
  answer(player, 'accepts', 'times out');
  t.equal(systemNowText(player), 'order#A handles onError (no answer): charging → unconfirmed');
});

test('after an edit, an answer goes only to its own question and option', async (t) => {
  const player = twoOrders();
  t.same(edited(player, shop()).recording.events, player.recording.events);
  t.same(values(edited(player, shop({ maxAttempts: 1 }))), ['unconfirmed', 'open']);
  t.same(values(edited(player, shop({ options: ['declines', 'accepts'] }))), ['paid', 'open']);

  const twice = play(shop());
  pay(twice, 'A', 'declines', 'answers');
  send(twice, 'order', 'add', '', 'A');
  pay(twice, 'A', 'accepts', 'answers');
  const withoutFirst = edited(twice, shop({ needsItem: true }));
  t.equal(read(withoutFirst, 'A').value, 'paid', 'the first payment does not take place');
});

test('an option that is gone is asked for again, and the later actions wait', async (t) => {
  const player = edited(twoOrders(), shop({ options: ['approves', 'declines'] }));
  t.match(player.question, { caller: 'order#A', earlier: [] });
  t.same(values(edited(player, shop())), ['paid', 'open'], 'undoing the edit restores the run');
  const again = edited(twoOrders(), shop({ options: ['approves', 'declines'] }));
  answer(again, 'approves', 'answers');
  t.same([again.question, ...values(again)], [undefined, 'paid', 'open']);
});

test('a reload between two questions keeps the first answer', async (t) => {
  const player = play(shop());
  pay(player, 'A', 'declines');
  t.same(edited(player, shop()).question, player.question);
  t.same(player.question?.earlier, ['declines']);
});

test('the line of a family says "down" only until its restart', async (t) => {
  const player = play(shop());
  const labels = () => [...laneLabels(player.recording, 'order', player.position)];
  const texts = (['kill', 'restart', 'kill'] as const).map((type) => {
    player.act({ type, actor: 'order' });
    player.advance(SECOND);
    return labels().map(({ whole }) => whole);
  });
  t.same(texts, [['down'], ['up', 'down'], ['down', 'up', 'down']]);
});

test('a new key has no member, and is offered once it has one', async (t) => {
  const player = play(shop());
  const source = { player, reader: readerFor(player) };
  for (const key of ['A', 'B', 'C']) {
    t.equal(unusedKey(source, 'order'), key);
    send(player, 'order', 'add', '', key);
  }
  t.same(offeredKeys(source, 'order'), ['A', 'B', 'C']);
});

function tree() {
  const payment = setup({ actors: { charge } }).createMachine({
    initial: 'charging',
    states: { charging: { invoke: { src: 'charge', onDone: 'paid' } }, paid: { type: 'final' } },
  });
  const fail = (): never => {
    throw new Error('broken');
  };
  const item = setup({ actors: { payment } }).createMachine({
    context: { cents: 300 },
    initial: 'picking',
    states: {
      picking: { on: { pick: 'paying', fail: { actions: fail } }, after: { 5000: 'late' } },
      late: {},
      paying: { invoke: { src: 'payment', onDone: 'shipped' } },
      shipped: { type: 'final', entry: sendParent({ type: 'shipped' }) },
    },
  });
  const instant = createMachine({ initial: 'over', states: { over: { type: 'final' } } });
  const order = setup({ actors: { item, instant } }).createMachine({
    entry: ['tea', 'milk', 'jam'].map((id) => spawnChild('item', { id })),
    on: { drop: { actions: stopChild('milk') }, 'xstate.error.actor.jam': {} },
    initial: 'open',
    states: {
      open: { on: { shipped: 'checking' } },
      checking: { invoke: { src: 'instant', onDone: 'done' } },
      done: {},
    },
  });
  return defineSystem({
    actors: { order: { machine: order, persist: true } },
    stubs: { charge: ({ choose }) => choose(['accepts', 'declines']) },
  });
}

const sendTo = (player: Player, child: string, event: string): void =>
  ask(player, { type: 'send', actor: 'order', key: '', child, event, fields: '' });

const rowsOf = (player: Player) =>
  read(player).children?.all.map(({ path, depth, status }) => `${depth} ${path} ${status}`);

test('each child is listed under its parent, and a step names the children in it', async (t) => {
  const player = play(tree());
  player.advance(SECOND / 10);
  const start = player.position;
  sendTo(player, 'tea', 'pick');
  const picked = 'order/tea handles pick: picking → paying; tea/payment starts in charging';
  t.equal(systemNowText(player), picked);
  t.match(player.question, { caller: 'order/tea/payment' });
  t.same(rowsOf(player), [
    '0 tea running',
    '1 tea/payment running',
    '2 tea/payment/charge running',
    '0 milk running',
    '0 jam running',
  ]);
  t.equal(read(player).children?.charts.length, 2, 'the items share a chart');
  answer(player, 'accepts');
  t.same(systemNowText(player).split('; '), [
    'order/tea/payment handles onDone: charging → paid, and finishes',
    'tea: paying → shipped, and finishes',
    'instant starts in over, and finishes',
    'order: open → done',
  ]);
  sendTo(player, 'milk', 'unknown');
  t.equal(systemNowText(player), 'order/milk ignores unknown');
  send(player, 'order', 'drop');
  t.equal(systemNowText(player), 'order handles drop: stays in done; milk is stopped');
  sendTo(player, 'jam', 'fail');
  t.match(systemNowText(player), /^order\/jam handles fail: throws/);
  t.same(rowsOf(player), ['0 tea done', '0 jam error']);
  t.throws(() => sendTo(player, 'tea', 'pick'), /the child “tea” is not running/);
  t.same(edited(player, tree()).recording.events, player.recording.events);

  const { recording } = player;
  const events = recording.events.map((it) => recording.withDetails(it));
  const lines = [...formatTrace({ ...player.header, host: 'threads', version: 4 }, events)];
  t.equal(readTrace(lines.map((it) => it.trim())).events.length, events.length);
  player.seekPosition(start);
  t.same(rowsOf(player), ['0 tea running', '0 milk running', '0 jam running']);
});

test('the timer of a child belongs to that child, and "time out" fires it', async (t) => {
  const player = play(tree());
  player.advance(SECOND / 10);
  t.same(read(player).timers, []);
  t.match(read(player, undefined, 'tea'), { context: { cents: 300 }, timers: [{ child: 'tea' }] });
  t.match(timeOutText(player, 'order'), /of order\/tea, order\/milk and order\/jam\.$/);
  ask(player, { type: 'timeout', actor: 'order' });
  t.equal(read(player, undefined, 'tea').value, 'late');
});
