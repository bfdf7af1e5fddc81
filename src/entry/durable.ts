/**
 * `conclave/durable`: runs XState machines as replicated instances that survive crashes.
 *
 * @example
 * const durable = await startDurable({ machines: { order }, dataDir: './orders' });
 * const ref = await durable.create('order', '42', { input: { cents: 1999 } });
 * await ref.send({ type: 'pay' });
 */
export type { Migrate, StoredState } from '../services/durable/definition.js';
export type { DurableRef, PendingTimer, SendOptions } from '../services/durable/durable-ref.js';
export type { MachineOptions, Machines } from '../services/durable/options.js';
export { idempotencyKeyOf, instanceRef } from '../services/durable/references.js';
export {
  type CreateOptions,
  type Durable,
  type DurableOptions,
  type InstanceCounts,
  type ListOptions,
  startDurable,
} from '../services/durable/start-durable.js';
export { durableScenario } from '../tools/sim/durable/scenario.js';
export type {
  Script,
  SimulatedInstance,
  Stub,
  Workflow,
  WorkloadTools,
} from '../tools/sim/durable/workflow.js';
