/**
 * Scenario `raft-lab`: Raft for the visualizer, with production settings and a slow network. The
 * user chooses the load, the options and an injected bug. It has the same nodes and checker as
 * `raft`, but no targeted faults.
 */

import { DEFAULT_OPTIONS } from '../../../../machines/raft/state.js';
import type { Scenario, World } from '../../sim/scenario.js';
import { settingWithin } from '../settings.js';
import { WATCHABLE } from '../watchable.js';
import type { RaftPlan } from './plan.js';
import { raftScenarioWith } from './raft.js';

const MILLI = 1000;
/** Two clients share the load. */
const CLIENTS = 2;

export const raftLab: Scenario = {
  ...raftScenarioWith(planOf),
  name: 'raft-lab',
  description: 'Raft with production settings, slow enough to watch in the visualizer.',
  settings: {
    /** The minimum election timeout. The maximum is twice as long. */
    electionMillis: 300,
    heartbeatMillis: 80,
    preVote: true,
    checkQuorum: true,
    leaseReads: false,
    /** The total rate of both clients. With 0, only the user sends requests. */
    operationsPerMinute: 120,
    readsPercent: 0,
    /** Each message carries at most one entry, and the next one waits for its answer. */
    oneEntryAMessage: false,
    /** The number of nodes that are not members at the start. */
    spares: 0,
    /** The number of entries between snapshots; 0 disables snapshots. */
    snapshotEvery: 0,
    /** The size of a snapshot. */
    snapshotBytes: 100,
  },
  network: WATCHABLE,
};

function planOf(world: World): RaftPlan {
  const number = (name: string): number => world.setting<number>(name);
  const flag = (name: string): boolean => world.setting<boolean>(name);
  const electionMinMicros = settingWithin(world, 'electionMillis', 1) * MILLI;
  const operations = number('operationsPerMinute');
  const checkQuorum = flag('checkQuorum');
  return {
    options: {
      ...DEFAULT_OPTIONS,
      // As in the paper's figures, the leader sends each entry to all followers immediately.
      reserveMicros: 0,
      electionMinMicros,
      electionMaxMicros: 2 * electionMinMicros,
      heartbeatMicros: settingWithin(world, 'heartbeatMillis', 1) * MILLI,
      preVote: flag('preVote'),
      checkQuorum,
      leaseReads: flag('leaseReads') && checkQuorum,
      ...(flag('oneEntryAMessage') && { windowEntries: 1, appendBytesMax: 1 }),
    },
    service: {
      snapshotEvery: number('snapshotEvery'),
      snapshotBytes: settingWithin(world, 'snapshotBytes', 0, 1 << 20),
    },
    load: {
      paceMicros: operations === 0 ? 0 : Math.ceil((CLIENTS * 60_000 * MILLI) / operations),
      readsPercent: settingWithin(world, 'readsPercent', 0, 100),
      transfers: false,
      membership: false,
      commandBytes: 0,
    },
    members: world.nodes - settingWithin(world, 'spares', 0, world.nodes - 1),
    targetedFaults: [],
  };
}
