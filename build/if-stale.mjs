/**
 * Runs a built program, and builds first only if a source is newer than the build:
 *
 *     node build/if-stale.mjs dist/src/cli/main.js bench --overview
 *
 * The program runs in this process, so it receives signals directly and its uptime includes the
 * build. The build writes to standard error, which keeps the program's output clean.
 */
import { spawnSync } from 'node:child_process';
import { readdirSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath, pathToFileURL } from 'node:url';

const ROOT = fileURLToPath(new URL('../', import.meta.url));
const SOURCES = ['machines', 'actors', 'src', 'bench', 'build'];
/** The last step of every build writes this file. */
const LAST_OUTPUT = 'dist/bundles/serve.cjs';

const changedMs = (path) => statSync(join(ROOT, path), { throwIfNoEntry: false })?.mtimeMs ?? 0;

const [program] = process.argv.splice(2, 1);
const builtMs = changedMs(LAST_OUTPUT);
const inputs = SOURCES.flatMap((folder) => {
  const names = readdirSync(join(ROOT, folder), { recursive: true });
  return names.filter((name) => /\.[cm]?[jt]s$/.test(name)).map((name) => join(folder, name));
});
// If the compiler has run alone, the bundles are out of date.
inputs.push('package.json', 'dist/tsconfig.tsbuildinfo');
if (changedMs(program) === 0 || inputs.some((path) => changedMs(path) > builtMs)) {
  console.error('The sources have changed. Building…');
  const options = { cwd: ROOT, shell: true, stdio: ['ignore', 2, 2] };
  const { status } = spawnSync('npm run --silent build', options);
  if (status !== 0) process.exit(status ?? 1);
}
await import(pathToFileURL(join(ROOT, program)).href);
