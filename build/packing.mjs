/**
 * Makes the two changes by which the package differs from a clone, and undoes them after packing.
 *
 * - The package has no `prepare` script, because npm would ask users to approve it.
 * - The package has no links to source maps. It lacks the maps, so bundlers would warn.
 *
 * Each change overwrites a few bytes. A file keeps its size and permissions, and is valid at every
 * moment, so running programs are not disturbed.
 */
import { closeSync, openSync, writeSync } from 'node:fs';
import { posix } from 'node:path';
import { withLock } from './lock.mjs';
import { contentOf, filesIn, PRODUCT, ROOT } from './sources.mjs';

const LOCK = 'dist/stamps/lock';
const PREPARE = { file: 'package.json', clone: '"prepare":', packed: '"ignored":' };

function overwrite(file, from, to) {
  const position = contentOf(file).lastIndexOf(from);
  if (position < 0) return;
  const fd = openSync(ROOT + file, 'r+');
  writeSync(fd, to, position);
  closeSync(fd);
}

function mapLinks() {
  const files = [...PRODUCT, 'bench', 'bundles'].flatMap((folder) => filesIn(`dist/${folder}`));
  const maps = files.filter((it) => it.endsWith('.map'));
  return maps.map((map) => {
    const link = `\n//# sourceMappingURL=${posix.basename(map)}`;
    return { file: map.slice(0, -'.map'.length), clone: link, packed: '\n//'.padEnd(link.length) };
  });
}

export function startPacking() {
  return withLock(LOCK, () => {
    for (const { file, clone, packed } of [PREPARE, ...mapLinks()]) overwrite(file, clone, packed);
  });
}

/** npm skips `postpack` if packing fails, so every script calls this before it builds. */
export function finishPacking() {
  if (!contentOf(PREPARE.file).includes(PREPARE.packed)) return;
  for (const { file, clone, packed } of [...mapLinks(), PREPARE]) overwrite(file, packed, clone);
}
