import { join } from 'node:path';
import { test } from 'tap';
import { pasteable } from '../../../src/tools/cli/pasteable.js';

const CLONE = { npm_package_name: 'conclave', npm_lifecycle_event: 'start' };

test('printed commands: they start in the way that the user started this one', async (t) => {
  const project = t.testdir({ node_modules: { '.bin': { conclave: '' } }, other: {} });
  for (const [env, start] of [
    [CLONE, 'npm start --'],
    [{ ...CLONE, npm_lifecycle_event: 'bench' }, 'npm start --'],
    [{ npm_command: 'exec' }, 'npx conclave'],
    [{ npm_package_json: join(project, 'package.json') }, 'npx conclave'],
    [{ npm_package_json: join(project, 'other/package.json') }, 'conclave'],
    [{}, 'conclave'],
  ] as const) {
    const text = (it: string) => `Replay: ${it} sim\n  ${it} demo\nrun '${it} admin status'`;
    t.equal(pasteable(text('conclave'), env), text(start));
  }
});

test("printed commands: npm's banner stays out of a redirected output", async (t) => {
  t.equal(pasteable('conclave bench > a', CLONE), 'npm start --silent -- bench > a');
});

test('printed commands: other uses of the name stay as they are', async (t) => {
  const text = "'conclave' is missing: conclave runs 'conclave demo.txt' and npx conclave sim";
  t.equal(pasteable(text, CLONE), text);
});
