// biome-ignore-all lint/suspicious/noExplicitAny: the machines are assembled at run time.
/** Small systems for the tests of the seed search. */
import { defineSystem, peer, type SystemConfig } from '../../../src/services/system/index.js';
import { simulate } from '../../../src/tools/sim-api/index.js';
import { searchScenario } from '../../../src/tools/system-sim/scenario.js';
import { x } from './runs.js';

/** Returns the distinct failures of the first seeds. */
export function failuresOf(config: SystemConfig<any>, seeds = 30): string[] {
  const scenario = searchScenario(defineSystem({ lossy: true, ...config }));
  const runs = Array.from({ length: seeds }, (_, seed) => simulate({ scenario, seed }));
  return [...new Set(runs.flatMap(({ violations }) => violations[0]?.detail ?? []))];
}

/** Sends the numbers from 1 to 6, one each day. */
export const source = x.createMachine({
  context: { n: 0 },
  initial: 'sending',
  states: {
    sending: {
      entry: [
        x.assign(({ context }: any) => ({ n: context.n + 1 })),
        x.sendTo(peer('sink'), ({ context }: any) => ({ type: 'n', ...context, at: Date.now() })),
      ],
      after: {
        86400000: { guard: ({ context }: any) => context.n < 6, target: 'sending', reenter: true },
      },
    },
  },
});
/** It changes its initial context in place, which must not leak into a restart or another seed. */
const sink = x.createMachine({
  context: { got: [] },
  on: {
    n: {
      actions: ({ context, event }: any) =>
        context.got.push({ ...event, age: Date.now() - event.at }),
    },
  },
});
export const actors = { source: { machine: source, persist: true }, sink: { machine: sink } };

export function ticker(more: object = {}) {
  const states = { on: { after: { 10: { target: 'on', reenter: true } } } };
  return { machine: x.createMachine({ context: {}, initial: 'on', states, ...more }) };
}
