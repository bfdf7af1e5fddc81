import { test } from 'tap';
import { INVARIANTS, invariantIdOf } from '../../../src/tools/sim/invariants.js';
import { SCENARIOS } from '../../../src/tools/sim-api/index.js';
import { namesOfChecks } from './check-names.js';

/** These run after every event, and report violations under more specific names, or none. */
const SILENT = ['raft', 'shards.crashes', 'mapreduce.inputs'];

test('invariants: every check reports a registered invariant', (t) => {
  const checks = namesOfChecks();
  t.ok(checks.size > 50, `${checks.size} names`);
  const unknown = [...checks].filter(([name]) => {
    return !SILENT.includes(name) && invariantIdOf(name) === undefined;
  });
  t.same(unknown, [], 'src/tools/sim/invariants.ts has a line for each');
  const promised = SCENARIOS.flatMap(({ caughtBy = {} }) => Object.values(caughtBy).flat());
  const missing = promised.filter((name) => invariantIdOf(name) === undefined);
  t.same(missing, [], 'injected bugs name only registered invariants');
  t.end();
});

test('invariants: every registered invariant has a check', (t) => {
  const checked = new Set([...namesOfChecks().keys()].map(invariantIdOf));
  const idle = [...INVARIANTS.keys()].filter((id) => !checked.has(id));
  t.same(idle, []);
  t.end();
});

test('invariants: the id of a violation does not depend on its scenario or phase', (t) => {
  for (const name of ['S14', 'kv.S14', 'final.S14']) t.equal(invariantIdOf(name), 'S14');
  t.equal(invariantIdOf('raft.S6b'), 'S6b');
  t.equal(invariantIdOf('ledger.once'), 'ledger.once');
  for (const name of ['S0', 'mine.S14b', 'constructor', ''])
    t.equal(invariantIdOf(name), undefined);
  for (const [id, { name, says }] of INVARIANTS) {
    t.match(says, /^[A-Z].*\.$/, `${id} is a sentence`);
    t.match(name, /^[a-z][a-z -]+$/, `${id} has a name`);
  }
  t.end();
});
