/**
 * `conclave/system`: ordinary XState machines as actors. One module defines a system, which runs on
 * worker threads, in the simulator and in the playground.
 */
import type { SystemDefinition } from './define.js';
import type { RunningSystem, SystemOptions } from './options.js';

export {
  type CheckTools,
  defineSystem,
  type SystemActor,
  type SystemCheck,
  type SystemConfig,
  type SystemDefinition,
  type SystemFaults,
  type SystemStub,
} from './define.js';
export type { MachineRef, RemoteRef, RunningSystem, SystemOptions } from './options.js';
export { peer, sender, senderOf } from './peers.js';

/**
 * Starts each actor of a module on a thread of its own, and resolves when all of them have booted.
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
