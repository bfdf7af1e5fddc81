/** Runs `conclave playground`. In a clone, `build/playground.mjs` supplies a page per save. */

import { untilAborted } from '../../../runtime/support/aborted.js';
import { ConclaveError } from '../../../runtime/support/errors.js';
import { readPage } from '../../live/page-file.js';
import type { Content } from '../../live/page-server.js';
import { type BuildStatus, STATUS_PATH } from '../../viz/model/build-status.js';
import type { ExitCode } from '../command.js';
import type { PlaygroundInvocation } from '../commands/playground.js';
import { servePage } from '../serve-page.js';
import { hashOf } from './run-viz.js';

/** The path is relative to this module's place in `dist/`. */
const WATCHER = '../../../../../build/playground.mjs';

interface Watcher {
  watchSources(
    publish: (status: BuildStatus, page?: string) => void,
    signal: AbortSignal,
  ): Promise<void>;
}

export async function runPlayground(invocation: PlaygroundInvocation): Promise<ExitCode> {
  const { operands, values, output, signal } = invocation;
  const [file] = operands;
  if (file !== undefined) return (await import('./serve-file.js')).serveFile(file, invocation);
  const path = hashOf({ ...values, replay: undefined });
  const watcher = await loadWatcher();
  if (watcher === undefined) output.note('Without the build tools, the page does not reload.');
  const contents =
    watcher === undefined
      ? new Map([['/', readPage()]])
      : await watchedContents(watcher, invocation);
  const server = await servePage({ port: values.port, open: values.open, contents, path }, output);
  await untilAborted(signal);
  await server.close();
  return 0;
}

/** Resolves with undefined in the package, and in a clone without development dependencies. */
async function loadWatcher(): Promise<Watcher | undefined> {
  try {
    return await import(new URL(WATCHER, import.meta.url).href);
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === 'ERR_MODULE_NOT_FOUND') return undefined;
    throw error;
  }
}

/** Resolves when the first page is built. The map then changes with each save. */
function watchedContents(
  watcher: Watcher,
  { output, signal }: PlaygroundInvocation,
): Promise<Map<string, Content>> {
  const contents = new Map<string, Content>();
  return new Promise((resolve, reject) => {
    const publish = (status: BuildStatus, page?: string): void => {
      const isFirst = contents.size === 0;
      contents.set(STATUS_PATH, { type: 'application/json', body: JSON.stringify(status) });
      if (page !== undefined) contents.set('/', { type: 'text/html; charset=utf-8', body: page });
      if (status.error === undefined) {
        output.note(isFirst ? 'Watching machines/, actors/ and src/.' : 'Rebuilt the page.');
        resolve(contents);
      } else if (isFirst) reject(new ConclaveError('INPUT', status.error.text));
      else output.warn(status.error.text);
    };
    // The watcher ends only if the command is interrupted.
    void watcher.watchSources(publish, signal).then(() => reject(signal.reason));
  });
}
