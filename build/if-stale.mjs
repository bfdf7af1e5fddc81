/**
 * Builds if a source has changed, and then runs the given program, if any. Every npm script that
 * needs the build starts with this command:
 *
 *     node build/if-stale.mjs dist/src/cli/main.js bench --overview
 *
 * The tests are built only if the first argument is `--tests`, or `CONCLAVE_BUILD_TESTS` is 1.
 *
 * The program runs in this process, so it receives signals directly and its uptime includes the
 * build. The build writes to standard error, which keeps the program's output clean.
 *
 * `npm start` runs this file only if it exists, because a deployment may consist of just `dist/`,
 * `node_modules/` and `package.json`.
 */
import { existsSync } from 'node:fs';
import { fileURLToPath } from 'node:url';

const hasFlag = process.argv[2] === '--tests';
if (hasFlag) process.argv.splice(2, 1);
const withTests = hasFlag || process.env.CONCLAVE_BUILD_TESTS === '1';

// The package has no sources and no build steps. A deployed clone may lack them too.
if (existsSync(new URL('../src/', import.meta.url))) {
  const shell = process.ppid;
  const { buildIfStale, exitWithFailure } = await import('./steps.mjs');
  await buildIfStale({ withTests }).catch(exitWithFailure);
  // npm forwards SIGTERM only to its shell. A server that started now would be an orphan.
  if (process.env.npm_lifecycle_script !== undefined && process.ppid !== shell) process.exit(1);
}
if (process.argv.length > 2) {
  const program = new URL(`../${process.argv[2]}`, import.meta.url);
  process.argv.splice(1, 2, fileURLToPath(program));
  await import(program.href);
}
