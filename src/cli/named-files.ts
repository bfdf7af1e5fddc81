/** Detects two paths that name the same file, so that an output does not overwrite an input. */
import { statSync } from 'node:fs';
import { resolve } from 'node:path';
import { MAY_IGNORE_CASE } from '../platform/system.js';

/**
 * Whether both paths resolve to one file, following links. Devices such as /dev/null never match.
 */
export function isSameFile(a: string, b: string): boolean {
  // NTFS file ids do not fit in a double, so read them as bigint.
  const [one, other] = [a, b].map((it) => statSync(it, { throwIfNoEntry: false, bigint: true }));
  if (one === undefined || other === undefined) return one === other && folded(a) === folded(b);
  return one.isFile() && one.dev === other.dev && one.ino === other.ino;
}

function folded(file: string): string {
  return MAY_IGNORE_CASE ? resolve(file).toLowerCase() : resolve(file);
}
