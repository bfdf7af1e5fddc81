import { test } from 'tap';
import { MemorySnapshots } from '../../../src/runtime/storage/log/memory-snapshots.js';

test('snapshots in memory: any range can be read back until the snapshot is discarded', (t) => {
  const snapshots = new MemorySnapshots();
  const writer = snapshots.create();
  const parts = [[1, 2, 3], [], [4], [5, 6]];
  for (const part of parts) {
    const bytes = Buffer.from(part);
    writer.append(bytes);
    // The caller uses its memory again.
    bytes.fill(0);
  }
  const written = writer.finish();
  snapshots.keepOnly([written.file]);
  const source = snapshots.open(written);
  t.equal(source.sizeBytes, 6);
  for (let from = 0; from <= 6; from++) {
    for (const length of [0, 1, 3, 9]) {
      t.same([...source.read(from, length)], parts.flat().slice(from, from + length));
    }
  }
  snapshots.keepOnly([]);
  t.throws(() => snapshots.open(written));
  t.end();
});
