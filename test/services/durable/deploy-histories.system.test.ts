/** Checks the four guarantees of a deploy on generated histories. `SEEDS` sets their number. */
import type { Test } from 'tap';
import { scaledTest, seedsFrom, test } from '../../repeats.js';
import { describeHistory, generateHistory, type History, shrink } from './histories/history.js';
import { FOCUSES, type Focus } from './histories/releases.js';
import { runHistory } from './histories/run.js';

/** Each of these histories broke a guarantee in release 0.5.0. */
const SEEDS_OF_FAULTS = {
  'the check announces a rollback': 7,
  'the check predicts the stuck instances': 54,
  'no event is ignored': 56,
  'no timer fires early': 11,
  'no timer fires twice': 31,
  'a change of numbers is accepted': 190,
  'a read changes no instance': 142,
  'a message that its sender ignores blocks nothing': 140,
  'no instance is suspended without a step of another release': 76,
};

/** Each of these histories needs the edits of its focus. */
const FOCUSED_SEEDS: readonly (readonly [focus: Focus, seed: number, claim: string])[] = [
  ['renames', 5, 'a renamed state keeps no event that its sender ignores'],
  ['guards', 32, 'an edited handler loses no event'],
  ['guards', 58, 'the check predicts a message that waits in a timer'],
  ['builds', 3, 'another build keeps no event'],
  ['numbers', 4, 'new numbers and a new state id are accepted'],
  ['moves', 5, 'a timer that passes another one does not take its place'],
  ['service', 64, "a rollback loses none of a service's messages"],
];

async function check(t: Test, seed: number, focus: Focus = 'general'): Promise<void> {
  const generated = generateHistory(seed, focus);
  const [found] = await runHistory(generated);
  const name = `seed ${seed} (${focus})`;
  if (found === undefined) return void t.pass(name);
  const violationOf = async (history: History) =>
    (await runHistory(history)).find(({ kind }) => kind === found.kind);
  const smallest = await shrink(generated, async (it) => !!(await violationOf(it)));
  const detail = `${(await violationOf(smallest))?.detail}\n${describeHistory(smallest)}`;
  t.fail(`${name} breaks guarantee ${found.guarantee}: ${found.kind}`, { detail });
}

scaledTest('sim: generated histories of deploys keep the four guarantees', async (t) => {
  const first = Number(process.env['FIRST_SEED'] ?? 1_001);
  for (const seed of seedsFrom(first, { system: 2 * FOCUSES.length, extended: 200 })) {
    await check(t, seed, FOCUSES[seed % FOCUSES.length]);
  }
});

for (const [fault, seed] of Object.entries(SEEDS_OF_FAULTS)) {
  test(`sim: in the history of seed ${seed}, ${fault}`, (t) => check(t, seed));
}

for (const [focus, seed, claim] of FOCUSED_SEEDS) {
  test(`sim: in the history of seed ${seed} (${focus}), ${claim}`, (t) => check(t, seed, focus));
}

test('the shrinker keeps only the steps that a failure needs', async (t) => {
  const hasEmit = async ({ steps }: History) => steps.some(({ type }) => type === 'emit');
  const { steps, releases } = await shrink(generateHistory(1), hasEmit);
  t.same([steps.map(({ type }) => type), releases.flatMap(({ parts }) => parts)], [['emit'], []]);
});
