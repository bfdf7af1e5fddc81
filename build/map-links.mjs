/**
 * Blanks the links to source maps before `npm pack`, and restores them afterward. Debuggers need
 * the links in a clone. The package has no maps, so bundlers would warn about each link.
 *
 *     node build/map-links.mjs remove | restore
 *
 * Only the text of the last comment is overwritten. Each file keeps its size and permissions, and
 * is valid at every moment, so running programs and other packs are not disturbed.
 */
import { closeSync, openSync, writeSync } from 'node:fs';
import { posix } from 'node:path';
import { contentOf, filesIn, PRODUCT, ROOT } from './sources.mjs';

function rewriteLink(map) {
  const file = map.slice(0, -'.map'.length);
  const link = `\n//# sourceMappingURL=${posix.basename(map)}`;
  const blank = '\n//'.padEnd(link.length);
  const [from, to] = process.argv[2] === 'restore' ? [blank, link] : [link, blank];
  const position = contentOf(file).lastIndexOf(from);
  if (position < 0) return;
  const fd = openSync(ROOT + file, 'r+');
  writeSync(fd, to, position);
  closeSync(fd);
}

const files = [...PRODUCT, 'bench', 'bundles'].flatMap((folder) => filesIn(`dist/${folder}`));
const maps = files.filter((it) => it.endsWith('.map'));
// An installed package can be packed again. It has no maps, and no build to wait for.
if (maps.length > 0) {
  const { withLock } = await import('./lock.mjs');
  await withLock('dist/stamps/lock', () => maps.forEach(rewriteLink));
}
