import { test } from 'tap';
import { SimDisk } from '../../../src/tools/sim/disk.js';
import { Kernel } from '../../../src/tools/sim/kernel.js';

const owner = { synced: () => {}, failed: () => {} };

/** Writes records of one byte, each in a sync of its own. */
function write(kernel: Kernel, disk: SimDisk, from: number, to: number): void {
  for (let n = from; n <= to; n++) {
    disk.write([Uint8Array.of(n)], n);
    while (kernel.step());
  }
}

test('disk: an old copy has the data synced at that time, and a lost disk is empty', (t) => {
  const kernel = new Kernel({ seed: 4 });
  const disk = new SimDisk('d', kernel);
  const read = (): number[] => disk.open(owner).map((record) => record[0] as number);
  t.same(read(), []);
  write(kernel, disk, 1, 3);
  disk.write([Uint8Array.of(4)], 4);
  const copy = disk.backUp();
  while (kernel.step());
  write(kernel, disk, 5, 6);
  t.throws(() => disk.putBack(copy), /alive/);
  disk.crash('power');
  disk.putBack(copy);
  t.same(read(), [1, 2, 3], 'unsynced writes are not included');
  write(kernel, disk, 7, 7);
  disk.crash('process');
  t.same(read(), [1, 2, 3, 7], 'it is a disk like any other');
  disk.crash('process');
  disk.wipe();
  t.same(read(), []);
  t.same(kernel.violations, []);
  t.end();
});
