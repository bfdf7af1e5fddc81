/** The three subjects that the visualizer teaches, and the example runs that teach them. */
import type { SimAction } from '../../sim/index.js';
import type { Setup } from '../model/player.js';

export const COURSES = ['Raft', 'MapReduce', 'sharding'] as const;
export type Course = (typeof COURSES)[number];

export function courseOf({ scenario }: Setup): Course {
  if (scenario.startsWith('mapreduce')) return 'MapReduce';
  return scenario.startsWith('shards') ? 'sharding' : 'Raft';
}

/** Counts the words of three sentences on three workers. */
export const EXAMPLE_JOB: Setup = {
  scenario: 'mapreduce-lab',
  seed: '13',
  isCalm: true,
  settings: { example: true },
};

/** Four shards of shopping carts. Groups 1 and 2 own them, and any further group can join. */
export function exampleStore(groups: number, settings: Setup['settings'] = {}): Setup {
  return {
    scenario: 'shards-lab',
    seed: '7',
    nodes: groups,
    isCalm: true,
    settings: { example: true, shards: 4, ...settings },
  };
}

/** Enough time for the example store to elect its leaders and fill its carts. */
export const STORE_START_MICROS = 2_000_000;

export function asks(type: string, more: Readonly<Record<string, unknown>>): SimAction {
  return { type: 'ask', request: { type, ...more } };
}
