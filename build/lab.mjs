/** `npm run lab`. Only `--threads` builds the tests, which have the variants on worker threads. */
if (process.argv.includes('--threads')) {
  const { buildIfStale, exitWithFailure } = await import('./steps.mjs');
  await buildIfStale({ withTests: true }).catch(exitWithFailure);
  await import(new URL('../dist/test/conformance/lab.js', import.meta.url).href);
} else {
  const script = new URL('../dist/src/tools/cli/lab/npm-script.js', import.meta.url);
  const { main } = await import(script.href);
  await main('lab');
}
