/** Checks the examples and the command lines of a document against this code. */
import { spawnSync } from 'node:child_process';
import { mkdirSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import type { Test } from 'tap';
import { helpOf } from '../tools/cli/in-process.js';
import { ROOT } from './documents.js';
import { commandLinesOf, examplesOf } from './examples.js';

function run(args: readonly string[], cwd: string): string {
  const options = { cwd, encoding: 'utf8' } as const;
  const { stdout, stderr, status } = spawnSync(process.execPath, args, options);
  return status === 0 ? stdout : `exit ${status}\n${stdout}${stderr}`;
}

/** Runs each example that has an output. `document` is a relative path, unique to the caller. */
export function checkExamples(t: Test, document: string, markdown: string): void {
  // Inside the package, so that `import 'conclave'` finds it, but outside the folders of the build,
  // which other tests copy.
  const home = join(ROOT, 'dist/manual-examples', document);
  rmSync(home, { recursive: true, force: true });
  const { files, outputs } = examplesOf(markdown);
  if (files.size > 0) mkdirSync(home, { recursive: true });
  for (const [name, content] of files) writeFileSync(join(home, name), content);
  for (const [name, output] of outputs) t.equal(run([name], home), output, `${document}: ${name}`);
}

/** Checks that each command line names a command and options that exist. */
export function checkCommandLines(t: Test, document: string, markdown: string): void {
  for (const words of commandLinesOf(markdown)) {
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
