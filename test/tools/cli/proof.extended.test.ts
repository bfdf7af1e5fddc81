import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { t as file, test } from 'tap';
import { conclave } from './child.js';

/** Five seconds of a processor, however busy it is. */
file.setTimeout(0);

test('proof: runs seeds, coverage and mutants, and writes a report', async (t) => {
  const out = join(t.testdir(), 'proof.md');
  const small = ['proof', '--scenario', 'exactly-once', '--quick'];
  const { code, stdout } = await conclave([...small, '--out', out, '--json']);
  t.equal(code, 0);
  const evidence = JSON.parse(stdout);
  const batches = [{ scenario: 'exactly-once', first: 1, last: 12 }];
  t.match(evidence.runs, { batches, failures: [], scenarios: [{ seeds: 12 }] });
  t.match(evidence.kills, [{ bug: 'answers-early', invariant: 'ledger.acknowledged' }]);
  t.ok(evidence.coverage.report.code.length > 0);
  const page = readFileSync(out, 'utf8');
  t.match(page, '| Seeds run | 12, 0 failures |');
  t.match(page, '| Injected bugs caught | 1 of 1 (100.0%) |');
});
