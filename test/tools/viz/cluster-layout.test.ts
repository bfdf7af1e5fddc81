import { test } from 'tap';
import { areTouching, boxOf, layoutCluster } from '../../../src/tools/viz/page/cluster-layout.js';

const names = (prefix: string, count: number) =>
  Array.from({ length: count }, (_, at) => `${prefix}${at + 1}`);
const SHARDS = [...names('c', 3), ...names('g1n', 3), ...names('g2n', 3), ...names('g3n', 3)];
const CLIENTS = ['client-1', 'client-2', 'you'];

/** The drawing area at 1440×900, 1280×800 and 1024×768, next to a story, and on a phone. */
const ROOMS = [
  { width: 680, height: 380 },
  { width: 610, height: 290 },
  { width: 490, height: 230 },
  { width: 390, height: 240 },
  { width: 356, height: 290 },
];

test('layout: nodes and labels do not overlap, and stay in the picture', (t) => {
  for (const room of ROOMS) {
    for (const count of [1, 3, 5, 7]) {
      const { places } = layoutCluster(names('n', count), CLIENTS, room);
      const boxes = names('n', count).map((name) => boxOf(places.get(name) as never));
      const size = `${count} nodes at ${room.width}×${room.height}`;
      for (const [at, box] of boxes.entries()) {
        t.notOk(
          boxes.slice(at + 1).some((other) => areTouching(box, other)),
          `${size}: node ${at + 1} overlaps nothing`,
        );
        t.ok(box.x >= 60 && box.x + box.width <= room.width, `${size}: next to the clients`);
        t.ok(box.y >= -1 && box.y + box.height <= room.height + 1, `${size}: not cut off`);
      }
    }
  }
  t.end();
});

test('layout: three groups and their controller fit in separate areas', (t) => {
  for (const room of ROOMS) {
    const { places, islands } = layoutCluster(SHARDS, ['client-1'], room);
    t.equal(islands.length, 4);
    for (const island of islands) {
      t.ok(island.x + island.width <= room.width && island.y + island.height <= room.height + 1);
      const boxes = island.names.map((name) => boxOf(places.get(name) as never));
      const isFree = boxes.every((box, at) => {
        return !boxes.slice(at + 1).some((other) => areTouching(box, other));
      });
      t.ok(isFree, `${island.prefix} at ${room.width}×${room.height}`);
    }
  }
  t.end();
});
