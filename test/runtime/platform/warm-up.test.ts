import { spawnSync } from 'node:child_process';
import { test } from 'tap';

const MODULE = new URL('../../../src/runtime/platform/warm-up.js', import.meta.url);
/** Prints whether a V8 flag has changed. The version tag includes a hash of all flags. */
const SCRIPT = `
  import { cachedDataVersionTag } from 'node:v8';
  import { optimizeEarly } from ${JSON.stringify(MODULE)};
  const before = cachedDataVersionTag();
  optimizeEarly();
  process.stdout.write(cachedDataVersionTag() === before ? 'unchanged' : 'changed');
`;

function outputWith(...flags: string[]): string {
  const words = [...flags, '--input-type=module', '--eval', SCRIPT];
  const { stdout, stderr } = spawnSync(process.execPath, words, { encoding: 'utf8' });
  return stdout + stderr;
}

test('warm-up: it sets only flags that V8 knows, and that the user has not set', async (t) => {
  const isTuned = process.versions.v8.startsWith('11.3.');
  t.equal(outputWith(), isTuned ? 'changed' : 'unchanged');
  if (!isTuned) return;
  const flags = ['--interrupt_budget=50000', '--max-inlined-bytecode-size-cumulative=500'];
  t.equal(outputWith(...flags), 'changed');
  t.equal(outputWith(...flags, '--turbo-loop-peeling'), 'unchanged');
});
