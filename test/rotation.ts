/**
 * Spreads the slow cases of a test file over consecutive commits. The number of commits selects the
 * cases, or 0 without git. `ROTATION` replaces that number, and `ROTATION=all` runs every case.
 */
import { spawnSync } from 'node:child_process';
import type { Test } from 'tap';
import { ROOT } from './suites.js';

function commitCount(): string {
  const git = spawnSync('git', ['rev-list', '--count', 'HEAD'], { cwd: ROOT, encoding: 'utf8' });
  return git.status === 0 ? git.stdout.trim() : '0';
}

/**
 * Returns a function that accepts one in `parts` of the case numbers. Any `parts` commits in a row
 * run all cases. The file's output says how to repeat the selection.
 */
export function rotation(file: Test, parts: number): (number: number) => boolean {
  const given = process.env['ROTATION'] ?? commitCount();
  if (given === 'all') return () => true;
  if (!/^\d+$/.test(given)) throw new Error(`ROTATION must be a number or 'all', not '${given}'`);
  const part = Number(given) % parts;
  file.comment(`note: 1 in ${parts} of the slow cases ran. To repeat them, set ROTATION=${part}.`);
  return (number) => number % parts === part;
}
