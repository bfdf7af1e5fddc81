/** Which timers fire after a random series of deploys, without any host. */
import { test } from 'tap';
import { stream } from '../../../../src/runtime/random/prng.js';
import type { ActorTree } from '../../../../src/services/durable/xstate/actor-tree.js';
import type { Untyped } from '../fixtures.js';
import { generateReleases, machineOfRelease, pick, timersOf } from '../histories/releases.js';
import { fireUntil } from './fire-until.js';
import { definitionOf, restored, started } from './trees.js';

test('each generated timer fires once, and new numbers are never refused', async (t) => {
  t.setTimeout(0);
  const count = Number(process.env['SEEDS'] ?? 60);
  for (let seed = 0; seed < count; seed++) {
    const random = stream(seed, 'timer edits');
    const focus = pick(random, ['numbers', 'moves', 'timers', 'timers', 'details'] as const);
    const releases = generateReleases(random, 4, focus);
    let tree: ActorTree | undefined;
    let names: string[] = [];
    for (const [position, release] of releases.entries()) {
      const m = machineOfRelease({ release, position, hasPlainActions: false, nowMs: () => 0 });
      const definition = definitionOf({}, { machines: { m } });
      try {
        tree = fireUntil(tree ? restored(tree, { definition }) : started(definition), 1_000);
        names = timersOf(release).map(({ name }) => name);
      } catch (error) {
        if (focus === 'numbers' || !/ambiguous/.test(String(error))) t.error(error, `seed ${seed}`);
      }
    }
    const { log } = fireUntil(tree as ActorTree, Infinity).snapshot.context;
    const wrong = names.filter(
      (name) => log.filter((it: Untyped) => it.name === name).length !== 1,
    );
    t.same(wrong, [], `seed ${seed}`);
  }
});
