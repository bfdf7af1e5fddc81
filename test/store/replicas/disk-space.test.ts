import { mkdirSync, truncateSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'tap';
import { describeFailure, failureError } from '../../../src/runtime/host/failure.js';
import {
  type FreeSpaceSource,
  freeBytesReader,
  type Numbers,
  SYSTEM,
} from '../../../src/runtime/storage/files/free-space.js';
import {
  ConclaveError,
  codeOf,
  isDiskFull,
  messageOf,
} from '../../../src/runtime/support/errors.js';
import { diskSpaceReader } from '../../../src/store/replicas/disk-space.js';
import { isShort } from '../../../src/store/replicas/shortage.js';

const MB = 1024 * 1024;

test('disk space: the reserve for the next snapshots equals the size of the existing data', async (t) => {
  const dataDir = t.testdir();
  const { freeBytes, reserveBytes } = await diskSpaceReader(dataDir)();
  t.ok(freeBytes > 0);
  t.equal(reserveBytes, 64 * MB);
  mkdirSync(join(dataDir, 'actors'));
  for (const name of ['1.log', '2.log', 'spare.tmp']) {
    const path = join(dataDir, 'actors', name);
    writeFileSync(path, '');
    truncateSync(path, 50 * MB);
  }
  t.equal((await diskSpaceReader(dataDir)()).reserveBytes, 100 * MB);
  await t.rejects(diskSpaceReader(join(dataDir, 'none'))(), { code: 'ENOENT' });
  t.notOk(isShort(undefined));
});

const FUSE = 0x65735546;
const EXT4 = 0xef53;

/** A file system that says `free` of `blocks`; `df` knows that it has `totalBytes`. */
function source(
  numbers: Partial<Numbers>,
  totalBytes?: number,
): FreeSpaceSource & { asked: number } {
  const all = { type: EXT4, bsize: 4096, blocks: 1000, bavail: 500, ...numbers };
  const made = {
    asked: 0,
    statfs: () => Promise.resolve(all),
    totalBytes: () => {
      made.asked++;
      return Promise.resolve(totalBytes);
    },
  };
  return made;
}

test('disk space: free space uses the real block size, or is reported as unknown', async (t) => {
  const rows: readonly [string, FreeSpaceSource, number | undefined][] = [
    ['a local disk', source({}), 500 * 4096],
    ['a full one', source({ bavail: 0 }), 0],
    ['transfers of 1 MiB, blocks of 4 KiB', source({ type: FUSE, bsize: MB }, 4096e3), 500 * 4096],
    ['the same over a network', source({ bsize: MB }, 4096e3), 500 * 4096],
    ['the block size is unknown', source({ type: FUSE, bsize: MB }), undefined],
    ['a mount without blocks', source({ blocks: 0, bavail: 0 }), undefined],
    ['more free than there is', source({ bavail: 1001 }), undefined],
    ['a size that no disk has', source({ blocks: 2 ** 60, bavail: 2 ** 60 }), undefined],
  ];
  for (const [what, from, wanted] of rows) {
    const read = freeBytesReader('/data', from);
    t.same([await read(), await read()], [wanted, wanted], what);
  }
  const asked = source({ type: FUSE }, 4096e3);
  const read = freeBytesReader('/data', asked);
  await read();
  await read();
  t.equal(asked.asked, 1, 'df is asked once');
  // Windows has neither such file systems nor df.
  if (process.platform === 'win32') return;
  const own = await freeBytesReader(t.testdir(), {
    ...SYSTEM,
    statfs: async (path) => {
      const { type: _, ...numbers } = await SYSTEM.statfs(path);
      return { ...numbers, type: FUSE };
    },
  })();
  const plain =
    (await SYSTEM.statfs(t.testdir())).bsize * (await SYSTEM.statfs(t.testdir())).blocks;
  t.ok(own !== undefined && own > 0 && own < plain, 'df of this machine is understood');
});

test('disk space: a write that fails for lack of space overrides the reported free space', async (t) => {
  const dataDir = t.testdir();
  t.notOk(isShort({ ...(await diskSpaceReader(dataDir)()), reserveBytes: 1 }));
  t.ok(isShort(await diskSpaceReader(dataDir, () => true)()));
});

test('errors: a full disk, an exceeded quota and an oversized file are treated alike', async (t) => {
  const of = (code: string, errno: number, message = 'none'): Error =>
    Object.assign(new Error(message), { code, errno });
  const quota = of('UNKNOWN', -122, 'UNKNOWN: unknown error, write');
  const later = 'Unknown system error -122: Unknown system error -122, write';
  const quotaLater = of('Unknown system error -122', -122, later);
  for (const full of [of('ENOSPC', -28), of('EFBIG', -27), quota, quotaLater]) {
    const died = failureError(describeFailure(new ConclaveError('STORAGE', 'x', { cause: full })));
    t.ok(isDiskFull(died), `${codeOf(full)}, also from another thread`);
  }
  t.equal(messageOf(quota), 'EDQUOT: disk quota exceeded, write');
  t.equal(messageOf(quotaLater), 'EDQUOT: disk quota exceeded, write');
  t.notOk(isDiskFull(of('UNKNOWN', -121)));
  t.notOk(isDiskFull(of('EIO', -5)));
});
