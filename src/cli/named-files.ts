/** Files that a command line names twice: what is written must not replace what is read. */
import { statSync } from 'node:fs';
import { resolve } from 'node:path';
import { MAY_IGNORE_CASE } from '../system.js';

/** Whether both names lead to one file, through links too. Devices hold nothing to lose. */
export function isSameFile(a: string, b: string): boolean {
  // The numbers of files on NTFS have more digits than a double.
  const [one, other] = [a, b].map((it) => statSync(it, { throwIfNoEntry: false, bigint: true }));
  if (one === undefined || other === undefined) return one === other && folded(a) === folded(b);
  return one.isFile() && one.dev === other.dev && one.ino === other.ino;
}

function folded(file: string): string {
  return MAY_IGNORE_CASE ? resolve(file).toLowerCase() : resolve(file);
}
