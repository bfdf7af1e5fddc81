/**
 * Removes the links to source maps before `npm pack`, and restores them afterward. Debuggers need
 * the links in a clone. The package has no maps, so bundlers would warn about each link.
 *
 *     node build/map-links.mjs remove | restore
 */
import { renameSync, writeFileSync } from 'node:fs';
import { posix } from 'node:path';
import { contentOf, filesIn, PRODUCT, ROOT } from './sources.mjs';

const LINK = /(?<=^|\n)\/\/# sourceMappingURL=.*\n?$/;

const files = [...PRODUCT, 'bench', 'bundles'].flatMap((folder) => filesIn(`dist/${folder}`));
for (const map of files.filter((it) => it.endsWith('.map'))) {
  const file = map.slice(0, -'.map'.length);
  const link = process.argv[2] === 'restore' ? `//# sourceMappingURL=${posix.basename(map)}` : '';
  // A running program must not load a partial file.
  const temporary = `${ROOT}dist/map-links.${process.pid}.tmp`;
  writeFileSync(temporary, String(contentOf(file)).replace(LINK, '') + link);
  renameSync(temporary, ROOT + file);
}
