import { test } from 'tap';
import { closing } from '../../../actors/rsm/closing.js';
import { Replicated } from '../../../actors/rsm/replicated.js';
import { Sessions } from '../../../actors/rsm/sessions.js';
import { ShardCopy } from '../../../actors/shards/shard-copy.js';

function* numbers(): Generator<number> {
  yield 1;
  yield 2;
}

test('closing: cleanup runs once, when the iterator is exhausted or abandoned, even unstarted', (t) => {
  for (const take of [0, 1, 3]) {
    let ends = 0;
    const walk = closing(numbers(), () => ends++);
    for (let left = take; left > 0; left--) walk.next();
    t.equal(ends, take === 3 ? 1 : 0);
    walk.return();
    walk.return();
    t.equal(ends, 1, `after ${take} steps`);
    t.same([...walk], []);
  }
  t.end();
});

test('closing: a dropped shard copy stops fetching and releases its resources', (t) => {
  for (const chunks of [1, 2]) {
    let [taken, ends] = [0, 0];
    const pieces = function* (): Generator<Uint8Array> {
      for (;;) {
        taken++;
        yield new Uint8Array(10);
      }
    };
    const machine = {
      apply: () => new Uint8Array(),
      read: () => new Uint8Array(),
      snapshot: () => closing(pieces(), () => ends++),
      restore: () => {},
    };
    const copy = new ShardCopy(1, new Replicated(machine, new Sessions(1)));
    for (let at = 0; at < chunks; at++) copy.chunk({ copy: 1, at, isContent: true }, false);
    const before = taken;
    copy.drop();
    t.equal(taken, before);
    t.equal(ends, 1);
  }
  t.end();
});
