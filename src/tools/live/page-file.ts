/** Reads the built visualizer, which is a single self-contained HTML file. */
import { readFileSync } from 'node:fs';
import { ConclaveError } from '../../runtime/support/errors.js';
import type { Content } from './page-server.js';

const PAGE = new URL('../../../playground/index.html', import.meta.url);

/** Throws `INPUT` if the visualizer has not been built. */
export function readPage(): Content {
  try {
    return { type: 'text/html; charset=utf-8', body: readFileSync(PAGE) };
  } catch (cause) {
    throw new ConclaveError('INPUT', "the visualizer is not built; run 'npm run build'", { cause });
  }
}
