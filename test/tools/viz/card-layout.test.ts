/** The layout of the cards of a user's system, and of the labels of their messages. */
import { test } from 'tap';
import type { Rect } from '../../../src/tools/charts/geometry.js';
import { layoutCards, rectAround } from '../../../src/tools/viz/page/card-layout.js';
import { areTouching } from '../../../src/tools/viz/page/cluster-layout.js';
import { LabelSpace } from '../../../src/tools/viz/page/label-space.js';

const overlaps = (boxes: readonly Rect[]): boolean =>
  boxes.some((box, at) => boxes.slice(at + 1).some((other) => areTouching(box, other)));

test('cards stay in the drawing, and never overlap', async (t) => {
  const wrong: string[] = [];
  for (const pane of [
    { width: 440, height: 90 },
    { width: 560, height: 430 },
    { width: 360, height: 250 },
  ]) {
    for (const cardWidth of [72, 110, 200]) {
      for (let count = 1; count <= 64; count++) {
        const names = Array.from({ length: count }, (_, at) => `a${at}`);
        const { places, width, height } = layoutCards(
          names,
          { width: cardWidth, height: 36 },
          pane,
        );
        const boxes = [...places.values()].flatMap((it) =>
          it.card ? rectAround(it, it.card) : [],
        );
        const isInside = (it: Rect) =>
          it.x >= 0 && it.y >= 0 && it.x + it.width <= width && it.y + it.height <= height;
        if (boxes.length === count && boxes.every(isInside) && !overlaps(boxes)) continue;
        wrong.push(`${count} of width ${cardWidth} in ${pane.width}`);
      }
    }
  }
  t.same(wrong, []);
});

test('the labels of messages at one point do not overlap, and the rest are omitted', async (t) => {
  const point = { x: 200, y: 200 };
  const space = new LabelSpace([], [point], { width: 400, height: 400 });
  const offsets = Array.from({ length: 30 }, () => space.claim(point, 90) ?? []).flat();
  t.ok(offsets.length > 2 && offsets.length < 30);
  t.notOk(overlaps(offsets.map((it) => rectAround(it, { width: 90, height: 15 }))));
});
