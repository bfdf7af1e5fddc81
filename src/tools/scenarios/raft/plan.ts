/**
 * Picks a run's cluster size, settings, workload and targeted faults from its seed. Each feature is
 * off in many seeds, because runs with everything enabled find fewer bugs.
 */
import { DEFAULT_OPTIONS, type RaftOptions } from '../../../../machines/raft/state.js';
import type { Prng } from '../../../runtime/random/prng.js';
import type { FaultClass } from '../../sim/scenario.js';
import type { FaultScriptName } from './fault-scripts.js';
import type { ServicePlan } from './service.js';
import {
  RAREST_TARGETED_FAULT,
  TARGETED_FAULTS,
  type TargetedFaultName,
} from './targeted-faults.js';

const MILLI = 1000;

/** The largest cluster that a seed chooses by itself. */
export const NODES_MAX = 7;

export interface RaftPlan {
  readonly options: RaftOptions;
  readonly service: ServicePlan;
  readonly load: LoadPlan;
  /** How many of the nodes are members at the start; the others wait to be added. */
  readonly members: number;
  readonly targetedFaults: readonly TargetedFaultName[];
  readonly script?: FaultScriptName;
  /** The faults that chaos may choose from; by default all. */
  readonly classes?: readonly FaultClass[];
  /** Allows permanent node losses in a run with membership changes. */
  readonly losesMembers?: boolean;
  /** Redelivers old messages; see `stale-messages.ts`. */
  readonly hasStaleMessages?: boolean;
  /** The nodes receive failure hints; see `hints.ts`. */
  readonly hasHints?: boolean;
  /** See `noise.ts`. */
  readonly isNoisy?: boolean;
  /** Cuts one direction of a link permanently, if the cluster can tolerate that. */
  readonly isSevered?: boolean;
  /** The run has no faults, and must have no needless election; see `fault-free.ts`. */
  readonly isFaultFree?: boolean;
  /** Checks timeouts, leases and request latency. This needs the default network and disks. */
  readonly checksTiming?: boolean;
}

export function drawPlan(random: Prng, nodes: number): RaftPlan {
  const options = drawOptions(random);
  const service = drawService(random);
  const load = drawLoad(random);
  const some = random.bernoulli(1, 2) ? nodes : random.uniform(1, nodes);
  // The fault with the rarest trigger is enabled most often.
  const isOn = TARGETED_FAULTS.map((name) =>
    random.bernoulli(name === RAREST_TARGETED_FAULT ? 3 : 1, 6),
  );
  const targetedFaults = random.bernoulli(1, 4) ? [] : TARGETED_FAULTS.filter((_, at) => isOn[at]);
  const rewrittenBytesMax = random.pick([0, 300, DEFAULT_OPTIONS.rewrittenBytesMax] as const);
  const catchUpMicros = random.pick([300, 10_000] as const) * MILLI;
  return {
    options: { ...options, rewrittenBytesMax, catchUpMicros },
    service,
    load,
    members: load.membership ? some : nodes,
    targetedFaults,
  };
}

/** The plan of `bench sim`: default options, a steady rate of proposals and no targeted faults. */
export function steadyPlan(nodes: number, proposalsPerSecond: number): RaftPlan {
  const clients = 2;
  return {
    options: DEFAULT_OPTIONS,
    service: { snapshotEvery: 1000, snapshotBytes: 1000 },
    load: {
      paceMicros: Math.round((clients * 1_000_000) / proposalsPerSecond),
      readsPercent: 0,
      transfers: false,
      membership: false,
      commandBytes: 100,
    },
    members: nodes,
    targetedFaults: [],
  };
}

function drawOptions(random: Prng): RaftOptions {
  const electionMinMicros = random.pick([100, 150, 300, 1000] as const) * MILLI;
  const checkQuorum = random.bernoulli(9, 10);
  const windowEntries = random.pick([1, 3, 16, 65_536] as const);
  // With a wide window, one message per entry would only slow the run down.
  const appendBytesMin = windowEntries > 16 ? 200 : 1;
  return {
    ...DEFAULT_OPTIONS,
    electionMinMicros,
    electionMaxMicros: electionMinMicros * 2,
    heartbeatMicros: Math.floor(electionMinMicros / random.uniform(3, 8)),
    preVote: checkQuorum && random.bernoulli(9, 10),
    checkQuorum,
    leaseReads: checkQuorum && random.bernoulli(1, 3),
    clockDriftPpm: 50_000,
    windowEntries,
    windowBytes: random.pick([100, 4096, 8 << 20] as const),
    appendBytesMax: random.pick([appendBytesMin, 200, 1 << 20] as const),
    keepEntries: random.pick([0, 0, 3, 20] as const),
    catchUpEntries: random.pick([0, 8, 64] as const),
  };
}

function drawService(random: Prng): ServicePlan {
  const isOn = random.bernoulli(7, 10);
  const snapshotEvery = random.uniform(1, 50);
  const snapshotBytes = random.pick([0, 100, 30_000] as const);
  return { snapshotEvery: isOn ? snapshotEvery : 0, snapshotBytes };
}

function drawLoad(random: Prng): LoadPlan {
  return {
    paceMicros: random.pick([20, 50, 200] as const) * MILLI,
    readsPercent: random.pick([0, 20, 50] as const),
    transfers: random.bernoulli(1, 2),
    membership: random.bernoulli(1, 2),
    commandBytes: random.pick([0, 50, 2000] as const),
  };
}

export interface LoadPlan {
  /** Mean time between two operations of a client; 0: there are no clients. */
  readonly paceMicros: number;
  readonly readsPercent: number;
  readonly transfers: boolean;
  readonly membership: boolean;
  /** Commands have up to this many bytes. */
  readonly commandBytes: number;
  /** The largest number of proposals in an occasional burst. Default: no bursts. */
  readonly burstMax?: number;
  /** Each client proposes many large commands, then a few huge ones at once, and no more. */
  readonly hasBulk?: boolean;
  /** Mean time between two requests of the operator. */
  readonly adminMicros?: number;
  /** The operator also requests impossible changes, and changes that have no effect. */
  readonly sendsInvalidRequests?: boolean;
}
