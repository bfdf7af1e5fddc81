/**
 * Rebuilds the visualizer after each save, for `conclave playground` in a clone. The page is built
 * in memory, so other commands can use `dist/` meanwhile. The slower type check of `machines/` and
 * `actors/` follows the page, and does not hold back the reload.
 */
import { setTimeout as sleep } from 'node:timers/promises';
import { compile } from './compiler.mjs';
import { makePage } from './page.mjs';
import { PRODUCT, versionOf } from './sources.mjs';

/** Polling also sees a save by rename, and works on network disks and in containers. */
const POLL_MS = 200;
/** The type check leaves the CPU to the reloading browser for this long. */
const CHECK_DELAY_MS = 1000;

/** Describes an error of esbuild, or one that a chart has thrown while loading. */
function describe(error) {
  if (error?.errors === undefined) return String(error);
  const messages = error.errors.map(({ location: at, text }) => {
    return at ? `${at.file}:${at.line}:${at.column + 1}: ${text}\n  ${at.lineText.trim()}` : text;
  });
  return messages.join('\n');
}

/** Calls `publish(status, page?)` with each `BuildStatus`, until the signal is aborted. */
export async function watchSources(publish, signal) {
  let seen;
  let served = '';
  let checks = Promise.resolve();
  const checkTypes = async (version) => {
    await sleep(CHECK_DELAY_MS);
    if (version !== seen) return;
    const text = await compile('build/tsconfig.json').catch(String);
    if (text === '' || version !== versionOf(PRODUCT) || signal.aborted) return;
    publish({
      version,
      error: { title: 'The page runs your edit, but it has type errors.', text },
    });
  };
  for (; !signal.aborted; await sleep(POLL_MS)) {
    const version = versionOf(PRODUCT);
    if (version === seen) continue;
    seen = version;
    try {
      publish({ version }, await makePage(version));
      served = version;
      checks = checks.then(() => checkTypes(version));
    } catch (error) {
      const title = 'Your edit does not compile. The page still runs the previous code.';
      publish({ version: served, error: { title, text: describe(error) } });
    }
  }
}
