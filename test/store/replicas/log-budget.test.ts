import { test } from 'tap';
import {
  defaultMaxRaftState,
  diskShareOf,
  logBytesMaxOn,
  retainedBytesMaxOn,
} from '../../../src/store/replicas/log-budget.js';

const MB = 1024 * 1024;

test('log budget: only a log in memory has a fixed default limit', async (t) => {
  t.equal(defaultMaxRaftState('data', 4 * MB), Number.POSITIVE_INFINITY);
  t.equal(defaultMaxRaftState(undefined, 4 * MB), 4 * MB);
  t.equal(defaultMaxRaftState(undefined, 500 * MB), 64 * MB);
});

test('log budget: logs are compacted before their growth makes the store refuse writes', async (t) => {
  const [replicas, snapshotBytes] = [3, 1000 * MB];
  for (const diskBytes of [10_000 * MB, 12_000 * MB, 20_000 * MB]) {
    const spaceAt = (logBytes: number) => {
      const reserveBytes = replicas * (snapshotBytes + logBytes);
      return { freeBytes: diskBytes - reserveBytes, reserveBytes };
    };
    let logBytes = 0;
    while (logBytes <= logBytesMaxOn(diskShareOf(spaceAt(logBytes), replicas))) logBytes += MB;
    const { freeBytes, reserveBytes } = spaceAt(logBytes);
    t.ok(logBytes > 64 * MB);
    t.ok(freeBytes - replicas * snapshotBytes >= reserveBytes, `a disk of ${diskBytes / MB} MB`);
  }
});

test('log budget: a leader retains no log for followers once the disk is nearly full', async (t) => {
  t.equal(retainedBytesMaxOn({ freeBytes: 300 * MB, reserveBytes: 100 * MB }), 200 * MB);
  t.equal(retainedBytesMaxOn({ freeBytes: 99 * MB, reserveBytes: 100 * MB }), 0);
});

test('log budget: replicas share one allowance, which shrinks on a small disk', async (t) => {
  const allowanceOf = (freeBytes: number, replicas: number): number =>
    diskShareOf({ freeBytes, reserveBytes: 64 * MB }, replicas).allowanceBytes;
  t.equal(allowanceOf(10_000 * MB, 1), 32 * MB);
  t.equal(allowanceOf(10_000 * MB, 4), 8 * MB);
  t.equal(allowanceOf(80 * MB, 1), 2 * MB);
  t.equal(allowanceOf(10 * MB, 1), 0);
});

test('log budget: the log on a nearly full disk leaves space for the next snapshot', async (t) => {
  const space = { freeBytes: 48 * MB, reserveBytes: 64 * MB };
  t.equal(logBytesMaxOn(space, 40 * MB, 4 * MB), 3 * MB);
  t.equal(logBytesMaxOn(space, 40 * MB, 25 * MB), 64 * MB, 'the log may hold new data');
  t.equal(
    logBytesMaxOn(space, 50 * MB),
    64 * MB,
    'a snapshot that cannot fit does not start early',
  );
});
