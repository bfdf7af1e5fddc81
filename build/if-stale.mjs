/**
 * Builds if a source has changed, and then runs the given program, if any. Every npm script that
 * needs the build starts with this command:
 *
 *     node build/if-stale.mjs dist/src/cli/main.js bench --overview
 *
 * The program runs in this process, so it receives signals directly and its uptime includes the
 * build. The build writes to standard error, which keeps the program's output clean.
 *
 * `npm start` runs this file only if it exists, because a deployment may consist of just `dist/`,
 * `node_modules/` and `package.json`.
 */
import { existsSync } from 'node:fs';
import { fileURLToPath } from 'node:url';

// The package has no sources and no build steps. A deployed clone may lack them too.
if (existsSync(new URL('../src/', import.meta.url))) {
  const shell = process.ppid;
  const { buildIfStale } = await import('./steps.mjs');
  await buildIfStale().catch((error) => {
    console.error(`${error.message}\nThe build failed.`);
    process.exit(1);
  });
  // npm forwards SIGTERM only to its shell. A server that started now would be an orphan.
  if (process.env.npm_lifecycle_script !== undefined && process.ppid !== shell) process.exit(1);
}
if (process.argv.length > 2) {
  const program = new URL(`../${process.argv[2]}`, import.meta.url);
  process.argv.splice(1, 2, fileURLToPath(program));
  await import(program.href);
}
