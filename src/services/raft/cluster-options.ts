/** The options and events of `RaftCluster`. */
import type { RaftOptions } from '../../../machines/raft/state.js';
import type { SystemEvent } from '../../runtime/host/system-options.js';
import type { PresetName } from '../../runtime/router/presets.js';
import {
  BOOLEAN,
  checkOptions,
  FUNCTION,
  type NamesOf,
  NUMBER,
  STRING,
} from '../../runtime/support/misspelt.js';
import { moduleUrl } from '../../runtime/support/user-module.js';
import { ELECTION_RANGE } from '../../store/replicas/options.js';
import type { NodeState } from './node-protocol.js';
import { type ResolvedService, SERVICE, type ServiceSpec } from './service.js';

/** A node's name, which is also its address. */
export type NodeName = string;

/** A node's name or a promise of one, which allows `raft.kill(raft.leader())`. */
export type NodeRef = NodeName | PromiseLike<NodeName>;

/** The options of `RaftCluster.start`. */
export interface RaftClusterOptions {
  /** The number of nodes (named `n1`, `n2`, …), or a list of names. */
  readonly nodes: number | readonly NodeName[];
  /** The directory for the nodes' logs; required, unless `memory` is true. */
  readonly dataDir?: string;
  /** Keeps the logs in memory instead of in `dataDir`, so a stop loses all data; default false. */
  readonly memory?: boolean;
  /** Whether writes are synced to disk; default true. If false, a power failure may lose them. */
  readonly fsync?: boolean;
  /** The inclusive range of the random election timeout; default 150 to 300. */
  readonly electionMs?: readonly [min: number, max: number];
  /** The heartbeat interval; default: a third of the minimum election timeout. */
  readonly heartbeatMs?: number;
  /** The timeout of methods; default 10,000. A membership change gets at least 30,000. */
  readonly timeoutMs?: number;
  /** Further protocol options (`RaftOptions`). */
  readonly options?: Partial<RaftOptions>;
  /** The state machine that every node applies the log to; default: none. */
  readonly service?: ServiceSpec;
  /** The links between the nodes. */
  readonly network?: {
    /** Seeds the faults injected on each link; default: random. */
    readonly seed?: number | bigint | string;
    /** A named set of network faults (`PRESETS`); default `reliable`. */
    readonly preset?: PresetName;
  };
  /** Called when a node starts, exits, logs a line, or changes its role or term. */
  readonly onEvent?: (event: RaftClusterEvent) => void;
  /** Aborts the start, which then rejects with `INTERRUPTED`. It has no effect afterwards. */
  readonly signal?: AbortSignal;
}

export const CLUSTER_OPTIONS: NamesOf<RaftClusterOptions> = {
  nodes: 0,
  dataDir: STRING,
  memory: BOOLEAN,
  fsync: BOOLEAN,
  electionMs: ELECTION_RANGE,
  heartbeatMs: NUMBER,
  timeoutMs: NUMBER,
  options: 0,
  service: 0,
  network: 0,
  onEvent: FUNCTION,
  signal: 0,
};

/** Reports that a node's term, role, vote or known leader has changed. */
export interface NodeStateEvent extends NodeState {
  readonly type: 'state';
  readonly node: NodeName;
}

/** An event passed to `RaftClusterOptions.onEvent`. */
export type RaftClusterEvent = SystemEvent | NodeStateEvent;

export function resolveService(service: ServiceSpec | undefined): ResolvedService | undefined {
  if (service === undefined) return undefined;
  checkOptions('service', service, { module: 0, exportName: 0, input: 0 });
  const { module, exportName = SERVICE, input } = service;
  return { module: moduleUrl(module), exportName, input };
}
