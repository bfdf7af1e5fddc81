/** The options of an actor system, and the events that it reports. */

import type { Address, Micros } from '../../../actors/ports.js';
import type { PresetName } from '../router/presets.js';
import { ConclaveError, messageOf } from '../support/errors.js';
import type { Untraced } from '../trace/event-ring.js';
import { sentInput } from './actor-input.js';
import type { ThreadDeath } from './actor-thread.js';
import type { ResourceLimits } from './actor-thread-pool.js';
import type { ActorSetup, LogLine } from './control-protocol.js';
import type { SupervisionPolicy } from './supervision.js';

/** The options of `ActorSystem.start`. */
export interface ActorSystemOptions {
  readonly network?: {
    /** Seeds the loss, delay and duplication of messages on each link; default: random. */
    readonly seed?: number | bigint | string;
    /** The name of a network preset (`PRESETS`); default `reliable`. */
    readonly preset?: PresetName;
  };
  /**
   * The maximum number of names (actors, endpoints and names in network settings), from 1 to 4096;
   * default 1024. Each link reserves 196 bytes of address space, which uses memory only once the
   * link is used. In total that is 206 MB for 1024 names and 3.3 GB for 4096.
   */
  readonly namesMax?: number;
  /** The directory for the actors' logs; default: none. */
  readonly dataDir?: string;
  /** Keeps logs in memory, until their actor restarts; default false. */
  readonly memory?: boolean;
  /** Whether to fsync writes; default true. If false, a power failure may lose them. */
  readonly fsync?: boolean;
  /** Records every actor's inputs for replay in the simulator; default false. */
  readonly recording?: boolean;
  /** The `epochMicros` of another system, to share its clock; default: the clock starts at 0. */
  readonly epochMicros?: Micros;
  /**
   * This server's name in a cluster, where remote actors are addressed as `NAME@SERVER`; default:
   * no cluster.
   */
  readonly server?: string;
  /** The `HOST:PORT` of each other server, by name. More can be added later. */
  readonly peers?: Readonly<Record<string, string>>;
  /**
   * The address on which to listen for peers, `HOST:PORT` or `:PORT`; default port 6370, on all
   * interfaces if `certs` is set.
   */
  readonly listen?: string;
  /**
   * The folder with the PEM files `ca.crt`, `server.crt` and `server.key` for mutual TLS; default:
   * none, which allows only peers on the same machine.
   */
  readonly certs?: string;
  /** The cluster's name. Peers with a different one are refused. Default `conclave`. */
  readonly cluster?: string;
  /** Settings that all servers must share. Peers with others are refused. Default: none. */
  readonly settings?: string;
  /**
   * See `Identity.stateSettings`.
   *
   * @internal
   */
  readonly stateSettings?: string | undefined;
  /**
   * See `Identity.importsHash`.
   *
   * @internal
   */
  readonly importsHash?: string | undefined;
  /** Called when a peer connects or disconnects, and when the reason for a failure changes. */
  readonly onServer?: (event: ServerEvent) => void;
  /**
   * The initial value of `Servers.answerer`.
   *
   * @internal
   */
  readonly onQuestion?: (question: Readonly<Record<string, unknown>>) => Promise<object>;
  /**
   * The shared thread that runs the gateway; default: a thread of its own.
   *
   * @internal
   */
  readonly gatewayThread?: SharedThreadOptions | undefined;
  /**
   * Called when an actor starts, exits or logs a line. Without it, crashes, overflows and late
   * calls to ports are printed on standard error.
   */
  readonly onEvent?: (event: SystemEvent) => void;
  /**
   * Like `onEvent`, but failures are still printed.
   *
   * @internal
   */
  readonly eventObserver?: (event: SystemEvent) => void;
  /**
   * An actor may store a request, and reply to it after a restart of the process.
   *
   * @internal
   */
  readonly storesRequests?: boolean;
  /**
   * The messages and timers that traces omit; see `ThreadContext.traceMessage`.
   *
   * @internal
   */
  readonly untraced?: Untraced;
  /**
   * The `versionCell` of the system that stores this system's data. Both then always have the same
   * cluster version. This system must have no `dataDir` and no `server`.
   *
   * @internal
   */
  readonly versionCell?: Int32Array;
  /**
   * Called with the absolute path of the locked data directory, before its version rises and before
   * any peer connects. It throws to refuse the start.
   *
   * @internal
   */
  readonly checkDataDir?: (path: string) => void;
  /** Aborts the start, which then rejects with `INTERRUPTED`. It has no effect afterwards. */
  readonly signal?: AbortSignal;
}

/** An event passed to `onEvent`. An exception in that listener is uncaught. */
export type SystemEvent =
  | { readonly type: 'spawned'; readonly actor: Address; readonly incarnation: number }
  | {
      readonly type: 'exited';
      readonly actor: Address;
      readonly incarnation: number;
      readonly death: ThreadDeath;
      /** The delay before the supervisor restarts the actor, or undefined if it will not. */
      readonly restartInMs: number | undefined;
    }
  | LogLine;

/** A change in the connection to another server. */
export interface ServerEvent {
  readonly server: string;
  readonly isConnected: boolean;
  /** Why the server is not connected, as a message for the operator. */
  readonly reason: string | undefined;
}

/** Describes an actor to spawn. */
export interface ActorSpec {
  readonly name: Address;
  /** The module that exports the actor's `ActorBinding`: a URL, or a path. */
  readonly module: URL | string;
  /** The name of that export; default `actor`. */
  readonly exportName?: string;
  /** Plain data for the actor's `boot`. It is the same after every restart. */
  readonly input?: unknown;
  /**
   * The actor starts only with the log that it had before; see `disk-log-identity.ts`.
   *
   * @internal
   */
  readonly isReplica?: boolean;
  /**
   * The caller has just verified the replica's files, so the first incarnation skips that check.
   *
   * @internal
   */
  readonly isVerified?: boolean;
}

/** The options of a thread. They apply to all actors in it, which form one failure domain. */
export interface ThreadOptions {
  /** Memory limits: `maxOldGenerationSizeMb`, `maxYoungGenerationSizeMb`, `stackSizeMb`. */
  readonly limits?: ResourceLimits;
  /** The restart policy after a crash (`SupervisionPolicy`). */
  readonly supervision?: Partial<SupervisionPolicy>;
  /** An actor that has not stopped after this long is killed; default 5,000. */
  readonly stopTimeoutMs?: number;
  /** Aborts the spawn: the thread ends, and the call rejects with `INTERRUPTED`. */
  readonly signal?: AbortSignal;
  /**
   * The memory in which the `Supervisor` counts crashes, if the actor's thread counts some too.
   *
   * @internal
   */
  readonly crashLog?: SharedArrayBuffer;
  /**
   * Runs the actor on this shared thread. Only for actors that release all their resources when
   * they end. One thread runs either built-in actors or users' systems.
   *
   * @internal
   */
  readonly sharedThread?: SharedThreadOptions | undefined;
}

/**
 * Identifies a thread that several actors share. It starts with its first tenant.
 *
 * @internal
 */
export interface SharedThreadOptions {
  readonly index: number;
  readonly limits: ResourceLimits;
}

/** Builds the description of an actor that is sent to its thread. */
export function setupOf(
  { name, module, exportName = 'actor', input, isReplica = false, isVerified = false }: ActorSpec,
  placement: Pick<ActorSetup, 'id' | 'incarnation' | 'storageDir' | 'journalError'>,
): ActorSetup {
  return {
    name,
    module: String(module),
    exportName,
    ...sentInput(input),
    isReplica,
    isVerified,
    ...placement,
  };
}

/** Checks early that `input` can be cloned. A failure during thread startup would go unreported. */
export function assertPlain(name: Address, input: unknown): void {
  try {
    structuredClone(sentInput(input));
  } catch (cause) {
    const message = `actor '${name}': its input is not plain data: ${messageOf(cause)}`;
    throw new ConclaveError('ACTOR_FAILED', message, { cause });
  }
}
