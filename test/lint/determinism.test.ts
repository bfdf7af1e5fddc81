/** Runs `lint/determinism.mjs` on small projects, in which the simulator imports a new file. */
import { spawnSync } from 'node:child_process';
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { type Test, test } from 'tap';
import { ROOT } from '../docs/documents.js';

/** Returns the exit status, and each problem as its file and the forbidden name. */
function lint(t: Test, files: Record<string, string>) {
  const cwd = t.testdir();
  for (const [file, text] of Object.entries(files)) {
    mkdirSync(dirname(join(cwd, file)), { recursive: true });
    writeFileSync(join(cwd, file), text);
  }
  const script = join(ROOT, 'lint/determinism.mjs');
  const { status, stderr } = spawnSync(process.execPath, [script], { cwd, encoding: 'utf8' });
  const lines = stderr.split('\n').filter((it) => it !== '');
  const problems = lines.map((it) => it.replace(/:\d+:(.*) is not allowed.*/, '$1'));
  return { status, problems: problems.sort() };
}

const IMPURE = 'export const value = Date.now() + Math.random();';

test('determinism: npm run check runs this linter', async (t) => {
  const { scripts } = JSON.parse(readFileSync(join(ROOT, 'package.json'), 'utf8'));
  t.match(scripts.check, / lint\/check\.mjs$/);
  t.match(readFileSync(join(ROOT, 'lint/check.mjs'), 'utf8'), "'node lint/determinism.mjs'");
});

test('determinism: the rules apply to each file that the simulator loads', async (t) => {
  const found = lint(t, {
    'src/tools/sim/index.ts': "export { value } from '../../store/direct.js';",
    'src/store/direct.ts': [
      "import './indirect.js';",
      "import {\n  type SleepOptions,\n  unixMs,\n} from '../runtime/support/timers.js';",
      "import { readFileSync } from 'node:fs';",
      'let calls = 0;',
      "export const value = async () => import('./dynamic.js');",
    ].join('\n'),
    'src/store/indirect.ts': IMPURE,
    'src/store/dynamic.ts': 'const { random } = Math;\nnew Promise<void>(() => Buffer.of(1));',
    'src/runtime/support/timers.ts': 'export const unixMs = Date.now;',
    'src/tools/durable-sim/scenario.ts': "import { createHash, randomUUID } from 'node:crypto';",
    'src/tools/viz/main.ts': `import 'node:fs';\n${IMPURE}`,
    'actors/ports.ts': 'export type Port = () => Promise<void>;',
  });
  t.strictSame(found, {
    status: 1,
    problems: [
      'actors/ports.ts Promise',
      'src/store/direct.ts Promise',
      'src/store/direct.ts module state',
      'src/store/direct.ts readFileSync',
      'src/store/direct.ts unixMs',
      'src/store/dynamic.ts Buffer',
      'src/store/dynamic.ts Math.random',
      'src/store/dynamic.ts Promise',
      'src/store/indirect.ts Date',
      'src/store/indirect.ts Date.now',
      'src/store/indirect.ts Math.random',
      'src/tools/durable-sim/scenario.ts randomUUID',
      'src/tools/viz/main.ts node:fs',
    ],
  });
});

test('determinism: a file that the simulator does not load may use anything', async (t) => {
  const found = lint(t, {
    'src/tools/sim/index.ts': "import type { Value } from '../../store/types.js';",
    'src/store/types.ts': IMPURE,
    'src/runtime/storage/other.ts': IMPURE,
  });
  t.strictSame(found, { status: 0, problems: [] });
});

test('determinism: an exception allows only its own names, and must be in use', async (t) => {
  const found = lint(t, {
    'src/tools/sim/index.ts': [
      "import '../../store/clients/base-client.js';",
      "import '../../services/durable/record/history.js';",
      "import '../../store/remote/remote-store.js';",
    ].join('\n'),
    'src/store/clients/base-client.ts': 'await Promise.resolve(Math.random());',
    'src/services/durable/record/history.ts': 'new Date(0);\nnew Date();',
    'src/store/remote/remote-store.ts': '',
  });
  t.strictSame(found.problems, [
    'lint/determinism-exceptions.mjs: remove the unused exception for Promise in src/store/remote/remote-store.ts.',
    'src/services/durable/record/history.ts Date.now',
    'src/store/clients/base-client.ts Math.random',
  ]);
});
