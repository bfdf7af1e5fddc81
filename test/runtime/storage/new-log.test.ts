import { test } from 'tap';
import { stream } from '../../../src/runtime/random/prng.js';
import type { LogFiles, SegmentFile } from '../../../src/runtime/storage/log/log-files.js';
import { SimulatedDisk } from '../../../src/tools/sim/simulated-disk.js';

/** Notes what waits for the disk. */
function watched(files: LogFiles, waits: string[]): LogFiles {
  const noted = (file: SegmentFile): SegmentFile => {
    const sync = file.sync.bind(file);
    file.sync = () => {
      waits.push('the file');
      sync();
    };
    return file;
  };
  const { create, open, syncDirectory } = files;
  return Object.assign(files, {
    create: (sizeBytes: number) => noted(create.call(files, sizeBytes)),
    open: (name: string) => noted(open.call(files, name)),
    syncDirectory: () => {
      waits.push('the directory');
      syncDirectory.call(files);
    },
  });
}

test('log: creating a log uses the minimum number of syncs', (t) => {
  const waits: string[] = [];
  const disk = new SimulatedDisk({
    name: 'disk',
    random: stream(1, 'disk'),
    files: (right) => watched(right, waits),
  });
  const log = disk.open();
  t.same([...log.records()], []);
  // Once for the file's name, and once for the other new entries in its directory.
  t.same(waits, ['the file', 'the directory', 'the directory']);
  log.append(Buffer.from('first'), 1);
  log.begin();
  log.complete();
  t.same(waits.slice(3), ['the file'], 'and once for a batch');
  disk.crash('power');
  t.equal([...disk.open().records()].length, 1);
  t.end();
});
