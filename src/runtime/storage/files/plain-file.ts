/** Distinguishes a file that has a name of its own from a device, a pipe or an open descriptor. */
import { statSync } from 'node:fs';
import { resolve } from 'node:path';

/** These paths name a descriptor. Its file may be regular, but has another name or none. */
const DESCRIPTOR = /^\/(dev\/(fd\/\d+|stdout|stderr)|proc\/[^/]+\/fd\/\d+)$/;

/** Whether a path is missing or a regular file, so that a rename can replace it. */
export function isPlainFile(path: string): boolean {
  if (DESCRIPTOR.test(resolve(path))) return false;
  return statSync(path, { throwIfNoEntry: false })?.isFile() !== false;
}
