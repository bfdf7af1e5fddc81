/**
 * `conclave/kv`: the replicated key/value store, and replication of your own state machines.
 *
 * @example
 * const store = await startStore({ replicas: 3, dataDir: 'store-data' });
 * const clerk = store.clerk();
 * await clerk.append('k', 'v');
 * const { token } = await clerk.lock('job').acquire({ ttlMs: 5000 });
 */
import '../../runtime/host/refuse-bundling.js';

export type { Holder } from '../../../actors/kv/commands.js';
export type { ApplyContext, ReadContext } from '../../../actors/rsm/state-machine.js';
export type { ShardConfiguration } from '../../../machines/shards/configuration.js';
export type { Abortable } from '../../runtime/support/aborted.js';
export type { RequestOptions } from '../../store/clients/base-client.js';
export type { ConnectOptions } from '../../store/remote/first-connection.js';
export type { ReplicaGroupOptions } from '../../store/replicas/options.js';
export type { MeasuredServer } from '../../store/topology/server-report.js';
export type {
  AddReplicaOptions,
  AdminOptions,
  GroupReport,
  Joining,
  ReplicaStatus,
  ShardAdmin,
  StoreReport,
} from '../../store/topology/shard-admin.js';
export type { MoveReport, ShardReport } from '../../store/topology/shard-survey.js';
export type { CreateStateMachine, UserStateMachine } from '../replicated/plain-machine.js';
export {
  type OperationOptions,
  type ReplicatedAdmin,
  type ReplicatedMachine,
  type ReplicatedOptions,
  type SubmitOptions,
  startReplicated,
} from '../replicated/start-replicated.js';
export type { Value } from './arguments.js';
export type { Clerk, ClerkOptions, PutIfResult, PutOptions } from './clerk.js';
export type { StoreClerkOptions } from './clerk-factory.js';
export type { CampaignOptions, Election, Leader, Leadership } from './election.js';
export type { ContactOptions } from './entries/contact-monitor.js';
export type { Entry, KeyListOptions, ReadValue, ValueOptions } from './entries/listing.js';
export type { Change, WatchOptions } from './entries/watcher.js';
export type { ClaimOptions, KeepAliveOptions, KeptKey } from './kept-key.js';
export type { KvStore } from './kv-store.js';
export type { AcquireOptions, HeldLock, Lock, RenewingLock } from './lock.js';
export { type KvServer, type KvServerOptions, startKvServer } from './start-kv-server.js';
export { connectStore, type StoreOptions, startStore } from './start-store.js';
export type {
  AtomicOptions,
  EntryOptions,
  KeyCheck,
  LockCheck,
  RevisionResult,
  Transaction,
} from './transaction.js';
