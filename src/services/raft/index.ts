/**
 * `conclave/raft`: Raft on worker threads.
 *
 *     const raft = await RaftCluster.start({ nodes: 5, dataDir: 'raft-data' });
 *     await raft.submit('a command');
 *     await raft.kill(raft.leader());
 */
import '../../runtime/host/refuse-bundling.js';
import { DEFAULT_OPTIONS as DEFAULTS, type RaftOptions } from '../../../machines/raft/state.js';

export type { NodeService, RestoreSink } from '../../../actors/raft/backlog.js';
export type { ProposeResult, Status } from '../../../actors/raft/clients.js';
export type { RaftService } from '../../../actors/raft/raft-actor.js';
export type { Configuration, Membership } from '../../../machines/raft/configuration.js';
export type { AdminOutcome } from '../../../machines/raft/effects.js';
export type { RaftOptions } from '../../../machines/raft/state.js';
export type { Applied, ApplyStream } from './apply-stream.js';
export type {
  NodeName,
  NodeRef,
  NodeStateEvent,
  RaftClusterEvent,
  RaftClusterOptions,
} from './cluster-options.js';
export type { NodeState } from './node-protocol.js';
export { type Command, type Placed, RaftCluster, type Waiting } from './raft-cluster.js';
export type { CreateService, ServiceContext, ServiceSpec } from './service.js';

// With the type `Required<RaftOptions>`, each new option would break the types inferred from it.
/** The default value of each Raft option. */
export const DEFAULT_OPTIONS: RaftOptions = DEFAULTS;
