/** Kills servers 100 times and measures the recovery time. Needs an idle machine. */
import { t as file, test } from 'tap';
import { killServers } from './kills.js';

file.setTimeout(0);

test('serve --join: no kill loses a write, or stops writes for 3 s', async (t) => {
  const gaps = await killServers(t, Number(process.env['CONCLAVE_KILLS'] ?? 100));
  t.ok(Math.max(...gaps) < 3000, `the longest gap: ${Math.max(...gaps)} ms`);
});
