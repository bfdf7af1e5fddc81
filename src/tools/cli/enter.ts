/**
 * Loads the CLI. `serve`, `mapreduce --task` and the jobs of built-in apps load it from a single
 * bundle (see platform/bundle.ts).
 */
import { createRequire } from 'node:module';
import { fileURLToPath } from 'node:url';
import { bundle } from '../../runtime/platform/bundle.js';
import { BUILTIN_APPS } from '../../services/mapreduce/app.js';

type Run = typeof import('./run.js');

/** Runs the command line `words` (without the program name) and exits the process. */
export async function enter(words: readonly string[]): Promise<never> {
  const file = isBundled(words) ? bundle('serve') : undefined;
  const { runToExit } =
    file === undefined ? await import('./run.js') : (load(fileURLToPath(file)) as Run);
  return await runToExit(words);
}

function isBundled(words: readonly string[]): boolean {
  const at = words.findIndex((word) => !word.startsWith('-'));
  const [command, app = ''] = words.slice(at);
  const loadsNoModule = words.includes('--task') || BUILTIN_APPS.includes(app);
  return command === 'serve' || (command === 'mapreduce' && loadsNoModule);
}

const load = createRequire(import.meta.url);
