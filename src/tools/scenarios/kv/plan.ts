/** Picks the settings and the workload of a replicated store run from its seed. */
import type { RsmOptions } from '../../../../actors/rsm/rsm.js';
import { DEFAULT_OPTIONS, type RaftOptions } from '../../../../machines/raft/state.js';
import type { Prng } from '../../../runtime/random/prng.js';
import type { World } from '../../sim/scenario.js';
import { withReserve } from '../raft/reserve.js';
import type { ClientPlan } from './clients.js';
import { drawRaftOptions, EPOCH_MICROS } from './options.js';

const MILLI = 1000;
const SECOND = 1_000_000;

const FAST_ELECTIONS = {
  electionMinMicros: 300 * MILLI,
  electionMaxMicros: 600 * MILLI,
  heartbeatMicros: 100 * MILLI,
};

export interface KvPlan {
  readonly options: RaftOptions;
  readonly rsm: RsmOptions;
  readonly load: ClientPlan;
  /** Whether an operator transfers the leadership. */
  readonly hasTransfers: boolean;
  /** The number of clients. Default: random. */
  readonly clients?: number;
  /** The fault schedule of this run, if it has one; see `schedules.ts`. */
  readonly schedule?: string;
  /** The run has no faults, and must have no needless election; see `fault-free.ts`. */
  readonly isFaultFree?: boolean;
}

/** Gives half of the seeds a fault schedule, with the settings that the schedule needs. */
export function withSchedule(plan: KvPlan, { sim, isCalm }: World, needs?: string): KvPlan {
  const random = sim.stream('plan.schedule');
  const schedule = needs ?? ['leases', 'sessions', 'sleep', 'idleClocks'][random.below(8)];
  if (isCalm === true) return plan;
  const options = { ...plan.options, preVote: true, checkQuorum: true };
  const quiet = { ...plan, hasTransfers: false, load: { ...plan.load, slots: 0 } };
  switch (schedule) {
    case 'leases':
      return {
        ...(random.bernoulli(1, 3) ? plan : quiet),
        schedule,
        options: { ...options, leaseReads: true },
      };
    case 'sleep': {
      const sleepMicros = options.heartbeatMicros;
      return { ...quiet, schedule, options: { ...options, leaseReads: true, sleepMicros } };
    }
    case 'deposedLeaders':
      return { ...plan, schedule };
    case 'sessions':
      return { ...plan, schedule, rsm: { ...plan.rsm, sessionTtlMicros: SECOND } };
    case 'idleClocks':
      return { ...quiet, schedule, options: { ...options, ...FAST_ELECTIONS } };
    default:
      return plan;
  }
}

/** `needs` gives the conditions that trigger an injected bug. */
export function drawPlan({ random, sim }: World, needs: string | undefined): KvPlan {
  const isBusy = needs === 'deposedLeaders' || needs === 'lateAnswers';
  const plan = {
    options: drawRaftOptions(random, isBusy),
    rsm: randomRsmOptions(random, needs),
    load: randomLoad(random, isBusy),
    hasTransfers: random.bernoulli(1, 3),
  };
  return withReserve(plan, sim);
}

/** Whether the replicas start together, as they do in a single process. */
export function beginsTogether(sim: World['sim'], bug: string | undefined): boolean {
  return sim.stream('plan.together').bernoulli(1, 3) && bug === undefined;
}

function randomRsmOptions(random: Prng, needs: string | undefined): RsmOptions {
  const often = random.pick([300, 2000] as const);
  const maxRaftState = random.pick([-1, often, 20_000] as const);
  const ttl = random.pick([3, 20, 3600] as const);
  return {
    epochMicros: EPOCH_MICROS,
    maxRaftState: needs === 'snapshots' ? often : maxRaftState,
    sessionTtlMicros: (needs === 'expiry' ? 3 : ttl) * SECOND,
  };
}

function randomLoad(random: Prng, isBusy: boolean): ClientPlan {
  const sampled = {
    thinkMicros: random.pick([20, 100, 500] as const) * MILLI,
    slots: random.pick([1, 1, 2, 4] as const),
    burstsPercent: random.pick([0, 50, 90] as const),
    keys: random.pick([1, 2, 5] as const),
    readsPercent: random.pick([10, 30, 60] as const),
    requestMicros: random.pick([100, 500, 2000] as const) * MILLI,
    timeoutMicros: random.pick([0, 1, 5] as const) * SECOND,
    lockTtlMicros: random.pick([200, 1000] as const) * MILLI,
  };
  // Many requests for one key wait a long time for the same leader.
  const busy = { slots: 4, thinkMicros: 20 * MILLI, keys: 1, requestMicros: 2 * SECOND };
  return isBusy ? { ...sampled, ...busy } : sampled;
}

export interface LabSettings {
  readonly electionMillis: number;
  readonly operationsPerMinute: number;
  readonly readsPercent: number;
  /** The log size that triggers a snapshot. 0 disables snapshots. */
  readonly snapshotBytes: number;
}

/** The plan of an interactive run, with a steady workload and no random faults. */
export function labPlan(settings: LabSettings, clients: number): KvPlan {
  const { operationsPerMinute, readsPercent, snapshotBytes } = settings;
  const electionMinMicros = settings.electionMillis * MILLI;
  return {
    options: {
      ...DEFAULT_OPTIONS,
      electionMinMicros,
      electionMaxMicros: 2 * electionMinMicros,
      heartbeatMicros: Math.ceil(electionMinMicros / 4),
    },
    rsm: {
      epochMicros: EPOCH_MICROS,
      maxRaftState: snapshotBytes === 0 ? -1 : snapshotBytes,
      sessionTtlMicros: 3600 * SECOND,
    },
    load: {
      slots: 1,
      burstsPercent: 0,
      thinkMicros: Math.ceil((clients * 60 * SECOND) / Math.max(1, operationsPerMinute)),
      keys: 2,
      readsPercent,
      requestMicros: SECOND,
      timeoutMicros: 0,
      lockTtlMicros: 2 * SECOND,
    },
    hasTransfers: false,
    clients: operationsPerMinute === 0 ? 0 : clients,
  };
}
