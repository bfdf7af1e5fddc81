import { test } from 'tap';
import { badgesShown, GAP, widthOf } from '../../src/viz/page/badge-layout.js';

const NAMES = [
  'c1',
  'c2',
  'c3',
  ...['g1', 'g2', 'g3'].flatMap((it) => [1, 2, 3].map((n) => `${it}n${n}`)),
];

test('chart: twelve actors in one state do not lie on each other, and the chosen one is there', (t) => {
  t.same(badgesShown(NAMES.slice(0, 4), ''), NAMES.slice(0, 4), 'few are all there');
  for (const chosen of ['', ...NAMES]) {
    const shown = badgesShown(NAMES, chosen);
    const width = shown.reduce((sum, name) => sum + widthOf(name) + GAP, 0);
    t.ok(width < 110 && shown.length >= 3, `${shown.length} have room`);
    if (chosen !== '') t.ok(shown.includes(chosen));
  }
  t.end();
});
