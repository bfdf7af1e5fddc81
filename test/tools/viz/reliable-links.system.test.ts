/** The playground shows the messages that wait on a reliable link, and never loses one. */
import { test } from 'tap';
import { assign, createMachine, sendTo } from 'xstate';
import { defineSystem } from '../../../src/services/system/define.js';
import { peer } from '../../../src/services/system/messaging/peers.js';
import type { SimAction } from '../../../src/tools/sim/index.js';
import { recordRun } from '../../../src/tools/sim/story/recorded-run.js';
import { searchScenario } from '../../../src/tools/system-sim/scenario.js';
import { systemFaultText } from '../../../src/tools/viz/model/fault-text.js';
import { healingActions } from '../../../src/tools/viz/model/healing.js';
import { LivePlayer } from '../../../src/tools/viz/model/live-player.js';
import { systemNowText } from '../../../src/tools/viz/model/now-text.js';
import type { Player } from '../../../src/tools/viz/model/player.js';
import { linkText } from '../../../src/tools/viz/model/reach.js';
import { waitingAt } from '../../../src/tools/viz/model/waiting-messages.js';
import { whyMessage } from '../../../src/tools/viz/model/why-message.js';
import { play, SECOND, send, stateOf } from './played-system.js';

// Own process: `loadSystem` cannot be undone.

const shop = createMachine({ on: { buy: { actions: sendTo(peer('bank'), { type: 'credit' }) } } });
const bank = createMachine({
  context: { total: 0 },
  on: { credit: { actions: assign({ total: ({ context }) => context['total'] + 1 }) } },
});
const systemOf = ({ lossy }: { lossy: boolean }) =>
  defineSystem({
    actors: { shop: { machine: shop, persist: true }, bank: { machine: bank, persist: true } },
    requests: { shop: ['buy'] },
    lossy,
  });

const totalOf = (player: Player): number => Object(stateOf(player, 'bank').snapshot).context.total;
const credits = ({ recording }: Player) => recording.flights.all.filter(({ to }) => to === 'bank');

function buyTwiceAfter(fault: SimAction, options = { lossy: false }): Player {
  const player = play(systemOf(options));
  player.advance(SECOND);
  player.act(fault);
  send(player, 'shop', 'buy');
  send(player, 'shop', 'buy');
  return player;
}

function heal(player: Player): void {
  for (const action of healingActions(player)) player.act(action);
  player.advance(SECOND);
}

const CUT: SimAction = { type: 'cut', from: 'shop', to: 'bank' };
const PAUSE: SimAction = { type: 'pause', actor: 'bank' };
const KILL: SimAction = { type: 'kill', actor: 'bank' };
const FAULTS = [
  [CUT, 'the link is restored'],
  [KILL, 'bank restarts'],
  [PAUSE, 'bank resumes'],
] as const;

for (const [fault, remedy] of FAULTS) {
  test(`after a ${fault.type}, reliable messages wait until ${remedy}`, async (t) => {
    const player = buyTwiceAfter(fault);
    const { position } = player;
    const reasons = credits(player).map((it) => whyMessage(player, it));
    t.same(reasons, Array(2).fill(`shop to bank: credit. The message waits until ${remedy}.`));
    t.match(systemNowText(player), /; 2 messages wait$/);
    heal(player);
    t.equal(totalOf(player), 2);
    t.same(
      credits(player).map(({ end }) => end),
      ['delivered', 'delivered'],
    );
    player.seekPosition(position);
    t.equal(waitingAt(player).length, 2, 'the past still shows them');
  });
}

test('the messages of a paused actor still wait after it is killed', async (t) => {
  const player = buyTwiceAfter(PAUSE);
  player.act(KILL);
  t.equal(waitingAt(player).length, 2);
  heal(player);
  t.same([totalOf(player), credits(player).length, waitingAt(player)], [2, 2, []]);
});

test('a cut loses the messages of a lossy link', async (t) => {
  const player = buyTwiceAfter(CUT, { lossy: true });
  t.same(waitingAt(player), []);
  t.match(
    credits(player).map((it) => whyMessage(player, it)),
    [/was lost/, /was lost/],
  );
  t.equal(linkText(player, 'shop', 'bank'), 'Bank receives nothing from shop.');
});

test('a reliable message cannot be dropped, and its link reports no loss', async (t) => {
  const player = buyTwiceAfter(CUT);
  for (const { message } of credits(player)) {
    t.throws(() => player.act({ type: 'dropMessage', message }), /exactly once.*lossy: true/);
  }
  t.match(linkText(player, 'shop', 'bank'), 'Messages from shop to bank wait.');
  heal(player);
  player.act({ type: 'lose', from: '*', to: '*', ppm: 900_000 });
  t.match(linkText(player, 'shop', 'bank'), 'can reach each other');
});

test('the settings of a link on threads are described in words', async (t) => {
  const link = { from: 'a', to: 'b' };
  const none = { dropPpm: 0, delay: { kind: 'none' } };
  const slow = { delay: { kind: 'constant', micros: 50_000 } };
  const texts = [
    systemFaultText('links', { settings: { ...none, dropPpm: 300_000 } }),
    systemFaultText('links', { settings: none }),
    systemFaultText('link', { ...link, settings: slow }),
  ];
  t.same(texts, [
    'all lossy links lose 30% of messages',
    'all links are set to no loss or delay',
    'the link from a to b takes 50 ms',
  ]);
});

test('a recording of the search says which links are reliable', async (t) => {
  for (const lossy of [false, true]) {
    const scenario = searchScenario(systemOf({ lossy }));
    const { header, events } = recordRun({ scenario, seed: 1 });
    const player = new LivePlayer({ title: '', header, now: () => 0 });
    player.addEvents(events, 0);
    t.equal(player.recording.flights.isReliable({ from: 'shop', to: 'bank' }), !lossy);
  }
});
