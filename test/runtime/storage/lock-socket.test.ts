/** The socket lock on macOS, which has no `/proc` and reaches a long path through a link. */
import { execFileSync } from 'node:child_process';
import { join } from 'node:path';
import { test } from 'tap';

const MODULE = new URL('../../../src/runtime/storage/directory/lock-socket.js', import.meta.url);

/** The platform is read while modules load, so this needs its own process. */
function lockWithLinkError(directory: string, code: string): string {
  const script = `
    Object.defineProperty(process, 'platform', { value: 'darwin' });
    require('node:fs').symlinkSync = () => {
      throw Object.assign(new Error(), { code: '${code}', errno: -1 });
    };
    require('node:module').syncBuiltinESMExports();
    import(${JSON.stringify(MODULE)})
      .then(({ lockBySocket }) => lockBySocket(process.argv[1], ''))
      .then((release) => (release ? 'locked' : 'skipped'), (error) => error.code)
      .then(console.log);`;
  return execFileSync(process.execPath, ['-e', script, directory], { encoding: 'utf8' }).trim();
}

test('lock socket: a transient error fails the start instead of skipping the lock', async (t) => {
  const directory = join(t.testdir(), 'x'.repeat(120));
  t.equal(lockWithLinkError(directory, 'ENOSPC'), 'ENOSPC');
  t.equal(lockWithLinkError(directory, 'EROFS'), 'skipped');
});
