import { spawnSync } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { test } from 'tap';

/** Replaces the pinned version with the newest installed version. */
const HOOK = `
import { registerHooks } from 'node:module';
registerHooks({
  resolve: (name, context, next) => next(name === 'xstate' ? 'xstate-newest' : name, context),
});
`;

test('step: agrees with transition() also in the newest XState that package.json admits', (t) => {
  const versionOf = (name: string): string => {
    const url = new URL(import.meta.resolve(`${name}/package.json`));
    return JSON.parse(readFileSync(url, 'utf8')).version;
  };
  const root = new URL('../../../package.json', import.meta.url);
  const { dependencies } = JSON.parse(readFileSync(root, 'utf8'));
  const [oldest, newest] = [versionOf('xstate'), versionOf('xstate-newest')];
  t.equal(dependencies.xstate, `^${oldest}`, 'the pinned one is the oldest of the range');
  t.equal(newest.split('.')[0], oldest.split('.')[0], 'the other one is in it too');

  const differential = new URL('./step.test.js', import.meta.url).pathname;
  const hook = `--import=data:text/javascript,${encodeURIComponent(HOOK)}`;
  const say = `console.log(import.meta.resolve('xstate'))`;
  const resolved = spawnSync(process.execPath, [hook, '--input-type=module', '-e', say], {
    cwd: new URL('.', import.meta.url).pathname,
    encoding: 'utf8',
  });
  t.match(resolved.stdout, /node_modules\/xstate-newest\//, resolved.stderr);
  const { status, stdout } = spawnSync(process.execPath, [hook, differential], {
    encoding: 'utf8',
  });
  t.equal(status, 0, 'the differential test passes');
  if (status !== 0) t.comment(stdout);
  t.match(stdout, /^1\.\.\d+/m);
  t.end();
});
