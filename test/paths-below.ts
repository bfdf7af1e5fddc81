/** Lists a folder's files with the path syntax that documents and imports use. */
import { readdirSync } from 'node:fs';
import { slashed } from '../src/runtime/platform/system.js';

/** Files and folders at any depth: with `/` and in one order, on every system. */
export function pathsBelow(folder: string): string[] {
  return (readdirSync(folder, { recursive: true }) as string[]).map(slashed).sort();
}
