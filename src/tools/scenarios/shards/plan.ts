/** The settings and workload of a `shards` run, chosen at random from its seed. */

import type { ClientHost } from '../../../../actors/client/host.js';
import { DEFAULT_MOVER, type MoverOptions } from '../../../../actors/mover/mover.js';
import type { RsmOptions } from '../../../../actors/rsm/rsm.js';
import { defaultPace, type Pace } from '../../../../actors/rsm/rsm.js';
import type { ControllerOptions } from '../../../../actors/shards/controller-machine.js';
import { DEFAULT_OPTIONS, type RaftOptions } from '../../../../machines/raft/state.js';
import type { Prng } from '../../../runtime/random/prng.js';
import type { World } from '../../sim/scenario.js';
import type { ClientPlan } from '../kv/clients.js';
import { EPOCH_MICROS } from '../kv/options.js';
import { withReserve } from '../raft/reserve.js';

const MILLI = 1000;
const SECOND = 1_000_000;
/** Small slices, so that most snapshots and bursts take several turns to apply. */
const SMALL_SLICES: Pace = { sliceBytes: 1000, wholeBytesMax: 500 };

export interface ShardsPlan {
  readonly shards: number;
  readonly options: RaftOptions;
  readonly rsm: RsmOptions;
  readonly load: ClientPlan;
  readonly mover: Omit<MoverOptions, 'controllers'>;
  readonly clients: number;
  /** Wraps the host of each client. */
  readonly clientHost?: (host: ClientHost) => ClientHost;
  /** The controller's limits on stored and pending configurations. */
  readonly history?: Omit<ControllerOptions, 'shards'>;
  readonly pace?: Pace;
  /** The number of spare replicas per group. With spares, the members change continually. */
  readonly spares: number;
  /**
   * The only group with three replicas (0 is the controller). The others have one, which makes the
   * run faster. If undefined, all groups have three.
   */
  readonly replicated?: number | undefined;
  /**
   * The number of groups that join at the start of an interactive run. If undefined, simulated
   * operators change the configuration continually.
   */
  readonly joined?: number;
  /** The store starts with the carts of `example.ts`, and the run has a picture. */
  readonly isExample?: boolean;
  /** Turns off the checks of a move's steps, so that a bug goes on until a cart is wrong. */
  readonly checksOnlyCarts?: boolean;
  /** The run has no faults, and must have no needless election; see `fault-free.ts`. */
  readonly isFaultFree?: boolean;
}

export function drawPlan({ random, sim, nodes }: World): ShardsPlan {
  const shards = random.pick([3, 6, 10] as const);
  const options = randomOptions(random);
  const rsm = {
    epochMicros: EPOCH_MICROS,
    maxRaftState: random.pick([-1, 500, 5000, 50_000] as const),
    sessionTtlMicros: random.pick([5, 3600, 3600] as const) * SECOND,
  };
  const load = randomLoad(random);
  const mover = {
    pollMicros: random.pick([50, 100, 300] as const) * MILLI,
    retryMicros: random.pick([200, 1000] as const) * MILLI,
    movesMax: random.pick([1, 2, 10] as const),
    windowChunks: random.pick([1, 3, 8] as const),
    loadMicros: random.pick([0, 300, 1000] as const) * MILLI,
    idleRate: 1,
  };
  // Without pre-vote, removed members would disrupt the group (C1).
  const spares = options.preVote && random.bernoulli(1, 2) ? 1 : 0;
  const clients = random.uniform(2, 4);
  const bytesPerSecond = random.pick([2000, 50_000, DEFAULT_MOVER.bytesPerSecond] as const);
  const history = random.bernoulli(1, 2) ? { historyMin: 1, pendingMax: random.uniform(1, 4) } : {};
  const pace = random.pick([SMALL_SLICES, defaultPace()] as const);
  const sizes = sim.stream('shards.sizes');
  const replicated = sizes.bernoulli(1, 6) ? undefined : sizes.uniform(0, nodes);
  const plan = { shards, options, rsm, load, clients, spares, history, pace, replicated };
  return withReserve({ ...plan, mover: { ...mover, bytesPerSecond } }, sim);
}

function randomOptions(random: Prng): RaftOptions {
  const electionMinMicros = random.pick([100, 150, 300] as const) * MILLI;
  const preVote = random.bernoulli(9, 10);
  return {
    ...DEFAULT_OPTIONS,
    electionMinMicros,
    electionMaxMicros: electionMinMicros * 2,
    heartbeatMicros: Math.floor(electionMinMicros / 3),
    preVote,
    checkQuorum: preVote,
    clockDriftPpm: 50_000,
    uncommittedBytesMax: random.pick([4000, 64 << 20] as const),
    keepEntries: random.pick([0, 5] as const),
  };
}

function randomLoad(random: Prng): ClientPlan {
  return {
    slots: random.pick([1, 1, 2] as const),
    burstsPercent: random.pick([0, 50, 90] as const),
    thinkMicros: random.pick([20, 100, 300] as const) * MILLI,
    keys: random.pick([2, 5, 10] as const),
    readsPercent: random.pick([10, 30, 60] as const),
    requestMicros: random.pick([200, 500, 2000] as const) * MILLI,
    timeoutMicros: random.pick([0, 1, 5] as const) * SECOND,
    lockTtlMicros: random.pick([200, 1000] as const) * MILLI,
  };
}

/** The plan of an interactive run, with a steady workload and no random faults. */
export function labPlan(
  { shards, joined, operationsPerMinute, electionMillis }: LabSettings,
  clients: number,
): ShardsPlan {
  const electionMinMicros = electionMillis * MILLI;
  return {
    shards,
    joined,
    clients: operationsPerMinute === 0 ? 0 : clients,
    spares: 0,
    options: {
      ...DEFAULT_OPTIONS,
      electionMinMicros,
      electionMaxMicros: 2 * electionMinMicros,
      heartbeatMicros: Math.ceil(electionMinMicros / 3),
    },
    rsm: { epochMicros: EPOCH_MICROS, maxRaftState: 50_000, sessionTtlMicros: 3600 * SECOND },
    mover: { ...DEFAULT_MOVER, pollMicros: 150 * MILLI, windowChunks: 1 },
    load: {
      slots: 1,
      burstsPercent: 0,
      thinkMicros: Math.ceil((clients * 60 * SECOND) / Math.max(1, operationsPerMinute)),
      keys: 10,
      readsPercent: 40,
      requestMicros: SECOND,
      timeoutMicros: 0,
      lockTtlMicros: 2 * SECOND,
    },
  };
}

export interface LabSettings {
  readonly shards: number;
  readonly joined: number;
  readonly operationsPerMinute: number;
  readonly electionMillis: number;
}
