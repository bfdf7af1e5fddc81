/** Picks the settings and the workload of a replicated store run from its seed. */
import type { RsmOptions } from '../../../../../actors/rsm/rsm.js';
import { DEFAULT_OPTIONS, type RaftOptions } from '../../../../../machines/raft/state.js';
import type { Prng } from '../../../../runtime/random/prng.js';
import type { World } from '../../scenario.js';
import { withReserve } from '../raft/reserve.js';
import type { ClientPlan } from './clients.js';
import { drawRaftOptions, EPOCH_MICROS } from './options.js';

const MILLI = 1000;
const SECOND = 1_000_000;

export interface KvPlan {
  readonly options: RaftOptions;
  readonly rsm: RsmOptions;
  readonly load: ClientPlan;
  /** An operator moves the leadership about. */
  readonly hasTransfers: boolean;
  /** Undefined: as many as the seed says, when the replicas are there. */
  readonly clients?: number;
}

/** `needs` gives the conditions that trigger an injected bug. */
export function drawPlan({ random, sim }: World, needs: string | undefined): KvPlan {
  const isBusy = needs === 'deposedLeaders' || needs === 'lateAnswers';
  const plan = {
    options: drawRaftOptions(random, isBusy),
    rsm: randomRsmOptions(random, needs),
    load: randomLoad(random, isBusy),
    hasTransfers: random.chance(1, 3) || needs === 'transfers',
  };
  return withReserve(plan, sim);
}

/** As a store on threads does, in a third of the seeds; the seeds of bugs are as they were. */
export function beginsTogether(sim: World['sim'], bug: string | undefined): boolean {
  return sim.stream('plan.together').chance(1, 3) && bug === undefined;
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
  // Many who wait long for one leader, of whom most see the same key.
  const busy = { slots: 4, thinkMicros: 20 * MILLI, keys: 1, requestMicros: 2 * SECOND };
  return isBusy ? { ...sampled, ...busy } : sampled;
}

export interface LabSettings {
  readonly electionMillis: number;
  readonly operationsPerMinute: number;
  readonly readsPercent: number;
  /** A snapshot when the log has so many bytes; 0: never. */
  readonly snapshotBytes: number;
}

/** Nothing happens but what somebody does, and what so many clients ask for. */
export function labPlan(settings: LabSettings, clients: number): KvPlan {
  const { operationsPerMinute, readsPercent, snapshotBytes } = settings;
  const electionMinMicros = Math.max(1, settings.electionMillis) * MILLI;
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
      readsPercent: Math.min(100, readsPercent),
      requestMicros: SECOND,
      timeoutMicros: 0,
      lockTtlMicros: 2 * SECOND,
    },
    hasTransfers: false,
    clients: operationsPerMinute === 0 ? 0 : clients,
  };
}
