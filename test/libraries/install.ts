/** Installs the Redis-based libraries that only the tests in this folder need. */
import { execFile } from 'node:child_process';
import { cpSync, existsSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';

export const run = promisify(execFile);
export const ROOT = fileURLToPath(new URL('../../..', import.meta.url));
export const SOURCES = join(ROOT, 'test/libraries');
/** Where they are installed, so that nothing that looks through the sources finds them. */
export const FOLDER = join(ROOT, 'dist/libraries');

/** Installs what a folder's lock file names, with that folder's files, into another. */
export async function install(sources = SOURCES, folder = FOLDER): Promise<void> {
  const lock = join(folder, 'package-lock.json');
  const before = existsSync(lock) ? readFileSync(lock, 'utf8') : '';
  cpSync(sources, folder, { recursive: true });
  const isThere = existsSync(join(folder, 'node_modules/.package-lock.json'));
  if (isThere && readFileSync(lock, 'utf8') === before) return;
  await run('npm', ['ci', '--ignore-scripts', '--no-audit', '--no-fund'], { cwd: folder });
}
