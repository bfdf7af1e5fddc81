/**
 * Scenario `shards-lab`: the sharded store without faults, on a network slow enough to watch. One
 * spare group can be joined interactively to see shards move. It uses the same replicas and
 * checkers as the `shards` scenario.
 */
import type { Scenario } from '../../sim/scenario.js';
import { WATCHABLE } from '../watchable.js';
import { labPlan } from './plan.js';
import { shardsScenarioWith } from './shards.js';

const CLIENTS = 2;

/** The number of groups is fixed instead of random. */
const { drawNodes: _, ...calm } = shardsScenarioWith((world) => {
  const number = (name: string): number => world.setting<number>(name);
  const joined = Math.min(world.nodes, Math.max(1, number('joined')));
  const shards = Math.min(64, Math.max(1, number('shards')));
  const [electionMillis, operationsPerMinute] = [
    number('electionMillis'),
    number('operationsPerMinute'),
  ];
  const isExample = world.setting<boolean>('example');
  return {
    ...labPlan({ shards, joined, electionMillis, operationsPerMinute }, isExample ? 0 : CLIENTS),
    isExample,
    checksOnlyCarts: isExample && world.setting<boolean>('checkOnlyCarts'),
  };
});

export const shardsLab: Scenario = {
  ...calm,
  name: 'shards-lab',
  description: 'The sharded store without faults, slow enough to watch groups join and leave.',
  settings: {
    shards: 6,
    /** Groups that have shards at the beginning. */
    joined: 2,
    /** The total for all clients. With 0 or `example`, only manual requests are sent. */
    operationsPerMinute: 240,
    /** The minimum election timeout. The maximum is twice this value. */
    electionMillis: 300,
    example: false,
    /** For the levels: skips the checks of a move's steps, so that a bug shows in a cart. */
    checkOnlyCarts: false,
  },
  network: WATCHABLE,
};
