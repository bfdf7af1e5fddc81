/**
 * Scenario `kv-lab`: the replicated store for the visualizer, with a slow network and no random
 * faults. The user injects faults and can inspect and check the client history. It has the same
 * replicas and checkers as `kv`.
 */

import type { Scenario } from '../../sim/scenario.js';
import { settingWithin } from '../settings.js';
import { WATCHABLE } from '../watchable.js';
import { kvScenarioWith } from './kv.js';
import { labPlan } from './plan.js';

const CLIENTS = 3;

export const kvLab: Scenario = {
  ...kvScenarioWith((world) => {
    const number = (name: string): number => world.setting<number>(name);
    const settings = {
      electionMillis: settingWithin(world, 'electionMillis', 1),
      operationsPerMinute: number('operationsPerMinute'),
      readsPercent: settingWithin(world, 'readsPercent', 0, 100),
      snapshotBytes: number('snapshotBytes'),
    };
    return labPlan(settings, CLIENTS);
  }),
  name: 'kv-lab',
  description: 'The replicated store, slow enough to watch in the visualizer.',
  settings: {
    /** The total for all clients. With 0, only manual requests are sent. */
    operationsPerMinute: 240,
    readsPercent: 40,
    /** The minimum election timeout. The maximum is twice this value. */
    electionMillis: 300,
    /** The log size that triggers a snapshot. 0 disables snapshots. */
    snapshotBytes: 0,
  },
  network: WATCHABLE,
};
