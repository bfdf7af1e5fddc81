/** Bundles in memory. A repeated call parses only the files that have changed. */
import { context } from 'esbuild';
import { ROOT } from './sources.mjs';

const SHARED = { absWorkingDir: ROOT, bundle: true, logLevel: 'silent', write: false };
const contexts = new Map();

/** Returns the code. Calls with the same key must have the same esbuild options. */
export async function bundleText(key, options) {
  if (!contexts.has(key)) contexts.set(key, await context({ ...SHARED, ...options }));
  const { outputFiles } = await contexts.get(key).rebuild();
  return outputFiles[0].text;
}

/** Lets the process exit. */
export async function closeBundler() {
  for (const it of contexts.values()) await it.dispose();
}
