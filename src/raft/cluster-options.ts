/** What a Raft system on threads is started with, and what it tells its owner. */
import { DEFAULT_OPTIONS, type RaftOptions } from '../../machines/raft/state.js';
import { usage } from '../errors.js';
import type { SystemEvent } from '../host/system-options.js';
import { type NamesOf, refuseMisspelt, warnOfUnknownOptions } from '../misspelt.js';
import type { PresetName } from '../router/presets.js';
import { moduleUrl } from '../user-module.js';
import type { NodeState } from './node-protocol.js';
import { SERVICE, type ServiceSeat, type ServiceSpec } from './service.js';

/** The name of a node: its address. */
export type NodeName = string;

/** Where a node can be named, the promise of a name will do: `raft.kill(raft.leader())`. */
export type NodeRef = NodeName | PromiseLike<NodeName>;

export interface RaftClusterOptions {
  /** How many (`n1`, `n2`, …), or their names. */
  readonly nodes: number | readonly NodeName[];
  /** Where the nodes keep their logs; default: in memory. */
  readonly dataDir?: string;
  /** Keeps the logs in memory; not together with `dataDir`. */
  readonly memory?: boolean;
  /** Whether writes wait for the disk; default true. False: a power failure may lose them. */
  readonly fsync?: boolean;
  /** An election time-out is drawn from this range, both ends included; default 150 to 300. */
  readonly electionMs?: readonly [min: number, max: number];
  /** How often a leader is heard from; default: a third of the smallest election time-out. */
  readonly heartbeatMs?: number;
  /** How long methods of the system wait before they reject with `TIMEOUT`; default 10 000. */
  readonly timeoutMs?: number;
  /** The other options of the protocol (`RaftOptions`). */
  readonly options?: Partial<RaftOptions>;
  /** The state machine that every node applies the log to; default: one that keeps nothing. */
  readonly service?: ServiceSpec;
  /** The links between the nodes. */
  readonly network?: {
    /** Decides what happens to the n-th message of each link; default: drawn. */
    readonly seed?: number | bigint | string;
    /** The network by name (`PRESETS`); default `reliable`. */
    readonly preset?: PresetName;
  };
  /** Called with lives, deaths and log lines of nodes, and when a node's role or term changes. */
  readonly onEvent?: (event: RaftClusterEvent) => void;
  /** Aborts the start, which then rejects with `INTERRUPTED`. It has no effect afterwards. */
  readonly signal?: AbortSignal;
}

export const CLUSTER_OPTIONS: NamesOf<RaftClusterOptions> = {
  nodes: 0,
  dataDir: 0,
  memory: 0,
  fsync: 0,
  electionMs: 0,
  heartbeatMs: 0,
  timeoutMs: 0,
  options: 0,
  service: 0,
  network: 0,
  onEvent: 0,
  signal: 0,
};

/** A node sees its system differently: it leads, or follows another. */
export interface NodeStateEvent extends NodeState {
  readonly type: 'state';
  readonly node: NodeName;
}

export type RaftClusterEvent = SystemEvent | NodeStateEvent;

const NODES_MAX = 31;

/** The names of the nodes. Throws `USAGE`. */
export function nodeNames(nodes: RaftClusterOptions['nodes']): readonly NodeName[] {
  const isCount = typeof nodes === 'number';
  if (isCount && !Number.isInteger(nodes)) throw usage(`there are no ${nodes} nodes`);
  const names = isCount ? Array.from({ length: nodes }, (_, i) => `n${i + 1}`) : [...nodes];
  if (names.length < 1 || names.length > NODES_MAX) {
    throw usage(`a system has 1 to ${NODES_MAX} nodes, not ${isCount ? nodes : names.length}`);
  }
  if (new Set(names).size < names.length) throw usage('a node is named twice');
  return names;
}

/** The protocol's options in its own units. Throws `USAGE`. */
export function raftOptions(
  given: Pick<RaftClusterOptions, 'electionMs' | 'heartbeatMs' | 'options'>,
): RaftOptions {
  refuseMisspelt('the protocol', given.options, DEFAULT_OPTIONS);
  const options = { ...DEFAULT_OPTIONS, ...given.options };
  const [electionMinMicros, electionMaxMicros] =
    given.electionMs === undefined
      ? [options.electionMinMicros, options.electionMaxMicros]
      : given.electionMs.map(micros);
  const [min, max] = [electionMinMicros as number, electionMaxMicros as number];
  const isGiven = given.heartbeatMs !== undefined || given.options?.heartbeatMicros !== undefined;
  let { heartbeatMicros } = options;
  if (given.heartbeatMs !== undefined) heartbeatMicros = micros(given.heartbeatMs);
  else if (!isGiven) heartbeatMicros = Math.floor(min / 3);
  if (!(min > 0 && min <= max)) throw usage(`no range of election time-outs: ${min} to ${max} µs`);
  if (!(heartbeatMicros > 0 && heartbeatMicros < min)) {
    throw usage(`a heartbeat every ${heartbeatMicros} µs is not within a time-out of ${min} µs`);
  }
  return { ...options, electionMinMicros: min, electionMaxMicros: max, heartbeatMicros };
}

export function serviceSeat(service: ServiceSpec | undefined): ServiceSeat | undefined {
  if (service === undefined) return undefined;
  warnOfUnknownOptions('service', service, { module: 0, exportName: 0, input: 0 });
  const { module, exportName = SERVICE, input } = service;
  return { module: moduleUrl(module), exportName, input };
}

function micros(ms: number): number {
  return Math.round(ms * 1000);
}
