import { test } from 'tap';
import { type EventGroup, eventText } from '../../../src/tools/viz/model/describe.js';
import { rowsAround } from '../../../src/tools/viz/model/event-rows.js';
import { faultText } from '../../../src/tools/viz/model/fault-text.js';
import { Player } from '../../../src/tools/viz/model/player.js';
import { lab, PLAIN, propose, timeOut } from '../../../src/tools/viz/stories/phrases.js';

const GROUPS = new Set<EventGroup>(['steps', 'messages', 'faults', 'remarks']);
const ALL = { groups: GROUPS, actor: undefined, words: [], areHeartbeatsShown: false };
const LIMITS = { before: 400, after: 0 };

function elected(): Player {
  const player = new Player(lab(3, PLAIN));
  player.act(timeOut('n1'));
  player.advance(2_000_000);
  player.act(propose('n1', 'x=1'));
  player.advance(100_000);
  return player;
}

test('events: they are shown as sentences, with heartbeats collapsed into one line', (t) => {
  const player = elected();
  const rows = rowsAround(player, ALL, LIMITS);
  const texts = rows.map(({ actorName, text }) => `${actorName} ${text}`);
  t.ok(texts.includes('n1 sends to n2: “vote request, term 1”'));
  t.ok(texts.includes('n1 receives from n3: “vote granted, term 1”'));
  t.ok(texts.includes('n1 sends to n2: “entry 2”'));
  t.ok(texts.includes('n1 clock jumps ahead by 1min'));
  const folds = rows.filter(({ count }) => count > 1);
  t.ok(folds.some(({ text, count }) => count > 50 && text === 'heartbeats from n1, and replies'));
  t.notOk(
    texts.some((text) => text.includes('{')),
    'no JSON',
  );
  const beats = rowsAround(player, { ...ALL, words: ['n2', 'heartbeat'] }, LIMITS);
  t.ok(beats.length > 40 && beats.every(({ text }) => text.includes('heartbeat, term 1')));
  t.end();
});

test('events: a message that is dropped at its sender is shown once', (t) => {
  const player = elected();
  player.act({ type: 'cut', from: 'n1', to: 'n2' });
  player.act(propose('n1', 'y=2'));
  player.advance(60_000);
  const all = rowsAround(player, { ...ALL, words: ['entry', '3', 'n2'] }, LIMITS);
  const own = all.filter(({ actorName }) => actorName === 'n1').map(({ text }) => text);
  t.same(own, ['“entry 3” from n1 to n2 is lost: the link is cut']);
  t.end();
});

test('events: faults have readable descriptions', (t) => {
  t.equal(faultText('cut', { from: 'n1', to: 'n3' }), 'the link from n1 to n3 is cut');
  t.equal(
    faultText('lose', { from: '*', to: '*', ppm: 300_000 }),
    'all links lose 30% of messages',
  );
  t.equal(
    faultText('partition', { groups: [['n1'], ['n2', 'n3']] }),
    'network partition: n1 | n2 and n3',
  );
  t.equal(faultText('torn write', { bytes: 7 }), 'torn write: bytes 7');
  t.end();
});

test('events: a step lists the outermost change of each region that changed', async (t) => {
  const texts = rowsAround(elected(), ALL, LIMITS).map(({ text }) => text);
  t.match(
    texts.find((text) => text.includes('→ leader')),
    /^voteResult: role candidate → leader/,
  );
  const step = { at: 0, seq: 0, actor: 'a', type: 'transition', event: 'go' } as const;
  const from = { door: { open: 'idle' }, lamp: 'on', fan: 'on' };
  const to = { door: { shut: 'idle' }, lamp: 'on', fan: 'off' };
  t.equal(eventText({ ...step, from, to }), 'go: door open → shut, fan on → off');
});
