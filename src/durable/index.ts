/**
 * `conclave/durable`: runs XState machines as replicated instances that survive crashes.
 *
 * @example
 * const durable = await startDurable({ machines: { order }, dataDir: './orders' });
 * const ref = await durable.create('order', '42', { input: { cents: 1999 } });
 * await ref.send({ type: 'pay' });
 */
export type { Migrate, StoredState } from './definition.js';
export type { DurableRef, PendingTimer, SendOptions } from './durable-ref.js';
export type { MachineOptions, Machines } from './options.js';
export { idempotencyKeyOf, instanceRef } from './references.js';
export { durableScenario } from './sim/scenario.js';
export type { Script, SimulatedInstance, Stub, Workflow, WorkloadTools } from './sim/workflow.js';
export {
  type CreateOptions,
  type Durable,
  type DurableOptions,
  type InstanceCounts,
  type ListOptions,
  startDurable,
} from './start-durable.js';
