import { test } from 'tap';
import { ConfigurationTable } from '../../../src/tools/checker/configuration-table.js';
import { overlapGroups } from '../../../src/tools/checker/overlap-groups.js';
import { timelineOf } from '../../../src/tools/checker/timeline.js';

test('configurations: position, state and every word of the mask distinguish them', (t) => {
  const table = new ConfigurationTable(2);
  let isNew = true;
  for (let n = 0; n < 6000; n++) {
    const mask = Int32Array.of(n & 3, n & 4);
    isNew &&= table.add(n >> 4, (n >> 3) & 1, mask);
  }
  t.ok(isNew, 'all of them are different');
  t.equal(table.size, 6000);
  t.notOk(table.add(7, 1, Int32Array.of(2, 4)), 'this has been there');
  t.ok(table.add(7, 2, Int32Array.of(2, 4)), 'not with this state');
  t.ok(table.add(7, 1, Int32Array.of(2, 8)), 'nor with this mask');
  t.ok(table.add(6000, 1, Int32Array.of(2, 4)), 'nor here');
  t.end();
});

test('timeline: a slot is used again after the return, an ignored operation has none', (t) => {
  const call = Float64Array.of(0, 5, 20, 20);
  const end = Float64Array.of(10, Infinity, 30, 40);
  const { events, slotOf, slotCount } = timelineOf({ call, end }, Uint8Array.of(0, 0, 0, 1));
  t.same([...events], [0, 1, ~0, 2, ~2]);
  t.equal(slotCount, 2);
  t.equal(slotOf[2], slotOf[0]);
  t.equal(slotOf[3], -1);
  const touching = { call: Float64Array.of(0, 10), end: Float64Array.of(10, 20) };
  t.same([...timelineOf(touching).events], [0, 1, ~0, ~1], 'calls first at the same instant');
  t.end();
});

test('overlap groups: offers are linked only through demands, and touching intervals overlap', (t) => {
  const span = (start: number, end: number) => ({ start, end });
  const [a, b, c] = [span(0, 10), span(5, 15), span(40, 50)];
  const apart = overlapGroups([a, b, c], [span(0, 3), span(12, 14), span(60, 70)]);
  t.same(
    apart.map(({ offers }) => offers),
    [[a], [b], []],
    'two offers that overlap stay apart; a demand may be alone; an offer alone is no group',
  );
  const joined = overlapGroups([a, b, c], [span(10, 12), span(15, 40)]);
  t.same(
    joined.map(({ offers, demands }) => [offers.length, demands.length]),
    [[3, 2]],
  );
  t.end();
});
