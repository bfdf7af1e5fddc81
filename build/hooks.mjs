/**
 * The scripts that package managers run: `node build/hooks.mjs prepare | prepack | postpack`.
 * `prepare` builds after an installation in a clone, including the temporary clone for a git URL.
 * It is the only script that Yarn 1 and `npm install --global` run there.
 */
import { existsSync } from 'node:fs';

const { env } = process;
/** npm sets this variable while it installs the dependencies of a temporary clone. */
const isGitUrl = Boolean(env._PACOTE_NO_PREPARE_);
const isGlobal = env.npm_config_global === 'true' || env.npm_config_location === 'global';
const GLOBAL_GIT_URL =
  'Conclave cannot be installed globally from a git URL: npm would link the command to a ' +
  'temporary clone, and then delete the clone.\n' +
  "Run 'npm pack URL', and then 'npm install --global FILE' with the file that it writes.";

// An installed package can be packed again. It has no sources, and needs no changes.
if (existsSync(new URL('../src/', import.meta.url))) {
  // `if-stale.mjs` would take the argument for a program.
  const [hook] = process.argv.splice(2);
  if (isGitUrl && isGlobal) {
    console.error(GLOBAL_GIT_URL);
    process.exit(1);
  }
  const { finishPacking, startPacking } = await import('./packing.mjs');
  if (hook === 'postpack') finishPacking();
  else await import('./if-stale.mjs');
  // npm packs a temporary clone without running `prepack`.
  if (hook === 'prepack' || (hook === 'prepare' && isGitUrl)) await startPacking();
}
