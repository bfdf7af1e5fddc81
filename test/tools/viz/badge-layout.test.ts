import { test } from 'tap';
import type { Rect } from '../../../src/tools/charts/geometry.js';
import {
  BADGE_HEIGHT,
  badgeAreaOf,
  layoutBadges,
} from '../../../src/tools/viz/page/badge-layout.js';
import { layoutChips } from '../../../src/tools/viz/page/chip-layout.js';
import { areTouching } from '../../../src/tools/viz/page/cluster-layout.js';

function areApartWithin(boxes: readonly Rect[], width: number, height: number): boolean {
  return boxes.every((box, at) => {
    const isInside = box.x >= 0 && box.x + box.width <= width && box.y + box.height <= height;
    return isInside && !boxes.slice(at + 1).some((other) => areTouching(box, other));
  });
}

test('badges: every instance is shown or counted, and the selected one is shown', (t) => {
  const area = badgeAreaOf('raft');
  for (const count of [1, 5, 7, 9, 40]) {
    const all = Array.from({ length: count }, (_, at) => {
      return { label: `n${at + 1}`, isSelected: at === count - 1 };
    });
    const placed = layoutBadges(all, area);
    const shown = placed.flatMap(({ of }) => of ?? []);
    const counted = Number(placed.find(({ of }) => of === undefined)?.text ?? 0);
    const boxes = placed.map((it) => ({ ...it, height: BADGE_HEIGHT }));
    t.ok(areApartWithin(boxes, area.width, area.height), `${count} badges do not overlap`);
    t.equal(shown.length + counted, count);
    t.ok(shown.some(({ isSelected }) => isSelected));
    if (count <= 9) t.equal(counted, 0, `${count} nodes each have a badge`);
  }
  t.end();
});

test('shard chips: each is wide enough for its number, and 16 fit into a group', (t) => {
  for (const width of [90, 135, 220, 400]) {
    for (const count of [0, 3, 8, 16, 64]) {
      const { places, more } = layoutChips(count, 2, width);
      const name = `${count} shards in ${width} px`;
      t.ok(areApartWithin(places, width, 33), name);
      t.ok(
        places.every((it) => it.width >= 14),
        name,
      );
      t.equal(more === undefined, places.length === count, name);
      if (width >= 135 && count <= 16) t.equal(places.length, count, name);
    }
  }
  t.end();
});
