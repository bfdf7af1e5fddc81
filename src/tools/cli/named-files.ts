/** Detects two paths that name the same file, so that an output does not overwrite an input. */
import { fstatSync, statSync } from 'node:fs';
import { resolve } from 'node:path';
import { isatty } from 'node:tty';
import { MAY_IGNORE_CASE } from '../../runtime/platform/system.js';

/**
 * Whether both paths resolve to one file, following links. Devices such as /dev/null never match.
 */
export function isSameFile(a: string, b: string): boolean {
  // NTFS file ids do not fit in a double, so read them as bigint.
  const [one, other] = [a, b].map((it) => statSync(it, { throwIfNoEntry: false, bigint: true }));
  if (one === undefined || other === undefined) return one === other && folded(a) === folded(b);
  return one.isFile() && one.dev === other.dev && one.ino === other.ino;
}

/**
 * Whether a path, such as /dev/stdout, names the file, pipe or terminal that a descriptor has open.
 * Other devices, such as /dev/null, never match.
 */
export function isOpenAs(file: string, fd: number): boolean {
  try {
    const [named, open] = [statSync(file, { bigint: true }), fstatSync(fd, { bigint: true })];
    const isSame = open.ino !== 0n && named.ino === open.ino && named.dev === open.dev;
    return isSame && (!open.isCharacterDevice() || isatty(fd));
  } catch {
    return false;
  }
}

function folded(file: string): string {
  return MAY_IGNORE_CASE ? resolve(file).toLowerCase() : resolve(file);
}
