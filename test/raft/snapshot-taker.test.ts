import { test } from 'tap';
import type { SnapshotStore } from '../../actors/raft/snapshot-store.js';
import { SnapshotTaker } from '../../src/store/replicas/thread/snapshot-taker.js';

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
