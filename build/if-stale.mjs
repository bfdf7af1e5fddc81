/**
 * Builds if a source has changed, and then runs the given program, if any. Every npm script that
 * needs the build starts with this command:
 *
 *     node build/if-stale.mjs dist/src/cli/main.js bench --overview
 *
 * The program runs in this process, so it receives signals directly and its uptime includes the
 * build. The build writes to standard error, which keeps the program's output clean.
 */
import { existsSync } from 'node:fs';
import { fileURLToPath } from 'node:url';

// The package has no sources, and only this file of `build/`.
if (existsSync(new URL('steps.mjs', import.meta.url))) {
  const { buildIfStale } = await import('./steps.mjs');
  await buildIfStale().catch((error) => {
    console.error(`${error.message}\nThe build failed.`);
    process.exit(1);
  });
}
if (process.argv.length > 2) {
  const program = new URL(`../${process.argv[2]}`, import.meta.url);
  process.argv.splice(1, 2, fileURLToPath(program));
  await import(program.href);
}
