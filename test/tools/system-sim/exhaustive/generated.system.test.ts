/** Compares the exhaustive search with a naive search and with the seeds, on generated systems. */
import { t as suite, type Test } from 'tap';
import { DeadMessages } from '../../../../src/tools/system-sim/exhaustive/dead-messages.js';
import { Moves } from '../../../../src/tools/system-sim/exhaustive/moves.js';
import { Nodes } from '../../../../src/tools/system-sim/exhaustive/nodes.js';
import { scaledTest, seedsFrom, test } from '../../../repeats.js';
import { FAULT_FIELDS, generateBlueprint } from './blueprint.js';
import { compareSearches, type Verdict } from './comparison.js';

suite.setTimeout(300_000);

const SEEDS = seedsFrom(1, { system: 50, extended: 400 });

scaledTest('generated systems: all searches agree, and no seed sees more', async (t) => {
  const verdicts: Verdict[] = [];
  for (const seed of SEEDS) {
    const comparison = compareSearches(generateBlueprint(seed), seed);
    verdicts.push(...comparison.verdicts);
    t.same(comparison.disagreements, [], `seed ${seed}`);
  }
  for (const verdict of ['complete', 'fails', 'failsByFaults']) {
    const share = verdicts.filter((it) => it === verdict).length / verdicts.length;
    t.ok(share > 0.15, `${Math.round(100 * share)}% of the verdicts are '${verdict}'`);
  }
});

test('generated systems: each fault is on, off, and limited to some actors', async (t) => {
  const blueprints = SEEDS.map(generateBlueprint);
  for (const field of FAULT_FIELDS) {
    const kinds = blueprints.map(({ faults: { [field]: allowed }, actors }) => {
      if (!Array.isArray(allowed)) return String(allowed);
      return allowed.length > 0 && allowed.length < actors.length ? 'some' : 'other';
    });
    for (const kind of ['true', 'false', 'some']) t.ok(kinds.includes(kind), `${field}: ${kind}`);
  }
});

/** Replaces a method until the test ends. */
function replaceMethod<T, K extends keyof T>(t: Test, owner: T, name: K, method: T[K]): void {
  const original = owner[name];
  owner[name] = method;
  t.teardown(() => {
    owner[name] = original;
  });
}

/** Each wrong reduction, with a seed whose system reveals it. */
const WRONG_REDUCTIONS: Record<string, { readonly seed: number; inject(t: Test): void }> = {
  'a dropped message is never audited': {
    seed: 31,
    inject: (t) => replaceMethod(t, DeadMessages.prototype, 'audit', () => true),
  },
  'an echo is left out': {
    seed: 81,
    inject(t) {
      const { of } = Moves.prototype;
      replaceMethod(t, Moves.prototype, 'of', function (this: Moves, node, memory) {
        return { ...of.call(this, node, memory), echo: [] };
      });
    },
  },
  'each inbox is a set, as if all messages were lasting': {
    seed: 274,
    inject(t) {
      const { plus } = Nodes.prototype;
      replaceMethod(t, Nodes.prototype, 'plus', function (this: Nodes, node, message) {
        return node.inbox.includes(message) ? node : plus.call(this, node, message);
      });
    },
  },
};

for (const [name, { seed, inject }] of Object.entries(WRONG_REDUCTIONS)) {
  test(`generated systems: the comparison fails if ${name}`, async (t) => {
    const blueprint = generateBlueprint(seed);
    t.same(compareSearches(blueprint, seed).disagreements, [], `seed ${seed}`);
    inject(t);
    t.match(compareSearches(blueprint, seed).disagreements.join(), 'only the naive search found');
  });
}
