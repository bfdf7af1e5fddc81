/** The classes, constants and types that `src/index.ts` and `lazy.ts` both export. */

export type { GatewayStats } from '../runtime/gateway/gateway.js';
export type { ResourceLimits } from '../runtime/host/actor-thread-pool.js';
export type {
  ActorBinding,
  EndpointBinding,
  EndpointContext,
  PortContext,
} from '../runtime/host/binding.js';
export { Endpoint, type EndpointOptions, type EndpointRequest } from '../runtime/host/endpoint.js';
export type { EventListener } from '../runtime/host/event-hub.js';
export type { SupervisionPolicy } from '../runtime/host/supervision.js';
export type {
  ActorSpec,
  ActorSystemOptions,
  ServerEvent,
  SystemEvent,
  ThreadOptions,
} from '../runtime/host/system-options.js';
export type { Delay, LinkSettings } from '../runtime/router/link-settings.js';
export { Network, type NetworkTotals } from '../runtime/router/network.js';
export { PRESETS, type PresetName } from '../runtime/router/presets.js';
export { ConclaveError, ERROR_CODES, type ErrorCode } from '../runtime/support/errors.js';
export { ActorSystem } from '../runtime/system/actor-system.js';
export type { Servers } from '../runtime/system/servers.js';
export { writeTrace } from '../runtime/system/trace-writer.js';
export type { StateValue, TraceBody, TraceEvent } from '../runtime/trace/record.js';
export type {
  AtomicOptions,
  Change,
  ClaimOptions,
  Clerk,
  ConnectOptions,
  ContactOptions,
  Entry,
  EntryOptions,
  KeepAliveOptions,
  KeptKey,
  KeyCheck,
  KeyListOptions,
  KvServer,
  KvServerOptions,
  KvStore,
  LockCheck,
  PutOptions,
  ReplicatedMachine,
  ReplicatedOptions,
  RevisionResult,
  StoreOptions,
  Transaction,
  UserStateMachine,
  WatchOptions,
} from '../services/kv/index.js';
export type {
  JobControl,
  JobEvent,
  JobProgress,
  MapReduceOptions,
  MapReduceReport,
} from '../services/mapreduce/options.js';
export type {
  Applied,
  ApplyStream,
  NodeStateEvent,
  Placed,
  RaftClusterEvent,
  RaftClusterOptions,
} from '../services/raft/index.js';
export { RaftCluster } from '../services/raft/raft-cluster.js';
export type { RecoverOptions, RecoveryResult } from '../services/recovery/recover.js';
export type { RecoveryReport } from '../services/recovery/stopped-store.js';
export type {
  CertificateExpiry,
  RedisServer,
  RedisServerOptions,
  RedisTlsOptions,
} from '../services/redis/index.js';
export type { BackupInfo } from '../store/backup/backup-file.js';
export type { RestoreOptions, VerifyOptions } from '../store/backup/restore.js';
export type { BackupDestination } from '../store/backup/save-backup.js';
export type { LogRecord } from '../store/telemetry/log.js';
export type { Telemetry, TelemetryOptions } from '../store/telemetry/telemetry.js';
export {
  type CheckOptions,
  type CheckResult,
  checkLinearizable,
  HistoryError,
  type Model,
  models,
  type Operation,
  type OperationResult,
} from '../tools/checker/public.js';
export { type VisualizeOptions, type Visualizer, visualize } from '../tools/live/visualize.js';
export type { SimulateOptions, SimulationResult } from '../tools/sim/index.js';
export type { ConnectDurableOptions, Durable, DurableOptions, DurableRef } from './durable.js';
