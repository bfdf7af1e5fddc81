import { spawnSync } from 'node:child_process';
import { mkdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { isSelected, scaledTest, test } from '../repeats.js';
import { helpOf } from '../tools/cli/in-process.js';
import { DOCUMENTS, ROOT } from './documents.js';
import { commandLinesOf, examplesOf } from './examples.js';

const read = (name: string): string => readFileSync(join(ROOT, name), 'utf8');

function run(args: readonly string[], cwd: string): string {
  const options = { cwd, encoding: 'utf8' } as const;
  const { stdout, stderr, status } = spawnSync(process.execPath, args, options);
  return status === 0 ? stdout : `exit ${status}\n${stdout}${stderr}`;
}

scaledTest('documents: each example runs and prints what it says', async (t) => {
  // Inside the package, so that `import 'conclave'` finds it, but outside the folders of the build,
  // which other tests copy.
  const folder = join(ROOT, 'dist/manual-examples');
  rmSync(folder, { recursive: true, force: true });
  for (const document of DOCUMENTS.filter((it) => isSelected(it, DOCUMENTS))) {
    const { files, outputs } = examplesOf(read(document));
    const home = join(folder, document);
    if (files.size > 0) mkdirSync(home, { recursive: true });
    for (const [name, content] of files) writeFileSync(join(home, name), content);
    for (const [name, output] of outputs)
      t.equal(run([name], home), output, `${document}: ${name}`);
  }
});

test('documents: each command line names a command and options that exist', async (t) => {
  for (const document of DOCUMENTS) {
    for (const words of commandLinesOf(read(document))) {
      // `npm start` gives other options to the demo.
      const [first = '--help'] = words;
      const name = first.startsWith('-') ? 'demo' : first;
      const command = /^(-h|-v|--help|--version)$/.test(first) ? [] : [name];
      const help = helpOf(...command);
      // The argument after `--on-option` belongs to the batch system.
      const own = words.filter((_, at) => words[at - 1] !== '--on-option');
      for (const option of own.filter((word) => word.startsWith('--'))) {
        t.match(help, option, `${document}: ${words.join(' ')}`);
      }
    }
  }
});
