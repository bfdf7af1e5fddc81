import { test } from 'tap';
import { lastRefusal } from '../../../src/tools/viz/model/ballots.js';
import { textOf } from '../../../src/tools/viz/model/message-text.js';
import { DEFAULT_SETUP, Player } from '../../../src/tools/viz/model/player.js';
import { latestLeader } from '../../../src/tools/viz/model/reach.js';
import { whyMessage } from '../../../src/tools/viz/model/why-message.js';
import { timeOut } from '../../../src/tools/viz/stories/phrases.js';

function preVotesOf({ recording }: Player, since: number) {
  return recording.flights.all.filter((it) => it.sentAt >= since && /PreVote/.test(it.kind));
}

test('probes: a probe of a healthy leader is not shown as a refused vote', async (t) => {
  const player = new Player({ scenario: 'raft-silence', seed: '1', isCalm: true });
  player.jumpForward('commit');
  const since = player.time + 50_000;
  player.advance(1_000_000);
  const flights = preVotesOf(player, since);
  t.same([...new Set(flights.map((it) => textOf(it).title))].sort(), [
    'answer to a probe',
    'probe',
  ]);
  for (const flight of flights)
    t.match(whyMessage(player, flight), /probes its leader|answers the probe/);
  t.notOk(lastRefusal(player, latestLeader(player)?.context.id ?? '')?.isProbe);
});

test('probes: a real pre-vote that the leader refuses remains a refusal', async (t) => {
  const player = new Player(DEFAULT_SETUP);
  player.advance(2_000_000);
  const leader = latestLeader(player)?.context.id;
  player.act(timeOut(leader === 'n1' ? 'n2' : 'n1'));
  player.advance(200_000);
  const flights = preVotesOf(player, 2_000_000).filter(
    ({ from, to }) => from === leader || to === leader,
  );
  t.same(
    flights.map((it) => textOf(it).family),
    ['vote', 'no'],
  );
});
