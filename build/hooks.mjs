/**
 * The scripts `prepare` and `prepack`, which build the package. Package managers run `prepare`
 * after an installation in a clone, including the temporary clone for a git URL. Yarn runs only
 * `prepack` before it packs.
 */
const { env } = process;
/** npm sets this variable while it installs the dependencies of a temporary clone. */
const isGitUrl = Boolean(env._PACOTE_NO_PREPARE_);
const isGlobal = env.npm_config_global === 'true' || env.npm_config_location === 'global';
const GLOBAL_GIT_URL =
  'Conclave cannot be installed globally from a git URL: npm would link the command to a ' +
  'temporary clone, and then delete the clone.\n' +
  "Run 'npm pack URL', and then 'npm install --global FILE' with the file that it writes.";

if (isGitUrl && isGlobal) {
  console.error(GLOBAL_GIT_URL);
  process.exit(1);
}
await import('./if-stale.mjs');
