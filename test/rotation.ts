/** Selects the quarter of the injected bugs that the system suite checks. */
import { spawnSync } from 'node:child_process';
import { ROOT } from '../../suites.js';

/**
 * Returns 0 to 3: `BUG_QUARTER` if it is set, and otherwise a value from the number of commits. Any
 * four commits in a row therefore check all bugs. Without git, the result is 0.
 */
export function bugQuarter(): number {
  const given = process.env['BUG_QUARTER'];
  if (given === undefined) {
    const git = spawnSync('git', ['rev-list', '--count', 'HEAD'], { cwd: ROOT, encoding: 'utf8' });
    return git.status === 0 ? Number(git.stdout) % 4 : 0;
  }
  if (!/^[0-3]$/.test(given)) throw new Error(`BUG_QUARTER must be 0, 1, 2 or 3, not '${given}'`);
  return Number(given);
}
