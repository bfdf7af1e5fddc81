/**
 * `conclave/durable`: runs XState machines as replicated instances that survive crashes.
 *
 * @example
 * const durable = await startDurable({ machines: { order }, dataDir: './orders' });
 * const ref = await durable.create('order', '42', { input: { cents: 1999 } });
 * await ref.send({ type: 'pay' });
 */
import '../runtime/host/refuse-bundling.js';
import {
  type ConnectDurableOptions,
  type Durable,
  type DurableOptions,
  openDurable,
  openDurableClient,
} from '../services/durable/api/start-durable.js';
import type { Machines } from '../services/durable/options.js';
import { openVisualizer } from '../tools/live/durable-visualizer.js';

export type { HistoryOptions, HistoryStep } from '../runtime/history/history-step.js';
export { ConclaveError } from '../runtime/support/errors.js';
export type { RetryOptions } from '../runtime/support/retry-policy.js';
export { idempotencyKeyOf } from '../runtime/xstate/invoke-key.js';
export type { InstanceCounts } from '../services/durable/api/counts.js';
export type {
  DurableRef,
  PendingTimer,
  SendOptions,
  SendOrCreateOptions,
  SkipOptions,
} from '../services/durable/api/durable-ref.js';
export type { DeployReport } from '../services/durable/api/queries.js';
export type {
  CloseOptions,
  ConnectDurableOptions,
  CreateOptions,
  Durable,
  DurableOptions,
  ListItem,
  ListOptions,
} from '../services/durable/api/start-durable.js';
export type { InstanceTimes } from '../services/durable/api/stored-instances.js';
export type { Migrate, StatePath, StoredState } from '../services/durable/definition.js';
export type { MachineOptions, Machines } from '../services/durable/options.js';
export type { CommittedStep } from '../services/durable/record/history.js';
export { instanceRef, isShutdown } from '../services/durable/references.js';
export { durableScenario } from '../tools/durable-sim/scenario.js';
export type {
  Script,
  SimulatedInstance,
  Stub,
  Workflow,
  WorkloadTools,
} from '../tools/durable-sim/workflow.js';

/**
 * Runs XState machines whose instances are replicated and survive crashes. Rejects with the errors
 * of `startStore`.
 *
 * @example
 * const durable = await startDurable({ machines: { order }, dataDir: './orders' });
 * const ref = await durable.create('order', '42', { input: { cents: 1999 } });
 * await ref.send({ type: 'pay' });
 * await ref.waitFor((snapshot) => snapshot.matches('paid'));
 * await durable.close();
 */
export function startDurable<M extends Machines>(options: DurableOptions<M>): Promise<Durable<M>> {
  return openDurable(options, openVisualizer);
}

/**
 * Like `startDurable`, but uses the replicas of other processes, such as those of
 * `conclave serve --durable`. Rejects with `UNREACHABLE` or `REFUSED`.
 *
 * @example
 * const durable = await connectDurable({ servers: ['127.0.0.1:6370'], machines: { order } });
 * await durable.get('order', '42').send({ type: 'pay' });
 * await durable.close();
 */
export function connectDurable<M extends Machines>(
  options: ConnectDurableOptions<M>,
): Promise<Durable<M>> {
  return openDurableClient(options, openVisualizer);
}
