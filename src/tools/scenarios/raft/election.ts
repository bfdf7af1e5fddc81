/**
 * Scenario `raft-election`: each seed is one `ElectionTrial`. The visualizer's election time view
 * runs many seeds, and links to single ones.
 *
 * A disk sync takes 1 ms, a timer fires up to 1 ms late, and the latency varies by up to 1 ms. The
 * view's presets use a latency of 2 ms, which reproduces the paper's fastest elections. The view
 * shows an election without a winner after 20,000 messages as unfinished, and stops a curve if its
 * first ten elections are unfinished.
 */

import type { RaftOptions } from '../../../../machines/raft/state.js';
import { PLAIN_LINK } from '../../../runtime/router/link-settings.js';
import { raftOptions } from '../../../store/replicas/options.js';
import type { Scenario, ScenarioRun, World } from '../../sim/scenario.js';
import { settingWithin } from '../settings.js';
import { ElectionTrial } from './election-trial.js';

/** The time that a message needs in addition to the configured latency, as between two threads. */
const HOP_MICROS = 100;
/** A message's latency differs from the configured one by up to this much, or up to half of it. */
const JITTER_MICROS = 1000;
/** The timers of Node.js have a resolution of 1 ms. */
const TIMER_LATENESS_MICROS = 1000;
/** The trial is given up by its number of messages, so this limit only detects a stalled run. */
const LIVENESS_MICROS = 20 * 3600 * 1_000_000;

const ELECTION_SETTINGS = {
  timeoutFromMillis: 150,
  timeoutToMillis: 300,
  /** The mean one-way latency. */
  latencyMicros: 2000,
  lossPpm: 0,
  /** Raft as in the paper: no pre-vote, no check-quorum, and purely random timeouts. */
  plainRaft: false,
  /** Uses the options of a store on several servers. `plainRaft` takes precedence. */
  failureDetector: false,
  /** See `TrialSetup.hasShortLogs`. */
  shortLogs: false,
};

export type ElectionSettings = Readonly<typeof ELECTION_SETTINGS>;

export const raftElection: Scenario = {
  name: 'raft-election',
  description: 'One election after the leader freezes, as in Figure 16 of the Raft paper.',
  defaultNodes: 5,
  bugs: {},
  settings: ELECTION_SETTINGS,
  network: { hopMicros: HOP_MICROS, link: PLAIN_LINK },
  start,
};

function start(world: World): ScenarioRun {
  const { sim, nodes } = world;
  const latencyMicros = world.setting<number>('latencyMicros');
  const jitterMicros = Math.min(JITTER_MICROS, Math.floor(latencyMicros / 2));
  const range = {
    minMicros: latencyMicros - jitterMicros,
    maxMicros: latencyMicros + jitterMicros,
  };
  const trial = new ElectionTrial(sim, {
    nodes,
    options: optionsOf(world),
    delay: { kind: 'uniform', ...range },
    dropPpm: settingWithin(world, 'lossPpm', 0, 1_000_000),
    hasShortLogs: world.setting<boolean>('shortLogs'),
  });
  for (const name of trial.names) {
    sim.actor(name).setLimits({ latenessMicrosMax: TIMER_LATENESS_MICROS });
  }
  return {
    faults: { actors: trial.names, network: trial.names, classes: [] },
    livenessMicros: LIVENESS_MICROS,
    // With fewer than three nodes, the others cannot elect a leader.
    isDone: () => nodes < 3 || trial.isOver,
    counters: () => ({
      ...(trial.failedAt !== undefined && { 'election.failedAt': trial.failedAt }),
      ...(trial.electedAt !== undefined && { 'election.electedAt': trial.electedAt }),
    }),
  };
}

function optionsOf(world: World): RaftOptions {
  const minMs = settingWithin(world, 'timeoutFromMillis', 1);
  const electionMs = [minMs, settingWithin(world, 'timeoutToMillis', minMs)] as const;
  if (world.setting<boolean>('plainRaft')) {
    const off = { preVote: false, checkQuorum: false, failureHints: false, leaseReads: false };
    const options = { ...off, staggeredElections: false };
    return raftOptions({ electionMs, heartbeatMs: minMs / 2, options }, 'group');
  }
  if (!world.setting<boolean>('failureDetector')) return raftOptions({ electionMs }, 'sharded');
  // A cluster turns its detector off when the timeouts are set, unless this option is set too.
  const { silenceMicros = 0 } = raftOptions({}, 'cluster');
  return raftOptions({ electionMs, options: { silenceMicros } }, 'cluster');
}
