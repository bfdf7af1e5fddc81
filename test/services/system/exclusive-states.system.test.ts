/** Compares `mayOverlap` with XState's behavior on random machines. */
// biome-ignore-all lint/suspicious/noExplicitAny: the machines are assembled at run time.
import { test } from 'tap';
import * as xstate from 'xstate';
import { stream } from '../../../src/runtime/random/prng.js';
import { hasOverlap, mayOverlap } from '../../../src/runtime/xstate/exclusive-states.js';

const x: any = xstate;
const SEED = Number(process.env['SEED'] ?? 1);

test(`exclusive states: XState enters them only if mayOverlap says so (SEED=${SEED})`, async (t) => {
  const counts = { overlapping: 0, cleared: 0, missed: 0 };
  for (let run = 0; run < Number(process.env['RUNS'] ?? 300); run++) {
    const random = stream(SEED, `machine ${run}`);
    const all: any[] = [];
    const stateOf = (id: string, depth: number): any => {
      const state: any = { id, on: {} };
      all.push(state);
      if (depth === 3 || (depth > 0 && random.bernoulli(1, 3))) return state;
      state.states = { a: stateOf(`${id}a`, depth + 1), b: stateOf(`${id}b`, depth + 1) };
      if (random.bernoulli(1, 3)) state.type = 'parallel';
      else state.initial = 'a';
      if (!random.bernoulli(1, 2)) return state;
      state.states.h = { id: `${id}h`, type: 'history', history: random.pick(['deep', 'shallow']) };
      all.push(state.states.h);
      return state;
    };
    const root = stateOf('m', 0);
    const targetOf = () => `#${random.pick(all.slice(1)).id}`;
    const types = ['p', 'q', 'r', 's', 't', 'u'];
    for (const type of [...types, ...types]) {
      const target = random.bernoulli(1, 20) ? [targetOf(), targetOf()] : targetOf();
      random.pick(all.filter((it) => it.on)).on[type] = { target, reenter: random.bernoulli(1, 4) };
    }
    const machine = x.createMachine(root);
    let [snapshot] = x.initialTransition(machine);
    let overlaps = false;
    for (let step = 0; step < 25 && !overlaps; step++) {
      [snapshot] = x.transition(machine, snapshot, { type: random.pick(types) });
      overlaps = hasOverlap(snapshot);
    }
    if (!mayOverlap(machine)) counts[overlaps ? 'missed' : 'cleared']++;
    else if (overlaps) counts.overlapping++;
  }
  t.ok(counts.missed === 0 && counts.cleared > 0 && counts.overlapping > 0, JSON.stringify(counts));
});
