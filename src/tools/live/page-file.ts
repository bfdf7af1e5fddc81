/** Reads the built visualizer, which is a single self-contained HTML file. */
import { readFileSync } from 'node:fs';
import { posix } from 'node:path';
import { pathToFileURL } from 'node:url';
import { ConclaveError } from '../../runtime/support/errors.js';
import { ELECTIONS_HASH } from '../viz/model/shared-moment.js';
import type { Content } from './page-server.js';

export const PAGE = new URL('../../../playground/index.html', import.meta.url);

/** Returns the visualizer's address for a link in this file. It survives moving the project. */
export function playgroundLink(file: string): string {
  const { pathname } = new URL('.', pathToFileURL(file));
  // A relative address cannot lead to another Windows drive.
  const hasSameRoot = pathname.split('/')[1] === PAGE.pathname.split('/')[1];
  return hasSameRoot ? posix.relative(pathname, PAGE.pathname) : PAGE.href;
}

/** Returns the address of the election time view for a link in this file. It needs no server. */
export function electionViewLink(file: string): string {
  return playgroundLink(file) + ELECTIONS_HASH;
}

/** Throws `INPUT` if the visualizer has not been built. */
export function readPage(): Content {
  try {
    return { type: 'text/html; charset=utf-8', body: readFileSync(PAGE) };
  } catch (cause) {
    throw new ConclaveError('INPUT', "the visualizer is not built; run 'npm run build'", { cause });
  }
}

/** Returns the visualizer for the address of a running system, where it needs a token to start. */
export function readServerPage(): Content {
  const page = readPage();
  return { ...page, body: Buffer.from(page.body.toString().replace('<body', '<body data-server')) };
}

/** Returns a copy of the visualizer that opens at the end of this trace. */
export function pageWithTrace(trace: string): string {
  const page = readPage().body.toString();
  const end = page.lastIndexOf('</body>');
  // In JSON, `<` occurs only within strings. Escaping it keeps users' text from ending the element.
  const escaped = trace.replaceAll('<', '\\u003c');
  const data = `<script type="application/jsonl" id="trace">${escaped}</script>`;
  return page.slice(0, end) + data + page.slice(end);
}
