/**
 * Scenario `shards-lab`: the sharded store without faults, on a network slow enough to watch. One
 * spare group can be joined interactively to see shards move. It uses the same replicas and
 * checkers as the `shards` scenario.
 */

import type { Scenario } from '../../sim/scenario.js';
import { settingWithin } from '../settings.js';
import { WATCHABLE } from '../watchable.js';
import { labPlan } from './plan.js';
import { shardsScenarioWith } from './shards.js';

const CLIENTS = 2;
const JOINED = 2;

/** The number of groups is fixed instead of random. */
const { drawNodes: _, ...calm } = shardsScenarioWith((world) => {
  // A store with a single group accepts the default too.
  const joinedMax = Math.max(world.nodes, JOINED);
  const joined = Math.min(world.nodes, settingWithin(world, 'joined', 1, joinedMax));
  const shards = settingWithin(world, 'shards', 1, 64);
  const electionMillis = settingWithin(world, 'electionMillis', 1);
  const operationsPerMinute = world.setting<number>('operationsPerMinute');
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
    joined: JOINED,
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
