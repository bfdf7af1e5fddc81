/** Bundles sources in memory. Errors are thrown and not printed, with paths from the root. */
import { build } from 'esbuild';
import { ROOT } from './sources.mjs';

const SHARED = { absWorkingDir: ROOT, bundle: true, logLevel: 'silent', write: false };

export async function bundleText(options) {
  const { outputFiles } = await build({ ...SHARED, ...options });
  return outputFiles[0].text;
}
