/** The options and defaults of replicas. Every entry point validates its options here. */

import { DEFAULT_RSM_OPTIONS, type RsmOptions } from '../../../actors/rsm/rsm.js';
import { MEMBERS_MAX } from '../../../machines/raft/configuration.js';
import { DEFAULT_OPTIONS, type RaftOptions } from '../../../machines/raft/state.js';
import type { SystemEvent } from '../../runtime/host/system-options.js';
import type { PresetName } from '../../runtime/router/presets.js';
import { usage } from '../../runtime/support/errors.js';
import {
  BOOLEAN,
  checkOptions,
  FUNCTION,
  type NamesOf,
  NUMBER,
  rulesOf,
  STRING,
  ValueRule,
} from '../../runtime/support/misspelt.js';
import type { Telemetry } from '../telemetry/telemetry.js';
import type { CapacityMonitorOptions } from './capacity.js';
import type { DiskSpace } from './shortage.js';

/** The state machine that replicas run. This is all that a new kind of content has to provide. */
export interface Content {
  /** A label that is recorded in the data directory. It must match when that is reopened. */
  readonly name: string;
  /** The module that a replica's thread loads. It exports `actor`, made by `contentReplica`. */
  readonly module: URL;
  /** Plain data that is merged into the input of `actor`. */
  readonly input?: object;
  /** Identifies a user's code. Servers whose `code` differs refuse to work together. */
  readonly code?: string;
  /** Identifies the files that the code imports. See `Identity.importsHash`. */
  readonly importsHash?: string | undefined;
  /** A user's state machine, which cannot be split by key. It is one shard of one group. */
  readonly isIndivisible?: boolean;
  /** In a cluster, each group has a replica on each server, unless `replicas` is set. */
  readonly hasReplicaPerServer?: boolean;
  /** Two servers with different restored data refuse to start, instead of waiting for a fix. */
  readonly isRestoreExclusive?: boolean;
  /** Names the source of the warnings about memory and disk space; default `store`. */
  readonly warnsAs?: string;
  readonly capacity?: Partial<Pick<CapacityMonitorOptions, 'remedy' | 'compact'>>;
}

/** The options that `startStore` and `startReplicated` have in common. */
export interface ReplicaGroupOptions {
  /** The number of replicas (`n1`, `n2`, …), or their names; default 3. */
  readonly replicas?: number | readonly string[];
  /** The directory for the replicas' logs; required, unless `memory` is true. */
  readonly dataDir?: string;
  /** Keeps the logs in memory instead of in `dataDir`, so a stop loses all data; default false. */
  readonly memory?: boolean;
  /** Whether to fsync writes; default true. If false, a power failure may lose them. */
  readonly fsync?: boolean;
  /**
   * The range of the election timeout, in milliseconds. Default: 150 to 300, but 300 to 600 in
   * `startServer` or a sharded store, and 600 to 1,200 with `join`. With `join`, followers replace
   * a silent leader sooner if the network allows it, unless this option is set.
   */
  readonly electionMs?: readonly [min: number, max: number];
  /**
   * Other Raft options (`RaftOptions`). Here `leaseReads` is on unless `join` is set, and
   * `sleepMicros` is one second. The heartbeat is a third of the minimum election timeout, at most
   * 100 ms with `join`. In a sharded store, `reserveMicros` is up to 20 ms.
   */
  readonly options?: Partial<RaftOptions>;
  /** The initial settings of all links, including those of clients. */
  readonly network?: {
    /** Seeds the loss, delay and duplication of messages on each link; default: random. */
    readonly seed?: number | bigint | string;
    /** The name of a network preset (`PRESETS`); default `reliable`. */
    readonly preset?: PresetName;
  };
  /** Called when a replica starts, exits or logs a line, and with the store's warnings. */
  readonly onEvent?: (event: SystemEvent) => void;
  /** The result of `startTelemetry`, for logs, metrics and health checks; default: none. */
  readonly telemetry?: Telemetry | undefined;
  /** Aborts the start, which rejects once all threads have stopped. It has no effect later. */
  readonly signal?: AbortSignal;
  /**
   * The log size in bytes that forces a snapshot; default: automatic. By default a log on disk
   * grows to about the size of the last snapshot, or its share of 32 MiB per server. A log in
   * memory grows to at most 64 MiB, and all such logs together to a quarter of `maxMemory`. -1
   * disables snapshots.
   */
  readonly maxRaftState?: number;
  /**
   * A client session expires after being idle for this long; default: one hour. The value cannot
   * change after the store is created, and must be the same on all servers.
   */
  readonly sessionTtlMs?: number;
}

export const ELECTION_RANGE = new ValueRule('two numbers, such as [300, 600]', (it) => {
  return Array.isArray(it) && it.length === 2 && it.every(NUMBER.accepts);
});

export const GROUP_OPTIONS: NamesOf<ReplicaGroupOptions> = {
  replicas: 0,
  dataDir: STRING,
  memory: BOOLEAN,
  fsync: BOOLEAN,
  electionMs: ELECTION_RANGE,
  options: 0,
  network: 0,
  onEvent: FUNCTION,
  telemetry: 0,
  maxRaftState: NUMBER,
  sessionTtlMs: NUMBER,
  signal: 0,
};

/** The limits at which writes that add data are refused. */
export interface CapacityOptions {
  /**
   * The limit, in bytes, on the data in all replicas together. At the limit, writes that add data
   * are refused. Default: about half of the machine's or container's memory. Writes are also
   * refused when a replica's heap is half full. The changes that a key/value store keeps for
   * watchers are extra: for each copy of the data, up to 32 MiB, or 256 KiB per shard if that is
   * more.
   */
  readonly maxMemory?: number;
  /**
   * Reads the free disk space, about once a second. While there is too little, writes that add data
   * reject with `DISK_FULL`. Default: the file system of `dataDir`.
   */
  readonly diskSpace?: () => Promise<DiskSpace>;
}

/** One unsharded group, a sharded store in one process, or a store on several servers. */
export type Deployment = 'group' | 'sharded' | 'cluster';

/** The default number of replicas in a group. */
export const REPLICAS = 3;
/** Long enough for a leader to survive scheduling delays when many threads share few cores. */
export const ELECTION_MS = [300, 600] as const;
/** For clusters, where latency varies more. Two rounds after a split vote still fit in 3 s. */
export const ELECTION_BETWEEN_MS = [600, 1_200] as const;
const HEARTBEAT_BETWEEN_MICROS = 100_000;
/**
 * Half of this must exceed `DEFERRAL_MICROS` plus the interval between writes. Otherwise a deferred
 * follower expects only heartbeats, and notices a silence later.
 */
export const SILENCE_MICROS = 64_000;
/**
 * How long a leader delays sending entries to a deferred follower. Under load a commit takes
 * several milliseconds. With a shorter delay, the follower would receive each entry separately
 * instead of in batches.
 */
const DEFERRAL_MICROS = 20_000;
const DEFERRALS_PER_HEARTBEAT = 5;

/** A store's groups sleep after being idle for this long. */
export const SLEEP_MICROS = 1_000_000;

export type TimingOptions = Pick<ReplicaGroupOptions, 'electionMs' | 'options'> & {
  readonly heartbeatMs?: number;
};

/** Computes and validates the Raft options of every replica. Throws `USAGE`. */
export function raftOptions(given: TimingOptions, deployment: Deployment): RaftOptions {
  checkOptions('the protocol', given.options, rulesOf(DEFAULT_OPTIONS));
  const options = { ...DEFAULT_OPTIONS, ...given.options };
  const usesDefaults = deployment !== 'group' && given.options?.electionMinMicros === undefined;
  const defaultMs = deployment === 'cluster' ? ELECTION_BETWEEN_MS : ELECTION_MS;
  const electionMs = given.electionMs ?? (usesDefaults ? defaultMs : undefined);
  const min = electionMs ? micros(electionMs[0]) : options.electionMinMicros;
  const max = electionMs ? micros(electionMs[1]) : options.electionMaxMicros;
  const longest = usesDefaults && deployment === 'cluster' ? HEARTBEAT_BETWEEN_MICROS : min;
  const heartbeatMicros =
    given.heartbeatMs === undefined
      ? (given.options?.heartbeatMicros ?? Math.min(longest, Math.floor(min / 3)))
      : micros(given.heartbeatMs);
  if (!(min > 0 && min <= max)) throw usage(`invalid election timeout range: ${min} to ${max} µs`);
  if (!(heartbeatMicros > 0 && heartbeatMicros < min)) {
    throw usage(
      `the heartbeat interval (${heartbeatMicros} µs) must be positive and less than the ` +
        `minimum election timeout (${min} µs)`,
    );
  }
  // Replicas in one process share a monotonic clock, so a lease needs no assumption about drift.
  const leaseReads = given.options?.leaseReads ?? deployment !== 'cluster';
  const timings = { electionMinMicros: min, electionMaxMicros: max, heartbeatMicros };
  const isAdaptive = usesDefaults && deployment === 'cluster' && given.electionMs === undefined;
  const silenceMicros = given.options?.silenceMicros ?? (isAdaptive ? SILENCE_MICROS : 0);
  const timed = { ...options, ...timings, leaseReads, silenceMicros };
  if (deployment === 'group') return timed;
  const reserveMicros = Math.min(
    DEFERRAL_MICROS,
    Math.ceil(heartbeatMicros / DEFERRALS_PER_HEARTBEAT),
  );
  return { ...timed, reserveMicros: given.options?.reserveMicros ?? reserveMicros };
}

/**
 * The Raft settings that all servers of a cluster must share. A leader's lease is safe only if each
 * follower knows of it and refuses votes for at least as long. A node without `checkQuorum` refuses
 * no votes and holds no lease, so it counts as a node without lease reads.
 */
export function sharedSettings(options: RaftOptions): string {
  const { leaseReads, checkQuorum, electionMinMicros } = options;
  return leaseReads && checkQuorum ? `--lease-reads --election ${electionMinMicros / 1000}` : '';
}

/**
 * Throws `USAGE` unless the options choose either a directory or memory. Without that rule, an
 * unset environment variable as `dataDir` would start a store that loses every acknowledged write.
 */
export function checkStorage({
  dataDir,
  memory,
}: Pick<ReplicaGroupOptions, 'dataDir' | 'memory'>): void {
  if (memory === true) {
    if (dataDir !== undefined)
      throw usage('the options memory and dataDir cannot be used together');
  } else if (!dataDir) {
    const problem = dataDir === undefined ? 'dataDir is not set' : 'dataDir is empty';
    throw usage(
      `${problem}: pass the directory that keeps the data, or memory: true for data that may be ` +
        'lost when the process ends',
    );
  }
}

/** Validates the storage and session options, and converts their units. Throws `USAGE`. */
export function rsmOptions(
  given: Omit<ReplicaGroupOptions, 'replicas'> & CapacityOptions,
): Omit<RsmOptions, 'epochMicros'> {
  const { maxRaftState = DEFAULT_RSM_OPTIONS.maxRaftState, sessionTtlMs, maxMemory } = given;
  if (maxMemory !== undefined && !(Number.isSafeInteger(maxMemory) && maxMemory > 0)) {
    throw usage(`maxMemory must be a number of bytes above 0, not ${maxMemory}`);
  }
  if (!(maxRaftState >= 0 || maxRaftState === -1)) {
    throw usage(`maxRaftState must be a number of bytes, or -1, not ${maxRaftState}`);
  }
  const sessionTtlMicros =
    sessionTtlMs === undefined ? DEFAULT_RSM_OPTIONS.sessionTtlMicros : micros(sessionTtlMs);
  if (!(Number.isSafeInteger(sessionTtlMicros) && sessionTtlMicros > 0)) {
    throw usage(`sessionTtlMs must be a number of milliseconds above 0, not ${sessionTtlMs}`);
  }
  return { maxRaftState, sessionTtlMicros };
}

/** The names of the nodes. Throws `USAGE`. */
export function nodeNames(nodes: number | readonly string[]): readonly string[] {
  const isCount = typeof nodes === 'number';
  if (isCount && !Number.isInteger(nodes))
    throw usage(`the number of nodes must be an integer, not ${nodes}`);
  const names = isCount ? Array.from({ length: nodes }, (_, i) => `n${i + 1}`) : [...nodes];
  if (names.length < 1 || names.length > MEMBERS_MAX) {
    throw usage(`a system has 1 to ${MEMBERS_MAX} nodes, not ${isCount ? nodes : names.length}`);
  }
  if (new Set(names).size < names.length) throw usage('a node is named twice');
  return names;
}

function micros(ms: number): number {
  return Math.round(ms * 1000);
}

export function checkTelemetry(telemetry: Telemetry | undefined): void {
  if (telemetry === undefined || typeof telemetry?.record === 'function') return;
  throw usage('telemetry must be the result of await startTelemetry()');
}
