/** Runs the TypeScript compiler. Unused code is no error here: `npm run check` reports it. */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { text } from 'node:stream/consumers';
import { ROOT } from './sources.mjs';

export const TSC = 'node_modules/typescript-7/bin/tsc';
/** The diagnostics of `noUnusedLocals` and `noUnusedParameters`. */
const UNUSED = /^.*: error TS(6133|6138|6192|6196|6198|6199|6205):/;

/** Resolves with the errors, or with '' if there are none. Rejects if the compiler crashes. */
export async function compile(project) {
  const words = [TSC, '-p', project, '--pretty', 'false'];
  const child = spawn(process.execPath, words, { cwd: ROOT, stdio: ['ignore', 'pipe', 'inherit'] });
  const [printed, [code]] = await Promise.all([text(child.stdout), once(child, 'close')]);
  if (code === 0) return '';
  if (printed === '') throw new Error("The compiler did not finish. Have you run 'npm ci'?");
  // The further lines of a diagnostic are indented.
  const diagnostics = printed.trimEnd().split(/\n(?=\S)/);
  return diagnostics.filter((it) => !UNUSED.test(it)).join('\n');
}
