/**
 * How a host finds an actor: a module exports a binding, which names the definition and builds the
 * ports that only this actor has. Worker threads import the module by URL; the simulator is given
 * the binding itself.
 */

import type { MessagePort } from 'node:worker_threads';
import type { AnyActorDefinition } from '../../actors/define-actor.js';
import type { Address, Envelope, Micros, RecordArchive } from '../../actors/ports.js';
import type { SnapshotFiles } from '../../actors/raft/snapshot-store.js';
/** What an actor's own ports may use of their host. */
import type { ClusterClock } from './directory.js';
import type { Endpoint } from './endpoint.js';
export interface PortContext {
  readonly name: Address;
  readonly incarnation: number;
  /** The plain data given at spawn. */
  readonly input: unknown;
  /** Puts `{ type: 'completed', port, event }` into the actor's mailbox; a turn follows. */
  complete(port: string, event: unknown): void;
  /** Runs when the actor stops cleanly (not when it is killed). */
  onStop(cleanup: () => void | Promise<void>): void;
  /** What only worker threads have. */
  readonly thread?: ThreadContext;
}

/** What an actor's own ports may use of their thread, also while they are made. */
export interface ThreadContext {
  /** Calls it after each turn with the machine's snapshot. What it throws is fatal to the actor. */
  onTurn(listener: (state: unknown, now: Micros) => void): void;
  /**
   * Calls it with each port that `ActorSystem.channel` opens: for whoever watches the actor or
   * serves its ports from another thread, beside the network. The port is the listener's to close.
   */
  onChannel(listener: (port: MessagePort) => void): void;
  /** What observers see of the ports beside the machine's state: plain data, and not much of it. */
  onShow(show: () => unknown): void;
  /**
   * Runs what a port does between the actor's turns, at once: what it throws is fatal to the actor,
   * as in a turn. Nothing runs any more once the actor is over.
   */
  guard(work: () => void): void;
  /**
   * Has everything that earlier turns wrote on the disk, also in a system that does not wait for it
   * (`fsync: false`): for what others rely on after a power failure. Throws `STORAGE`.
   */
  secureLog(): void;
  /** What a sync takes here, the longest of the latest; 0: none was needed. */
  syncMicros(): Micros;
  /** The actor's clock. */
  now(): Micros;
  /** The time on which a majority of servers agree. */
  clusterClock(): ClusterClock;
  /** What the actor has written; undefined when nobody can read it again. */
  readonly archive: RecordArchive | undefined;
  /** The actor's large snapshots; undefined: all are in its log. Throws `STORAGE`. */
  openSnapshots(): SnapshotFiles | undefined;
}

/** The name of a module's `ActorBinding`, unless another is given. */
export const ACTOR = 'actor';

export interface ActorBinding {
  readonly definition: AnyActorDefinition;
  /** Ports beyond `ActorPorts`, by name. */
  readonly ports?: (context: PortContext) => Readonly<Record<string, unknown>>;
}

/**
 * A module on worker threads may export, in the place of a binding, how one is made: when that
 * takes a while, as an import does. It is given the plain data of the spawn.
 */
export type BindingFactory = (
  input: unknown,
) => ActorBinding | EndpointBinding | Promise<ActorBinding | EndpointBinding>;

/**
 * A thread of its own for code that is not an actor: a server, a clerk, the load of a benchmark. It
 * has an endpoint on the network in the place of a machine.
 */
export interface EndpointBinding {
  /** Called once; the endpoint's handler must be set before it returns. */
  readonly serve: (endpoint: Endpoint, context: EndpointContext) => void;
}

/** What the code behind an endpoint may use of its thread. */
export interface EndpointContext extends PortContext {
  /** As `ThreadContext.onChannel`. */
  onChannel(listener: (port: MessagePort) => void): void;
  /** Microseconds since the start of the system. */
  now(): Micros;
  /** The other servers, each as `@b`: who is `counter` there is `counter@b`. */
  servers(): readonly Address[];
  /** For a gateway: it takes what is for other servers, and puts in what comes from them. */
  openRelay(deliver: (envelope: Envelope) => void): Relay;
}

/** How a gateway reaches the actors and endpoints of its server. */
export interface Relay {
  /**
   * Sends what somebody of another server wrote, whose name in the directory is `server`. `from`
   * and `to` are names as their own servers know them.
   */
  forward(server: Address, message: Envelope): void;
  /** Lets what was forwarded leave. */
  flush(): void;
}
