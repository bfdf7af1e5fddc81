import { availableParallelism } from 'node:os';
import { test } from 'tap';
import { conclave } from '../cli/child.js';

test('shrink: the median injected bug needs at most 5 faults and 5 operations', async (t) => {
  const jobs = String(availableParallelism());
  const { stdout } = await conclave(['sim', '--bug', 'all', '--shrink', '--jobs', jobs, '--json']);
  const { medians } = JSON.parse(stdout);
  t.comment(JSON.stringify(medians));
  t.ok(medians.faults <= 5, `${medians.faults} faults`);
  t.ok(medians.operations <= 5, `${medians.operations} operations`);
});
