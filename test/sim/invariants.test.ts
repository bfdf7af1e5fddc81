import { test } from 'tap';
import { SCENARIOS } from '../../src/tools/sim/index.js';
import { INVARIANTS, invariantIdOf } from '../../src/tools/sim/invariants.js';
import { namesOfChecks } from './check-names.js';

/** Oracles that hear of every event, and fail by the name of what they have found. */
const SILENT = ['raft', 'kv', 'redis', 'shards', 'shards.crashes'];

test('invariants: no check fails by a name that the register does not have', (t) => {
  const checks = namesOfChecks();
  t.ok(checks.size > 50, `${checks.size} names`);
  const unknown = [...checks].filter(([name]) => {
    return !SILENT.includes(name) && invariantIdOf(name) === undefined;
  });
  t.same(unknown, [], 'src/tools/sim/invariants.ts has a line for each');
  const promised = SCENARIOS.flatMap(({ caughtBy = {} }) => Object.values(caughtBy).flat());
  const missing = promised.filter((name) => invariantIdOf(name) === undefined);
  t.same(missing, [], 'nor does a bug of a zoo name another');
  t.end();
});

test('invariants: each that the register has is checked', (t) => {
  const checked = new Set([...namesOfChecks().keys()].map(invariantIdOf));
  const idle = [...INVARIANTS.keys()].filter((id) => !checked.has(id));
  t.same(idle, []);
  t.end();
});

test('invariants: a violation goes by its number, whoever saw it and when', (t) => {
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
