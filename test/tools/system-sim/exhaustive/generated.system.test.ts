/** Compares the exhaustive search with a naive search and with the seeds, on generated systems. */
import { t as suite, type Test } from 'tap';
import { Attempt } from '../../../../src/tools/system-sim/exhaustive/attempt.js';
import { CheckResults, FAILED } from '../../../../src/tools/system-sim/exhaustive/check-results.js';
import { DeadMessages } from '../../../../src/tools/system-sim/exhaustive/dead-messages.js';
import { FaultRules } from '../../../../src/tools/system-sim/exhaustive/fault-rules.js';
import { Histories } from '../../../../src/tools/system-sim/exhaustive/histories.js';
import { Moves } from '../../../../src/tools/system-sim/exhaustive/moves.js';
import { Nodes } from '../../../../src/tools/system-sim/exhaustive/nodes.js';
import { Roster } from '../../../../src/tools/system-sim/exhaustive/roster.js';
import { JUMP_MICROS } from '../../../../src/tools/system-sim/exhaustive/state.js';
import { Transitions } from '../../../../src/tools/system-sim/exhaustive/transitions.js';
import {
  firstOrRest,
  HAS_REPEATS,
  isSelected,
  scaledTest,
  seedsFrom,
  test,
} from '../../../repeats.js';
import { rotation } from '../../../rotation.js';
import {
  FAULT_FIELDS,
  FEATURES,
  type Feature,
  generateBlueprint,
  generateWith,
  withReliableLinks,
} from './blueprint.js';
import { compareSearches, compareWithEngine, type Verdict } from './comparison.js';

suite.setTimeout(300_000);

const isInTurn = HAS_REPEATS ? rotation(suite, 4) : () => true;
const seedsOf = (counts: Parameters<typeof seedsFrom>[1]) => seedsFrom(1, counts).filter(isInTurn);
const SEEDS = seedsOf({ system: 25, extended: 400 });

scaledTest('generated systems: all searches agree, and no seed sees more', async (t) => {
  const verdicts: Verdict[] = [];
  for (const seed of SEEDS) {
    const comparison = compareSearches(generateBlueprint(seed), seed);
    verdicts.push(...comparison.verdicts);
    t.same(comparison.disagreements, [], `seed ${seed}`);
  }
  // The system suite checks the generator, because its seeds do not change with the commit.
  if (HAS_REPEATS) return;
  for (const verdict of ['complete', 'fails', 'failsByFaults']) {
    const share = verdicts.filter((it) => it === verdict).length / verdicts.length;
    t.ok(share > 0.15, `${Math.round(100 * share)}% of the verdicts are '${verdict}'`);
  }
});

for (const feature of FEATURES) {
  scaledTest(
    `generated systems: the searches also agree with the feature '${feature}'`,
    async (t) => {
      for (const seed of seedsOf({ system: 2, extended: 100 })) {
        t.same(
          compareSearches(generateWith(feature, seed), seed).disagreements,
          [],
          `seed ${seed}`,
        );
      }
    },
  );
}

scaledTest('generated systems: the search has all runs under a concurrency limit', async (t) => {
  for (const seed of seedsOf({ system: 7, extended: 50 })) {
    t.same(await compareWithEngine(generateWith('retries', seed), seed), [], `seed ${seed}`);
  }
});

scaledTest('generated systems: the searches also agree on reliable and mixed links', async (t) => {
  for (const seed of seedsOf({ system: 5, extended: 150 })) {
    const blueprint = withReliableLinks(generateBlueprint(seed), seed);
    t.same(compareSearches(blueprint, seed).disagreements, [], `seed ${seed}`);
  }
  for (const feature of FEATURES) {
    for (const seed of seedsOf({ system: 1, extended: 20 })) {
      const blueprint = withReliableLinks(generateWith(feature, seed), seed);
      t.same(compareSearches(blueprint, seed).disagreements, [], `${feature}, seed ${seed}`);
    }
  }
});

scaledTest('generated systems: the searches also agree if the machines are children', async (t) => {
  // The events that a child emits have no listener, so a child cannot be a client.
  for (const [at, feature] of FEATURES.filter((it) => it !== 'calls').entries()) {
    for (const seed of isSelected(feature, ['inPlace', 'restarts']) ? [1, 2] : []) {
      const flat = generateWith(feature, seed);
      const linked = at % 3 === 0 ? withReliableLinks(flat, seed) : flat;
      const blueprint = { ...linked, depth: 1 + ((at + seed) % 2) };
      t.same(compareSearches(blueprint, seed).disagreements, [], `${feature}, seed ${seed}`);
      if (feature === 'retries') t.same(await compareWithEngine(blueprint, seed), []);
    }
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

interface InjectedBug {
  /** These select a system that reveals the bug. */
  readonly seed: number;
  readonly feature?: Feature;
  readonly hasReliableLinks?: boolean;
  /** The start of the disagreement. Default: the naive search has found another situation. */
  readonly finding?: string;
  inject(t: Test): void;
}

const INJECTED_BUGS: Record<string, InjectedBug> = {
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
  'a link without losses counts as lossy, so that a crash has no downtime': {
    seed: 1,
    feature: 'downtime',
    inject: (t) => replaceMethod(t, FaultRules.prototype, 'mayMissMessages', () => false),
  },
  'a crash loses the reliable messages that wait for the actor': {
    seed: 1,
    feature: 'downtime',
    hasReliableLinks: true,
    finding: 'the simulator has not confirmed',
    inject(t) {
      const { afterCrash } = Nodes.prototype;
      replaceMethod(t, Nodes.prototype, 'afterCrash', function (this: Nodes, before, mode) {
        return { ...afterCrash.call(this, before, mode), inbox: [] };
      });
    },
  },
  'reliable messages are lost while time passes': {
    seed: 5,
    feature: 'clock',
    hasReliableLinks: true,
    inject(t) {
      const { afterTime } = Nodes.prototype;
      replaceMethod(t, Nodes.prototype, 'afterTime', function (this: Nodes, node, micros) {
        return this.of({ ...afterTime.call(this, node, micros), inbox: [] });
      });
    },
  },
  'time makes no long jump': {
    seed: 12,
    feature: 'clock',
    inject(t) {
      const { list } = Transitions.prototype;
      replaceMethod(
        t,
        Transitions.prototype,
        'list',
        function (this: Transitions, state, kind, all) {
          list.call(this, state, kind, all);
          if (all.at(-1) === JUMP_MICROS.long) all.pop();
        },
      );
    },
  },
  'a random number has only one value': {
    seed: 1,
    feature: 'random',
    inject(t) {
      const { fork } = Attempt.prototype;
      replaceMethod(t, Attempt.prototype, 'fork', function (this: Attempt, call, run) {
        return fork.call(this, call, run).slice(0, 1) as never;
      });
    },
  },
  'a stub gets its input as it is after later steps': {
    seed: 28,
    feature: 'inPlace',
    finding: 'the simulator has not confirmed',
    inject(t) {
      const { afterStep } = Nodes.prototype;
      replaceMethod(t, Nodes.prototype, 'afterStep', function (this: Nodes, before, step) {
        const invokes = before?.invokes.map((it, at) => {
          return it.kind === 'job' && step.result.invokes.includes(at) ? undefined : it;
        });
        return afterStep.call(this, before && { ...before, invokes: invokes as never }, step);
      });
    },
  },
  'a call that is not linearizable is left out': {
    seed: 1,
    feature: 'calls',
    finding: 'only the naive search fails: linearizable',
    inject(t) {
      const { after } = Histories.prototype;
      replaceMethod(t, Histories.prototype, 'after', function (this: Histories, id, ...rest) {
        const next = after.call(this, id, ...rest);
        return next === FAILED ? id : next;
      });
    },
  },
  'the limit of a request is ignored': {
    seed: 6,
    feature: 'requests',
    finding: 'the simulator has not confirmed',
    inject(t) {
      const { of } = Nodes.prototype;
      replaceMethod(t, Nodes.prototype, 'of', function (this: Nodes, parts) {
        return of.call(this, { ...parts, requested: [] });
      });
    },
  },
  'a request waits until no message is in flight to its receiver': {
    seed: 1,
    feature: 'requests',
    inject(t) {
      const { of } = Moves.prototype;
      replaceMethod(t, Moves.prototype, 'of', function (this: Moves, node, memory) {
        const lists = of.call(this, node, memory);
        const counted = lists.counted.filter(({ action }) => action.kind !== 'request');
        return node.inbox.length === 0 ? lists : { ...lists, counted };
      });
    },
  },
  'the stored members start before any other move, in one order': {
    seed: 10,
    feature: 'restarts',
    inject(t) {
      const { list } = Transitions.prototype;
      replaceMethod(
        t,
        Transitions.prototype,
        'list',
        function (this: Transitions, state, kind, all) {
          list.call(this, state, kind, all);
          const first = state.nodes.findIndex(({ isStored }) => isStored);
          if (first >= 0) all.push(...all.splice(0).filter((it) => Object(it).actor === first));
        },
      );
    },
  },
  'membersMax is ignored': {
    seed: 15,
    feature: 'members',
    finding: 'the simulator has not confirmed',
    inject: (t) => replaceMethod(t, Roster.prototype, 'isFull', () => false),
  },
  'a finished member never expires': {
    seed: 1,
    feature: 'expiry',
    inject(t) {
      const { of } = Moves.prototype;
      replaceMethod(t, Moves.prototype, 'of', function (this: Moves, node, memory) {
        const lists = of.call(this, node, memory);
        return node.local.expiry === undefined ? lists : { ...lists, counted: [] };
      });
    },
  },
  'choose takes three samples, like a random number': {
    seed: 1,
    feature: 'choose',
    inject(t) {
      replaceMethod(t, Attempt.prototype, 'pick', function (this: Attempt, count) {
        return Math.floor((count * this.uint32()) / 2 ** 32);
      });
    },
  },
  "an attempt's timeout holds back a longer timer": {
    seed: 1,
    feature: 'retries',
    inject(t) {
      const { of } = Moves.prototype;
      replaceMethod(t, Moves.prototype, 'of', function (this: Moves, node, memory) {
        const lists = of.call(this, node, memory);
        const counted = lists.counted.filter(({ action }) => {
          return action.kind !== 'timer' || action.at === node.timers[0]?.at;
        });
        return { ...lists, counted };
      });
    },
  },
  'within is ignored': {
    seed: 12,
    feature: 'within',
    finding: 'only the naive search passes',
    inject: (t) => replaceMethod(t, CheckResults.prototype, 'isWithin', () => true),
  },
  'the invariant does not run outside of within': {
    seed: 2,
    feature: 'within',
    finding: 'only the naive search fails',
    inject(t) {
      const { run } = CheckResults.prototype;
      replaceMethod(
        t,
        CheckResults.prototype,
        'run',
        function (this: CheckResults, purpose, actors, memory) {
          return this.isWithin(actors, memory) ? run.call(this, purpose, actors, memory) : memory;
        },
      );
    },
  },
  'a condition of sometimes is overlooked': {
    seed: 3,
    finding: 'only the naive search reaches',
    inject(t) {
      const { run } = CheckResults.prototype;
      replaceMethod(t, CheckResults.prototype, 'run', function (this: CheckResults, ...given) {
        const memory = run.apply(this, given);
        this.hits.length = 0;
        return memory;
      });
    },
  },
};

for (const [name, bug] of firstOrRest(Object.entries(INJECTED_BUGS))) {
  scaledTest(`generated systems: the comparison fails if ${name}`, async (t) => {
    const { seed, feature, finding = 'only the naive search found' } = bug;
    const lossy = feature ? generateWith(feature, seed) : generateBlueprint(seed);
    const blueprint = bug.hasReliableLinks ? withReliableLinks(lossy, seed) : lossy;
    t.same(compareSearches(blueprint, seed).disagreements, [], `seed ${seed}`);
    bug.inject(t);
    t.match(compareSearches(blueprint, seed).disagreements.join(), finding);
  });
}
