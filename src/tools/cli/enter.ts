/** Loads the CLI, from a bundle if one has the command (see platform/bundle.ts). */
import { createRequire } from 'node:module';
import { fileURLToPath } from 'node:url';
import { bundleOfCommand } from '../../runtime/platform/bundle.js';

type Cli = typeof import('./run.js') & typeof import('./commands.js');

/** Runs the command line `words` (without the program name) and exits the process. */
export async function enter(words: readonly string[]): Promise<never> {
  const file = bundleOfCommand(words);
  const { runToExit, COMMANDS }: Cli =
    file === undefined
      ? { ...(await import('./run.js')), ...(await import('./commands.js')) }
      : load(fileURLToPath(file));
  return await runToExit(words, COMMANDS);
}

const load = createRequire(import.meta.url);
