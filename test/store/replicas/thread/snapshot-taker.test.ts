import { readdirSync } from 'node:fs';
import { crc32 } from 'node:zlib';
import { test } from 'tap';
import { SnapshotStore } from '../../../../actors/raft/snapshot-store.js';
import { NodeFiles } from '../../../../src/runtime/storage/disk/node-files.js';
import {
  SNAPSHOT_NAME,
  StoredSnapshots,
} from '../../../../src/runtime/storage/log/snapshot-files.js';
import { SnapshotTaker } from '../../../../src/store/replicas/thread/snapshot-taker.js';

const MEBI = 1024 * 1024;
const STATE_BYTES = 8 * MEBI;

/** How many slices a snapshot takes while the log grows so much with each of them. */
function slicesOf(growthBytes: number): number {
  const log = { sizeBytes: 0 };
  let writtenBytes = 0;
  let slices = 0;
  let isDone = false;
  const writer = {
    append: (piece: Uint8Array) => {
      writtenBytes += piece.byteLength;
    },
    end: () => {},
    whenWritten: () => false,
    finish: () => ({ file: 'snapshot', sizeBytes: writtenBytes }),
    discard: () => {},
  };
  const work: (() => void)[] = [];
  const taker = new SnapshotTaker({
    snapshots: { begin: () => writer } as unknown as SnapshotStore,
    log,
    later: (next) => work.push(next),
    done: () => {
      isDone = true;
    },
  });
  taker.take(1, [new Uint8Array(STATE_BYTES)]);
  for (let next = work.shift(); next !== undefined; next = work.shift()) {
    log.sizeBytes += growthBytes;
    const before = writtenBytes;
    next();
    if (writtenBytes > before) slices++;
  }
  if (!isDone || writtenBytes !== STATE_BYTES) throw new Error(`${writtenBytes} bytes written`);
  return slices;
}

test('snapshot taker: more is written at once while the log outruns the snapshot', async (t) => {
  t.equal(slicesOf(1000), 32, 'a quarter of a MiB between two turns');
  t.ok(slicesOf(20 * MEBI) < 16, 'several of them');
});

test('snapshot taker: a failed last write fails the actor and publishes no file', async (t) => {
  const folder = t.testdir();
  let hasFailed = false;
  const disk = {
    write: (_: number, bytes: Uint8Array) => new Uint8Array(bytes.buffer.byteLength),
    whenWritten: (then: () => void) => {
      if (hasFailed) throw new Error('no space left');
      hasFailed = true;
      setImmediate(then);
      return true;
    },
  };
  const files = new StoredSnapshots({
    files: new NodeFiles(folder, SNAPSHOT_NAME),
    crc: crc32,
    randomId: () => new Uint8Array(8),
    writeBehind: () => disk,
  });
  t.teardown(() => files.close());
  const failure = await new Promise((resolve) => {
    const taker = new SnapshotTaker({
      snapshots: new SnapshotStore({ files }),
      log: { sizeBytes: 0 },
      later: (work) => void Promise.resolve().then(work).catch(resolve),
      done: resolve,
    });
    taker.take(1, []);
  });
  t.match(failure, { code: 'STORAGE' });
  t.notOk(readdirSync(folder).some((name) => SNAPSHOT_NAME.test(name)));
});
