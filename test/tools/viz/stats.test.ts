import { test } from 'tap';
import { Player } from '../../../src/tools/viz/model/player.js';
import { Stats } from '../../../src/tools/viz/model/stats.js';

const SECOND = 1_000_000;

test('statistics: incremental counts match a recount', (t) => {
  const player = new Player({ scenario: 'raft-lab', seed: '7', nodes: 5, isCalm: true });
  const counter = new Stats(player.recording);
  for (let at = 0; at < 30; at++) {
    player.advance(SECOND / 10);
    counter.at(player.recording, player.position);
  }
  const { recording, position } = player;
  const end = counter.at(recording, position);
  t.same(end, new Stats(recording).at(recording, position));
  t.equal(end.elections, 1);
  t.equal(end.sent, recording.events.filter(({ type }) => type === 'send').length);
  t.equal(
    end.slots.reduce((sum, { messages }) => sum + messages, 0),
    end.sent,
  );
  t.equal(
    end.slots.reduce((sum, { commits }) => sum + commits, 0),
    end.commits,
  );
  t.ok(end.flightMedianMicros >= 12_000 && end.flightMedianMicros <= 20_000, 'of 12 to 20 ms');
  const before = counter.at(recording, 100);
  t.same(before, new Stats(recording).at(recording, 100), 'also back in time');
  t.end();
});
