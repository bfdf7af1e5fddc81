// biome-ignore-all lint/suspicious/noExplicitAny: the machines are assembled at run time.
/**
 * Compares the exhaustive search with the real engine, on generated trees. A situation has the
 * state of each child that a check can reach, through `children` or through a context.
 */
import { t as suite } from 'tap';
import { stream } from '../../../../src/runtime/random/prng.js';
import { defineSystem } from '../../../../src/services/system/index.js';
import { explore } from '../../../../src/tools/system-sim/exhaustive/explore.js';
import { testSystem } from '../../../../src/tools/system-test/index.js';
import { scaledTest, seedsFrom } from '../../../repeats.js';
import { generateTree, TREE_EVENTS } from '../../../services/system/generated-tree.js';
import { NONE, search, x } from '../runs.js';

suite.setTimeout(300_000);

const BUDGET = 0.03;
const ENGINE_RUNS = 8;

function situationOf(snapshot: any): unknown {
  const { status, machine, value } = snapshot;
  if (machine === undefined) return [status, { ...snapshot }.context];
  const { steps, refs } = snapshot.context;
  const children = Object.values<any>(snapshot.children).filter((it) => it?.$child);
  const below = [...refs, ...children].map((it) => [it.id, situationOf(it.getSnapshot())]);
  return [status, value, steps, below];
}

/** The invariant notes each situation in `seen`, and fails in the forbidden one. */
function configOf(seed: number, seen: Set<string>, forbidden?: string) {
  const random = stream(seed, 'tree');
  const jobs = { work: x.fromPromise(async () => {}) };
  const parts = { jobs, note: () => {}, depth: 1 + (seed % 2), stepsMax: [3, 2, 1] };
  const machine = generateTree({ ...parts, random: (count) => random.below(count) });
  const persist = seed % 3 !== 0;
  const work = ({ choose }: any): void => {
    if (choose([false, true])) throw new Error('failed');
  };
  return {
    actors: { a: { machine, persist } },
    requests: { a: TREE_EVENTS.slice(0, 3).map((send) => ({ send, times: 1 })) },
    stubs: { work },
    faults: { ...NONE, crash: true, delay: true },
    invariant: ({ a }: any): boolean => {
      const situation = JSON.stringify(situationOf(a));
      seen.add(situation);
      return situation !== forbidden;
    },
  };
}

/** Sends each request once, between random pauses and restarts. */
async function runEngine(config: ReturnType<typeof configOf>, run: number): Promise<void> {
  const random = stream(run, 'engine');
  await using system: any = testSystem(defineSystem(config as any));
  const requests = [...config.requests.a];
  while (requests.length > 0) {
    const [request] = requests.splice(random.below(requests.length), 1);
    if ((await system.actors.a.getSnapshot()).status !== 'active') return;
    await system.actors.a.send({ type: request?.send });
    await system.advance(random.below(40));
    if (config.actors.a.persist && random.bernoulli(1, 3)) await system.restart('a');
  }
}

scaledTest(
  'generated trees: the search has each situation of the engine, and no other',
  async (t) => {
    const seeds = seedsFrom(1, { system: 4, extended: 24 });
    let finished = 0;
    for (const seed of seeds) {
      const [found, real] = [new Set<string>(), new Set<string>()];
      const result = explore(defineSystem(configOf(seed, found) as any), { budget: BUDGET });
      t.has(result, { reason: undefined, unconfirmed: 0 }, `seed ${seed}`);
      if (result.end !== 'finished') continue;
      finished++;
      t.same(search(configOf(seed, real), { seeds: ENGINE_RUNS }).failures, [], `seed ${seed}`);
      for (let run = 1; run <= ENGINE_RUNS; run++) await runEngine(configOf(seed, real), run);
      t.same([...real.difference(found)], [], `seed ${seed}: the search misses nothing`);
      // The real simulator replays each finding.
      const failing = defineSystem(configOf(seed, new Set(), [...found].at(-1)) as any);
      t.has(explore(failing, { budget: BUDGET }), { end: 'violation', unconfirmed: 0 }, `${seed}`);
    }
    t.ok(finished >= seeds.length / 4, `${finished} searches have finished`);
  },
);
