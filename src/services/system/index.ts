/**
 * `conclave/system`: ordinary XState machines as actors. One module defines a system, which runs on
 * worker threads, in the simulator and in the playground.
 */
import type { CheckDeployOptions, SystemDeployReport } from './check-deploy.js';
import type { SystemDefinition } from './define.js';
import type { RunningSystem, SystemOptions } from './options.js';
import type { ConnectedSystem, ConnectSystemOptions } from './remote/connected-system.js';

export type { HistoryOptions } from '../../runtime/history/history-step.js';
export type { RejectionReason } from '../../runtime/support/errors.js';
export type { RetryOptions } from '../../runtime/support/retry-policy.js';
export { idempotencyKeyOf } from '../../runtime/xstate/invoke-key.js';
export type { ActorHealth, SystemHealth } from './application/health.js';
export type { ActorInspection, ActorTimer } from './application/inspection.js';
export type { CheckDeployOptions, SystemDeployReport } from './check-deploy.js';
export {
  type CallbackTools,
  type CheckTools,
  defineSystem,
  type FamilyTools,
  type SystemActor,
  type SystemCheck,
  type SystemConfig,
  type SystemDefinition,
  type SystemFamily,
  type SystemFaults,
  type SystemSource,
  type SystemStub,
} from './define.js';

export type { SystemMigrate } from './deploys/migration.js';
export type { ActorStep, CommittedActorStep, MemberTimes } from './history/steps.js';
export { traceparentOf } from './history/trace-context.js';
export { keyOf, member, peer, sender, senderOf } from './messaging/peers.js';
export type {
  ClusterOptions,
  DeadLetter,
  DeadLetterCalls,
  DeadLetterFilter,
  DeadLetterRepairs,
  FamilyRef,
  ListedMember,
  MachineRef,
  MemberListOptions,
  MemberRef,
  RemoteRef,
  RunningSystem,
  SystemBackup,
  SystemOptions,
} from './options.js';
export type { ConnectedSystem, ConnectSystemOptions } from './remote/connected-system.js';
export type { SystemRequest, SystemRequests } from './requests.js';

/**
 * Starts the actors and families of a module on threads, and resolves when all of them have booted.
 *
 * @example
 * const module = new URL('./commit.ts', import.meta.url);
 * const system = await startSystem({ module, dataDir: './commit-data' });
 * await system.close();
 */
export async function startSystem<S extends SystemDefinition = SystemDefinition>(
  options: SystemOptions,
): Promise<RunningSystem<S>> {
  // The caller may change the options while the host loads. The actors' threads never need it.
  const copy = { ...options };
  const { start } = await import('./start.js');
  return (await start(copy)) as RunningSystem<S>;
}

/**
 * Connects to a system that runs in another process, on one server or on a cluster. Rejects with
 * `UNREACHABLE` or `REFUSED`. Once it has resolved, it reconnects by itself until it is closed.
 *
 * @example
 * const system = await connectSystem({ dataDir: './commit-data' });
 * await system.close();
 */
export async function connectSystem<S extends SystemDefinition = SystemDefinition>(
  options: ConnectSystemOptions,
): Promise<ConnectedSystem<S>> {
  const copy = { ...options };
  const { connect } = await import('./remote/connect.js');
  return (await connect(copy)) as ConnectedSystem<S>;
}

/**
 * Reports how many stored states of a backup the module would change or refuse. It calls `migrate`,
 * but writes nothing, and runs no action or invoke.
 *
 * @example
 * const { broken } = await checkDeploy({ module: './commit.ts', backup: './backups/last' });
 */
export async function checkDeploy(options: CheckDeployOptions): Promise<SystemDeployReport> {
  const copy = { ...options };
  const { check } = await import('./check-deploy.js');
  return check(copy);
}
