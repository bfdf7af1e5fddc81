import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { firstOrRest, scaledTest, test } from '../../repeats.js';
import { conclave } from './child.js';
import { type Files, moduleWith, projectWith, runAll, TYPESCRIPT } from './user-project.js';

const WORKING: Readonly<Record<string, Files>> = {
  'TypeScript in an ESM project': { ...TYPESCRIPT, 'package.json': '{ "type": "module" }' },
  'TypeScript in a CommonJS project': { ...TYPESCRIPT, 'package.json': '{ "type": "commonjs" }' },
  'TypeScript with require': {
    'app.cts': "import inner = require('./inner'); export = { ...inner };",
    'inner.ts': moduleWith(''),
  },
  'JavaScript that imports TypeScript': {
    'app.mjs': moduleWith("import { Word } from './words.ts';", 'Word.Paid'),
    'words.ts': "export enum Word { Paid = 'paid' }",
  },
  'a module that logs and leaves a timer open': {
    'app.mjs': moduleWith("console.log('logged'); setInterval(() => {}, 1000);"),
  },
};

for (const [name, files] of firstOrRest(Object.entries(WORKING))) {
  scaledTest(`modules: every command runs ${name}`, async (t) => {
    const cwd = projectWith(t, files);
    for (const { code, stdout, stderr } of await runAll(files, { cwd })) {
      t.equal(code, 0, stderr);
      t.doesNotThrow(() => JSON.parse(stdout));
      t.equal(stderr.includes('logged'), name.includes('logs'));
    }
    t.match(readFileSync(join(cwd, 'charts/order.mmd'), 'utf8'), 'paid');
    t.equal(readFileSync(join(cwd, 'mr-out/mr-out-0'), 'utf8'), 'paid 1\n');
  });
}

test('modules: a filter runs its module once, and names the line of a load failure', async (t) => {
  const cwd = projectWith(t, {
    'app.mjs': moduleWith("console.log('loaded');"),
    'throws.mjs': "\nthrow new Error('no table');",
    'waits.mjs': '\nawait new Promise(() => {});',
  });
  const options = { cwd, stdin: 'a\t1\n', env: { CONCLAVE_LOAD_SECONDS: '0.001' } };
  const ended = await conclave(['mapreduce', 'reduce', 'app.mjs'], options);
  t.has(ended, { code: 0, stderr: 'loaded\n' });
  for (const file of ['throws.mjs', 'waits.mjs']) {
    const { code, stderr } = await conclave(['mapreduce', 'reduce', file], options);
    t.not(code, 0);
    t.match(stderr, `at ${file}:2`);
    t.notMatch(stderr, 'process.exit');
  }
});
