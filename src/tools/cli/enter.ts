/** Loads the CLI, from its bundle if the command is in it (see platform/bundle.ts). */
import { createRequire } from 'node:module';
import { fileURLToPath } from 'node:url';
import { BUNDLED_COMMANDS, bundle } from '../../runtime/platform/bundle.js';

type Run = typeof import('./run.js');

/** Runs the command line `words` (without the program name) and exits the process. */
export async function enter(words: readonly string[]): Promise<never> {
  const command = words.find((word) => !word.startsWith('-'));
  const isBundled = command === undefined || BUNDLED_COMMANDS.includes(command);
  const file = isBundled ? bundle('cli') : undefined;
  const { runToExit } =
    file === undefined ? await import('./run.js') : (load(fileURLToPath(file)) as Run);
  return await runToExit(words);
}

const load = createRequire(import.meta.url);
