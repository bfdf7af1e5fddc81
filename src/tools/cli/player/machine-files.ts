/** Searches the text of a folder for machines, and lists the files on a page. Nothing is run. */
import { join } from 'node:path';
import { globSync } from 'tinyglobby';
import { sourceText } from '../../../runtime/loader/sources.js';
import { ConclaveError } from '../../../runtime/support/errors.js';
import { galleryWith } from '../../charts/gallery.js';
import { escapeXml } from '../../charts/xml.js';

const SOURCES = '**/*.{js,mjs,cjs,jsx,ts,mts,cts,tsx,vue,svelte}';
const IGNORED = ['**/{node_modules,dist,build,coverage}/**', '**/*.{d.ts,min.js}'];
const CALL_OUTSIDE_COMMENT = /^(?![ \t]*(\/\/|\* )).*\bcreateMachine(\s*[(<]| as )/m;
const TEST_FILE = /\.(test|spec|stories)\./;

/** Returns the files that call `createMachine`, with tests last. Throws if there are none. */
export function machineFilesIn(folder: string): string[] {
  const files = globSync(SOURCES, { cwd: folder, ignore: IGNORED })
    .map((it) => join(folder, it))
    .filter((it) => CALL_OUTSIDE_COMMENT.test(sourceText(it)))
    .sort()
    .sort((a, b) => Number(TEST_FILE.test(a)) - Number(TEST_FILE.test(b)));
  if (files.length > 0) return files;
  const advice = "name another folder, or the machine's file";
  throw new ConclaveError('INPUT', `no file in '${folder}' calls createMachine(); ${advice}`);
}

/** Each link leads to the subfolder that has the file's index as its name. */
export async function fileListPage(files: readonly string[]): Promise<string> {
  const items = files.map((file, at) => `<li><a href="${at}/">${escapeXml(file)}</a></li>`);
  const list =
    '<div class="pane file-list"><h2>Choose a file</h2>' +
    `<p>These files create a machine. Only the file that you choose runs.</p><ul>${items.join('')}`;
  return (await galleryWith([])).replace('<main>', (tag) => `${tag}${list}</ul></div>`);
}
