/** What a system of actors on threads is started with, and what it tells its owner. */
import type { Address, Micros } from '../../actors/ports.js';
import { ConclaveError, messageOf } from '../errors.js';
import type { PresetName } from '../router/presets.js';
import type { ThreadDeath } from './actor-thread.js';
import type { ResourceLimits } from './actor-thread-pool.js';
import type { ActorSeat, LogLine } from './control-protocol.js';
import type { SupervisionPolicy } from './supervision.js';

export interface ActorSystemOptions {
  readonly network?: {
    /** Decides what happens to the n-th message of each link; default: drawn. */
    readonly seed?: number | bigint | string;
    /** The network by name (`PRESETS`); default `reliable`. */
    readonly preset?: PresetName;
  };
  /**
   * How many names (actors and endpoints, living or dead, and what the network is told of) there
   * can be at once; 1 … 4096, default 1024. A link takes 196 bytes of address space, and memory
   * once something passes it: 1024 names are 206 MB, 4096 are 3.3 GB of address space.
   */
  readonly namesMax?: number;
  /** Where actors keep their logs; default: in memory, for one life only. */
  readonly dataDir?: string;
  /** Whether writes wait for the disk; default true. False: a power failure may lose them. */
  readonly fsync?: boolean;
  /** Keeps every actor's inputs, for a replay in the simulator; default false. */
  readonly recording?: boolean;
  /** The `epochMicros` of another system, whose time this one shares; default: time begins at 0. */
  readonly epochMicros?: Micros;
  /**
   * This server's name among others, whose actors it then reaches as `NAME@SERVER`; default: the
   * system is alone.
   */
  readonly server?: string;
  /** The other servers: where each listens, `HOST:PORT`, by its name; more can be added later. */
  readonly peers?: Readonly<Record<string, string>>;
  /**
   * Where this server listens for them, `HOST:PORT` or `:PORT`; default port 6370, of all addresses
   * if it has `certs`.
   */
  readonly listen?: string;
  /**
   * The folder with `ca.crt`, `server.crt` and `server.key`, all PEM, for TLS both ways; default:
   * none, and only servers of the same machine can be reached.
   */
  readonly certs?: string;
  /** The name that all servers of one cluster share; others are refused. Default `conclave`. */
  readonly cluster?: string;
  /** Called when another server can be reached, when it cannot, and when the reason changes. */
  readonly onServer?: (event: ServerEvent) => void;
  /** Called with each life and death of an actor, and with each line that an actor logs. */
  readonly onEvent?: (event: SystemEvent) => void;
  /** Aborts the start, which then rejects with `INTERRUPTED`. It has no effect afterwards. */
  readonly signal?: AbortSignal;
}

/** What a system tells its owner. What the listener throws is uncaught. */
export type SystemEvent =
  | { readonly type: 'spawned'; readonly actor: Address; readonly incarnation: number }
  | {
      readonly type: 'exited';
      readonly actor: Address;
      readonly incarnation: number;
      readonly death: ThreadDeath;
      /** The supervisor starts a new life after this pause; undefined: it stays dead. */
      readonly restartInMs: number | undefined;
    }
  | LogLine;

/** Messages pass to another server and back, or do not. */
export interface ServerEvent {
  readonly server: string;
  readonly isConnected: boolean;
  /** Why not, in a line for the operator. */
  readonly reason: string | undefined;
}

export interface ActorSpec {
  readonly name: Address;
  /** The module that exports the actor's `ActorBinding`: a URL, or a path. */
  readonly module: URL | string;
  /** The name of that export; default `actor`. */
  readonly exportName?: string;
  /** Plain data for the actor's `boot`; the same in every life. */
  readonly input?: unknown;
}

/** For a thread, and so for all actors in it: they are one failure domain. */
export interface ThreadOptions {
  /** The thread's memory: `maxOldGenerationSizeMb`, `maxYoungGenerationSizeMb`, `stackSizeMb`. */
  readonly limits?: ResourceLimits;
  /** What happens when the thread dies by itself (`SupervisionPolicy`). */
  readonly supervision?: Partial<SupervisionPolicy>;
  /** An actor that has not stopped after this long is killed; default 5 000. */
  readonly stopTimeoutMs?: number;
  /** Aborts the spawn: the thread ends, and the call rejects with `INTERRUPTED`. */
  readonly signal?: AbortSignal;
}

/** What a thread is told of an actor. */
export function seatOf(
  { name, module, exportName = 'actor', input }: ActorSpec,
  life: Pick<ActorSeat, 'id' | 'incarnation' | 'storageDir'>,
): ActorSeat {
  return { name, module: String(module), exportName, input, ...life };
}

/** What is no plain data would be refused on the way to the thread, where nobody hears of it. */
export function assertPlain(name: Address, input: unknown): void {
  try {
    structuredClone(input);
  } catch (cause) {
    const message = `actor '${name}': its input is no plain data: ${messageOf(cause)}`;
    throw new ConclaveError('ACTOR_FAILED', message, { cause });
  }
}
