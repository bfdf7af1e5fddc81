import { test } from 'tap';
import { textOf } from '../../../src/tools/viz/model/message-text.js';
import { Player } from '../../../src/tools/viz/model/player.js';
import { kill, lab, PLAIN, propose, timeOut } from '../../../src/tools/viz/stories/phrases.js';

const player = new Player(lab(2, PLAIN));
for (const action of [timeOut('n1'), kill('n2'), propose('n1', 'x=1')]) {
  player.act(action);
  player.advance(200_000);
}
const ofKind = (kind: string) => player.recording.flights.all.filter((it) => it.kind === kind);

test('messages: the reply to a proposal does not claim a commit', async (t) => {
  t.match(ofKind('raftProposeResult').map(textOf), [{ title: 'accepted as entry 2' }]);
});

test('messages: a vote is drawn as granted only if its payload says so', async (t) => {
  const replies = ofKind('raftVoteResult').flatMap((it) => [it, { ...it, payload: undefined }]);
  t.match(replies.slice(0, 2).map(textOf), [{ family: 'yes' }, { family: 'other' }]);
});

test('messages: a reply is drawn as an ack only if its payload says so', async (t) => {
  const replies = ofKind('raftAppendResult').flatMap((it) => [it, { ...it, payload: undefined }]);
  t.match(replies.slice(0, 2).map(textOf), [{ family: 'ack' }, { family: 'reply' }]);
});

test('messages: an addition and its reply show their numbers', async (t) => {
  const ledger = new Player({ scenario: 'exactly-once', seed: '1', nodes: 3, isCalm: true });
  ledger.advance(1_000_000);
  const titles = ledger.recording.flights.all.map((it) => textOf(it).title);
  t.equal(titles[0], '#1: add 20');
  t.ok(titles.includes('#1: the total is 40'));
  t.notOk(titles.includes('custom'));
});
