import { test } from 'tap';
import { knownFaults } from '../../src/tools/scenarios/known-faults.js';
import { INVARIANTS } from '../../src/tools/sim/invariants.js';
import { ROOT } from './documents.js';
import { References } from './references.js';

const faults = knownFaults().map(({ code }) => code);
const references = new References(ROOT, [...faults, ...INVARIANTS.keys()]);
test('comments and strings: every reference has a target', (t) => {
  const lost = [...references.sources].map(([path, text]) => {
    return [path, references.lostIn(text)] as const;
  });
  t.same(Object.fromEntries(lost.filter(([, names]) => names.length > 0)), {});
  t.end();
});

test('references: every kind of broken reference is detected', (t) => {
  const lost = (text: string): string[] => references.lostIn(text);
  t.same(lost('/** One a turn (MANUAL § 4). */'), ['§ 4', 'MANUAL']);
  t.same(lost('/**\n * It ends (MANUAL\n * § 4.2).\n */'), ['§ 4.2', 'MANUAL']);
  t.same(lost('// Mended (§ 10): it waits.'), ['§ 10']);
  t.same(lost("test('page: it waits (7, 8–10)', (t) => {"), ["test('page: it waits (7, 8–10)'"]);
  t.same(lost("const reason = 'It waits (MANUAL J4).';"), ['MANUAL J4']);
  t.same(lost("const reason = 'It waits (J99).';"), ['J99']);
  t.same(lost('// As it was asked for (S12, S99).'), ['S99']);
  t.same(lost('next(); // See `turns/no-such.ts`.'), ['turns/no-such.ts']);
  t.same(lost("source: 'docs/inside/rules.md#known-fables'"), [
    'docs/inside/rules.md#known-fables',
  ]);
  t.same(lost("source: 'docs/inside/rules.md#known-faults, J4'"), []);
  t.same(lost("source: 'docs/inside/rules.md#known-faults, J4, J99'"), ['J99']);
  t.same(lost('// Written for the PLANNER.'), ['PLANNER']);
  t.same(lost('// Raft §5.3 and §7 (S12; J4), `machines/step.ts`, the README, Node.js.'), []);
  t.end();
});
