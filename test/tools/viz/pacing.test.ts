import { test } from 'tap';
import type { TraceEvent } from '../../../src/runtime/trace/record.js';
import { USER_SYSTEM } from '../../../src/tools/viz/model/describer.js';
import { emptyPlayer } from '../../../src/tools/viz/model/live-player.js';
import { Pacing, stepVisibly } from '../../../src/tools/viz/model/pacing.js';

const HOUR = 3_600_000_000;

/** A message of 20 microseconds, and a timeout an hour later. */
function recordedRun() {
  const message = { message: 1, from: 'a', to: 'b', kind: 'custom', rpc: 'none', sizeBytes: 0 };
  const step = { type: 'transition', event: 'go', from: 'x', to: 'y' };
  const events = [
    { at: 0, ...step },
    { at: 0, type: 'send', ...message },
    { at: 20, type: 'deliver', ...message },
    { at: 20, ...step },
    { at: HOUR, type: 'timerFired', timer: 't' },
    { at: HOUR, ...step },
  ];
  const player = emptyPlayer();
  player.recording.describer = USER_SYSTEM;
  player.addEvents(
    events.map((it, seq) => ({ ...it, seq, actor: 'a' }) as TraceEvent),
    0,
  );
  return player;
}

test('a quick message and a long timeout each play for about a second', (t) => {
  const player = recordedRun();
  const pacing = new Pacing();
  const frames = { flying: 0, waiting: 0 };
  for (let frame = 0; frame < 1000 && !player.isOver; frame++) {
    pacing.advance(player, 10, () => false);
    frames[player.flightsShown(1).length > 0 ? 'flying' : 'waiting']++;
  }
  for (const count of Object.values(frames)) t.ok(count > 50 && count < 100, `${count} frames`);
  t.end();
});

test('each step has one column of the diagram, however long it took', (t) => {
  const { stepScale } = recordedRun().recording;
  t.same(
    [0, 10, 20, HOUR].map((it) => stepScale.columnAt(it)),
    [0, 0.5, 1, 2],
  );
  t.same(
    [0.5, 2, 3].map((it) => stepScale.timeAt(it)),
    [10, HOUR, Infinity],
  );
  stepScale.truncate(4);
  t.ok(stepScale.columnAt(HOUR) < 2, 'a fork discards the later columns');
  t.end();
});

test('stepping skips the events that change nothing on screen', (t) => {
  const player = recordedRun();
  const positions = [];
  while (stepVisibly(player, 1)) positions.push(player.position);
  t.same(positions, [1, 2, 4, 6]);
  t.end();
});
