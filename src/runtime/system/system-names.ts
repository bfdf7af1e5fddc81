/** The option names of an actor system, used to detect misspellings. */

import type { ResourceLimits } from '../host/actor-thread-pool.js';
import { DEFAULT_SUPERVISION } from '../host/supervision.js';
import type { ActorSpec, ActorSystemOptions, ThreadOptions } from '../host/system-options.js';
import { usage } from '../support/errors.js';
import { BOOLEAN, checkOptions, type NamesOf, STRING } from '../support/misspelt.js';

export const SYSTEM_OPTIONS: NamesOf<ActorSystemOptions> = {
  network: 0,
  namesMax: 0,
  dataDir: STRING,
  memory: BOOLEAN,
  fsync: BOOLEAN,
  recording: 0,
  epochMicros: 0,
  server: 0,
  peers: 0,
  listen: 0,
  certs: 0,
  cluster: 0,
  settings: 0,
  stateSettings: 0,
  importsHash: 0,
  onServer: 0,
  onQuestion: 0,
  gatewayThread: 0,
  onEvent: 0,
  eventObserver: 0,
  storesRequests: 0,
  untraced: 0,
  versionCell: 0,
  checkDataDir: 0,
  signal: 0,
};

export const NETWORK_OPTIONS: NamesOf<NonNullable<ActorSystemOptions['network']>> = {
  seed: 0,
  preset: 0,
};

export const SPEC_OPTIONS: NamesOf<ActorSpec> = {
  name: 0,
  module: 0,
  exportName: 0,
  input: 0,
  isReplica: 0,
  isVerified: 0,
};

export const THREAD_OPTIONS: NamesOf<ThreadOptions> = {
  limits: 0,
  supervision: 0,
  stopTimeoutMs: 0,
  crashLog: 0,
  sharedThread: 0,
  signal: 0,
};

/** The limits are passed to Node's `Worker` unchanged, so its `codeRangeSizeMb` is allowed too. */
const LIMITS: NamesOf<ResourceLimits> & { codeRangeSizeMb: 0 } = {
  maxOldGenerationSizeMb: 0,
  maxYoungGenerationSizeMb: 0,
  stackSizeMb: 0,
  codeRangeSizeMb: 0,
};

/** V8 aborts the whole process if a new thread's first objects do not fit into its heap. */
const HEAP_MB_MIN = 4;

/** Throws `USAGE` for unknown names in the nested options of a thread, and for a tiny heap. */
export function checkThreadOptions({ limits, supervision }: ThreadOptions): void {
  checkOptions('limits', limits, LIMITS);
  const heapMb = limits?.maxOldGenerationSizeMb ?? 0;
  if (heapMb > 0 && heapMb < HEAP_MB_MIN) {
    throw usage(`limits.maxOldGenerationSizeMb is too small for any thread: ${heapMb}; try 64`);
  }
  checkOptions('supervision', supervision, DEFAULT_SUPERVISION);
}

/** Throws `USAGE` for an unknown or invalid option. */
export function assertSpelt(options: ActorSystemOptions): void {
  checkOptions('ActorSystem.start', options, SYSTEM_OPTIONS);
  checkOptions('network', options.network, NETWORK_OPTIONS);
  if (options.memory && options.dataDir !== undefined) {
    throw usage('the options memory and dataDir cannot be used together');
  }
}
