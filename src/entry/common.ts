/** The classes, constants and types that `src/index.ts` and `lazy.ts` both export. */
export type { BackupInfo } from '../backup/backup-file.js';
export type { RecoverOptions, RecoveryResult } from '../backup/recover.js';
export type { RestoreOptions, VerifyOptions } from '../backup/restore.js';
export type { BackupDestination } from '../backup/save-backup.js';
export type { RecoveryReport } from '../backup/stopped-store.js';
export {
  type CheckOptions,
  type CheckResult,
  checkLinearizable,
  HistoryError,
  type Model,
  models,
  type Operation,
  type OperationResult,
} from '../checker/public.js';
export type { Durable, DurableOptions, DurableRef } from '../durable/index.js';
export type { GatewayStats } from '../gateway/gateway.js';
export type { ResourceLimits } from '../host/actor-thread-pool.js';
export type {
  ActorBinding,
  EndpointBinding,
  EndpointContext,
  PortContext,
} from '../host/binding.js';
export { Endpoint, type EndpointOptions, type EndpointRequest } from '../host/endpoint.js';
export type { EventListener } from '../host/event-hub.js';
export type { SupervisionPolicy } from '../host/supervision.js';
export type {
  ActorSpec,
  ActorSystemOptions,
  ServerEvent,
  SystemEvent,
  ThreadOptions,
} from '../host/system-options.js';
export type {
  Clerk,
  KvServer,
  KvServerOptions,
  KvStore,
  ReplicatedMachine,
  ReplicatedOptions,
  StoreOptions,
  UserStateMachine,
} from '../kv/index.js';
export { type VisualizeOptions, type Visualizer, visualize } from '../live/visualize.js';
export type {
  JobControl,
  JobEvent,
  JobProgress,
  MapReduceOptions,
  MapReduceReport,
} from '../mapreduce/options.js';
export type {
  Applied,
  ApplyStream,
  NodeStateEvent,
  Placed,
  RaftClusterEvent,
  RaftClusterOptions,
} from '../raft/index.js';
export { RaftCluster } from '../raft/raft-cluster.js';
export type {
  CertificateExpiry,
  RedisServer,
  RedisServerOptions,
  RedisTlsOptions,
} from '../redis/index.js';
export type { Delay, LinkSettings } from '../router/link-settings.js';
export { Network, type NetworkTotals } from '../router/network.js';
export { PRESETS, type PresetName } from '../router/presets.js';
export type { SimulateOptions, SimulationResult } from '../sim/index.js';
export { ConclaveError, ERROR_CODES, type ErrorCode } from '../support/errors.js';
export { ActorSystem } from '../system/actor-system.js';
export type { Servers } from '../system/servers.js';
export { writeTrace } from '../system/trace-writer.js';
export type { StateValue, TraceBody, TraceEvent } from '../trace/record.js';
