/** Makes a copy of the visualizer that contains a user's Raft or system. */
import { existsSync, mkdirSync, mkdtempSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { basename, dirname, join, resolve } from 'node:path';
import { pathToFileURL } from 'node:url';
import { isGoCode, type UserCode } from '../../labs/user-raft.js';
import { readPage } from '../../live/page-file.js';
import { OWN_CODE_ID, type OwnCodeData } from '../../viz/model/build-status.js';
import { folderOf } from './go/course-folder.js';

export function pageWithCode(data: OwnCodeData): string {
  // The visualizer compiles the user's code. That code still cannot fetch from other origins.
  const page = readPage().body.toString().replace('script-src ', "script-src 'unsafe-eval' ");
  const end = page.lastIndexOf('</body>');
  // In JSON, `<` occurs only within strings. Escaping it keeps users' text from ending the element.
  const json = JSON.stringify(data).replaceAll('<', '\\u003c');
  const element = `<script type="application/json" id="${OWN_CODE_ID}">${json}</script>`;
  return page.slice(0, end) + element + page.slice(end);
}

/**
 * Writes the visualizer into `.conclave/` next to the file, and returns its address. Each failure
 * replaces the last copy, so a browser tab only needs a reload.
 */
export function writeRaftPage(file: string, code: UserCode): string {
  const name = basename(resolve(file));
  const page = pageWithCode({ name, code });
  const write = (folder: string): string => {
    const ignored = join(folder, '.gitignore');
    mkdirSync(folder, { recursive: true });
    if (!existsSync(ignored)) writeFileSync(ignored, '*\n');
    const path = join(folder, `${name}.html`);
    writeFileSync(path, page);
    return pathToFileURL(path).href;
  };
  try {
    return write(join(isGoCode(code) ? folderOf(file) : dirname(file), '.conclave'));
  } catch {
    // The file's folder is read-only.
    return write(mkdtempSync(join(tmpdir(), 'conclave-lab-')));
  }
}
