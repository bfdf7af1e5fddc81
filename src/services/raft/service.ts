/**
 * Loads a node's service: the user's deterministic state machine, which runs in the node's thread.
 * Every node applies the same entries in the same order, so all services reach the same state.
 */
import type { Address } from '../../../actors/ports.js';
import type { NodeService } from '../../../actors/raft/backlog.js';
import { loadModule } from '../../runtime/loader/load.js';
import { ConclaveError, messageOf } from '../../runtime/support/errors.js';

/** The argument that a node passes to `CreateService`. */
export interface ServiceContext {
  readonly name: Address;
  /** The node's incarnation: 1 at first, incremented by each restart. */
  readonly incarnation: number;
  /** The value of `ServiceSpec.input`. */
  readonly input: unknown;
  /**
   * Saves the state after the applied entry `index`, and compacts the log once it is on disk. Bytes
   * are kept without copying. An iterable is read a few chunks at a time between turns, so it must
   * iterate over a view that later entries do not change. Returns false and does nothing while an
   * earlier snapshot is still being written.
   */
  snapshot(index: number, state: Uint8Array | Iterable<Uint8Array>): boolean;
  /** Runs when the node stops cleanly (not when it is killed). */
  onStop(cleanup: () => void | Promise<void>): void;
}

/**
 * Creates a node's service. The service module exports it, by default as `service`.
 *
 * @example
 * export const service: CreateService = () => {
 *   let count = 0;
 *   return {
 *     apply: (_index, _term, command) => { if (command !== null) count++; },
 *     restore: (_index, _term, bytes) => { count = Number(new TextDecoder().decode(bytes)); },
 *   };
 * };
 */
export type CreateService = (context: ServiceContext) => NodeService;

/** Tells the nodes which module to load their service from. */
export interface ServiceSpec {
  /** A URL or a path. A relative path is resolved against the working directory. */
  readonly module: URL | string;
  /** The name of the `CreateService` that the module exports; default `service`. */
  readonly exportName?: string;
  /** Plain data that the service receives as `ServiceContext.input`. */
  readonly input?: unknown;
}

/** A resolved `ServiceSpec`, as plain data that can be sent to a thread. */
export interface ResolvedService {
  readonly module: string;
  readonly exportName: string;
  readonly input: unknown;
}

/** The default export name. */
export const SERVICE = 'service';

/** The default service, which stores nothing. The user can read `applied` in another thread. */
export const noService: CreateService = () => ({ apply: () => {}, restore: () => {} });

/** Imports a service. Throws `APP` if the module fails to load or exports no service. */
export async function loadService(resolved: ResolvedService): Promise<CreateService> {
  const { module, exportName } = resolved;
  const exported = await loadModule(module).catch((cause: unknown) => {
    const message = `the service ${module} cannot be loaded: ${messageOf(cause)}`;
    throw new ConclaveError('APP', message, { cause });
  });
  const isService = (it: unknown): boolean => {
    return typeof (it as Partial<NodeService> | undefined)?.apply === 'function';
  };
  const service =
    exported.named(exportName) ?? (exportName === SERVICE ? exported.whole(isService) : undefined);
  if (typeof service === 'function') return service as CreateService;
  // A plain service object is safe, because each node's thread has its own copy of the module.
  if (isService(service)) return () => service as NodeService;
  throw new ConclaveError(
    'APP',
    `${module} does not export a function '${exportName}'; ` +
      `export const ${exportName} = (context) => ({ apply() {}, restore() {} })`,
  );
}
