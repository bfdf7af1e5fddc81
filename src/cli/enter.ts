/** Where a command line goes: the main thread of a server or a task loads one file (bundle.ts). */
import { createRequire } from 'node:module';
import { fileURLToPath } from 'node:url';
import { bundle } from '../bundle.js';

type Run = typeof import('./run.js');

/** Runs `words` (without the program's name) and ends the process. */
export async function enter(words: readonly string[]): Promise<never> {
  const command = words.find((word) => !word.startsWith('-'));
  const isBundled = command === 'serve' || (command === 'mapreduce' && words.includes('--task'));
  const file = isBundled ? bundle('serve') : undefined;
  const { runToExit } =
    file === undefined ? await import('./run.js') : (load(fileURLToPath(file)) as Run);
  return await runToExit(words);
}

const load = createRequire(import.meta.url);
