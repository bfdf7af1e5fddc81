import { test } from 'tap';
import { Player } from '../../../src/tools/viz/model/player.js';
import { SeenFamilies } from '../../../src/tools/viz/model/seen-families.js';
import { alone, lab, PLAIN, timeOut } from '../../../src/tools/viz/stories/phrases.js';

test('the legend follows a run forwards, backwards and into a branch', async (t) => {
  const player = new Player(lab(3, PLAIN));
  const families = new SeenFamilies();
  const seen = () => families.upTo(player.recording.flights.all, player.time);
  player.advance(50_000);
  t.same(seen(), []);
  player.act(timeOut('n1'));
  player.jumpForward('commit');
  t.same(seen(), ['vote', 'yes', 'append', 'ack']);
  player.seek(40_000);
  t.same(seen(), []);
  player.act(alone(['n1'], 3));
  player.act(timeOut('n1'));
  player.advance(500_000);
  t.same(seen(), ['lost']);
});
