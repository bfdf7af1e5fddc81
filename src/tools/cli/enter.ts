/**
 * Loads the CLI. `serve` and `mapreduce --task` load it from a single bundle (see
 * platform/bundle.ts).
 */
import { createRequire } from 'node:module';
import { fileURLToPath } from 'node:url';
import { bundle } from '../../runtime/platform/bundle.js';

type Run = typeof import('./run.js');

/** Runs the command line `words` (without the program name) and exits the process. */
export async function enter(words: readonly string[]): Promise<never> {
  const command = words.find((word) => !word.startsWith('-'));
  const isBundled = command === 'serve' || (command === 'mapreduce' && words.includes('--task'));
  const file = isBundled ? bundle('serve') : undefined;
  const { runToExit } =
    file === undefined ? await import('./run.js') : (load(fileURLToPath(file)) as Run);
  return await runToExit(words);
}

const load = createRequire(import.meta.url);
