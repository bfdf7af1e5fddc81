/** Counting the open file descriptors, on new and old Linux kernels. */
import { execFileSync } from 'node:child_process';
import { test } from 'tap';
import { HAS_PROC } from '../../../src/runtime/platform/system.js';

const MODULE = new URL('../../../src/runtime/platform/descriptors.js', import.meta.url);
const skip = HAS_PROC ? false : 'it needs /proc';

/** Simulates a limit of 1,000 descriptors. The module caches its count, so it gets a process. */
function admit(openCount: number, folderSize: number): unknown {
  const script = `
    import(${JSON.stringify(MODULE)}).then(({ descriptorShortage }) => {
      let listings = 0;
      Object.assign(require('node:fs'), {
        readFileSync: () => 'Max open files  1000  1000  files',
        statSync: () => ({ size: ${folderSize} }),
        readdirSync: () => (listings++, new Array(${openCount})),
      });
      require('node:module').syncBuiltinESMExports();
      const isRefused = descriptorShortage(100) !== undefined;
      console.log(JSON.stringify({ isRefused, listings }));
    });`;
  return JSON.parse(execFileSync(process.execPath, ['-e', script], { encoding: 'utf8' }));
}

test('descriptors: they are not listed if the kernel reports their count', { skip }, async (t) => {
  t.same(admit(500, 500), { isRefused: false, listings: 0 });
  t.same(admit(990, 990), { isRefused: true, listings: 0 });
});

test('descriptors: the reserve is kept on a kernel that reports no count', { skip }, async (t) => {
  t.same(admit(990, 0), { isRefused: true, listings: 1 });
});
