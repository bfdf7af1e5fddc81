/**
 * Scenario `kv-lab`: the replicated store for the visualizer, with a slow network and no random
 * faults. The user injects faults and can inspect and check the client history. It has the same
 * replicas and checkers as `kv`.
 */
import type { Scenario } from '../../scenario.js';
import { WATCHABLE } from '../watchable.js';
import { kvScenarioWith } from './kv.js';
import { labPlan } from './plan.js';

const CLIENTS = 3;

export const kvLab: Scenario = {
  ...kvScenarioWith((world) => {
    const number = (name: string): number => world.setting<number>(name);
    const settings = {
      electionMillis: number('electionMillis'),
      operationsPerMinute: number('operationsPerMinute'),
      readsPercent: number('readsPercent'),
      snapshotBytes: number('snapshotBytes'),
    };
    return labPlan(settings, CLIENTS);
  }),
  name: 'kv-lab',
  description: 'The replicated store, slow enough to watch in the visualizer.',
  settings: {
    /** By all clients together; 0: only what somebody asks for. */
    operationsPerMinute: 240,
    readsPercent: 40,
    /** The shortest election time-out; the longest is twice that. */
    electionMillis: 300,
    /** A snapshot when the log has so many bytes; 0: never. */
    snapshotBytes: 0,
  },
  network: WATCHABLE,
};
