import assert from 'node:assert/strict';
import * as fc from 'fast-check';
import { test } from 'tap';
import { countEvents, type EventBatch, gapBatch } from '../../../src/runtime/trace/event-ring.js';
import { Outbox, UNTAKEN_MAX, WAITING_MAX } from '../../../src/tools/live/outbox.js';

/** A number is an event count of a batch that comes. */
const turns = fc.array(
  fc.oneof(
    { weight: 60, arbitrary: fc.integer({ min: 1, max: 9 }) },
    { weight: 12, arbitrary: fc.constantFrom('next', 'next', 'next', 'taken') },
    { weight: 1, arbitrary: fc.constant('leave') },
  ),
  { maxLength: 400, size: 'max' },
);

test('outbox: messages in flight are bounded and ordered, and dropped ones are counted', async (t) => {
  let overflows = 0;
  await fc.assert(
    fc.property(turns, (all) => {
      const outbox = new Outbox();
      let [inFlight, added, told] = [0, 0, 0];
      let latest = -1;
      const send = (): void => {
        const batches = outbox.next(0);
        if (batches === undefined) return;
        inFlight++;
        assert.ok(inFlight <= UNTAKEN_MAX, `${inFlight} in flight`);
        assert.ok(batches.length <= WAITING_MAX + 1);
        for (const batch of batches) told += countEvents(batch);
        const places = batches.flatMap(({ words }) => words.map(Number));
        for (const place of places) {
          assert.ok(place > latest, 'none overtakes another');
          latest = place;
        }
        if (places.length < batches.length) overflows++;
        assert.equal(told, added, 'each event is told of or counted');
      };
      for (const [place, turn] of all.entries()) {
        if (typeof turn === 'number') {
          const batch: EventBatch = { ...gapBatch(0, turn), words: [String(place)] };
          outbox.add(batch);
          added += turn;
        } else if (turn === 'next') send();
        else if (turn === 'taken' && inFlight > 0) {
          outbox.taken();
          inFlight--;
        } else if (turn === 'leave') {
          // The viewer disconnects, and the next one connects while messages are still in flight.
          outbox.clear();
          [added, told] = [0, 0];
        }
      }
      for (; inFlight > 0; inFlight--) outbox.taken();
      send();
      assert.equal(told, added);
    }),
    { seed: 1, numRuns: 200 },
  );
  t.ok(overflows > 0, `${overflows} times more came than waits`);
});
