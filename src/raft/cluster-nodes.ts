/**
 * Runs the nodes of a `RaftCluster`: their threads, the network between them, and the endpoint
 * through which the owner sends them requests.
 */

import type { MessageKind } from '../../actors/message-kinds.js';
import type { Envelope } from '../../actors/ports.js';
import type { RaftOptions } from '../../machines/raft/state.js';
import { ActorSystem } from '../host/actor-system.js';
import type { Endpoint } from '../host/endpoint.js';
import { NETWORK_OPTIONS } from '../host/system-names.js';
import type { SystemEvent } from '../host/system-options.js';
import { ClusterLayout } from '../replicas/group-layout.js';
import { agreeAfterPowerFailure } from '../replicas/power-failure-recovery.js';
import type { Network } from '../router/network.js';
import { signalOf } from '../support/aborted.js';
import { ConclaveError } from '../support/errors.js';
import { warnOfUnknownOptions } from '../support/misspelt.js';
import { queueMicrotask } from '../support/timers.js';
import {
  type NodeName,
  nodeNames,
  type RaftClusterOptions,
  raftOptions,
  serviceSeat,
} from './cluster-options.js';
import { LeaderWatch } from './leader-watch.js';
import { NodeLink } from './node-link.js';
import type { RaftNodeInput } from './raft-node.js';
import { Settlements } from './settlements.js';

const NODE = new URL('./raft-node.js', import.meta.url);
const OWNER = 'raft-owner';

export class ClusterNodes {
  readonly system: ActorSystem;
  /** The links between the nodes. It excludes the owner's links. */
  readonly network: Network;
  readonly watch: LeaderWatch;
  readonly settlements = new Settlements(() => this.alive());
  readonly options: RaftOptions;
  readonly #given: RaftClusterOptions;
  readonly #owner: Endpoint;
  readonly #layout: ClusterLayout;
  readonly #links = new Map<NodeName, NodeLink>();

  /** Starts all nodes. Rejects with the errors of `ClusterLayout` and `ActorSystem`. */
  static async start(given: RaftClusterOptions): Promise<ClusterNodes> {
    const options = raftOptions(given);
    const names = nodeNames(given.nodes);
    const { dataDir, fsync, network } = given;
    warnOfUnknownOptions('network', network, NETWORK_OPTIONS);
    let nodes: ClusterNodes | undefined;
    const system = await ActorSystem.start({
      ...(dataDir === undefined ? {} : { dataDir }),
      ...(network?.seed === undefined ? {} : { network: { seed: network.seed } }),
      fsync: fsync ?? true,
      onEvent: (event) => nodes?.handle(event),
    });
    try {
      const layout = new ClusterLayout(dataDir, names, 'raft');
      nodes = new ClusterNodes(system, options, given, layout);
      nodes.#agree();
      await Promise.all(layout.nodes.map((name) => nodes?.spawn(name, signalOf(given))));
      return nodes;
    } catch (error) {
      await (nodes ?? system).close();
      throw error;
    }
  }

  private constructor(
    system: ActorSystem,
    options: RaftOptions,
    given: RaftClusterOptions,
    layout: ClusterLayout,
  ) {
    this.#layout = layout;
    this.system = system;
    this.options = options;
    this.#given = given;
    this.#owner = system.endpoint(OWNER);
    this.watch = new LeaderWatch(() => this.#links.values());
    this.network = system.network.among(() => this.names());
    const preset = given.network?.preset;
    if (preset !== undefined) this.network.preset(preset);
  }

  names(): NodeName[] {
    return [...this.#links.keys()];
  }

  /** Throws `NO_SUCH_ACTOR` if there is no node with this name. */
  link(name: NodeName): NodeLink {
    const link = this.#links.get(name);
    if (link !== undefined) return link;
    throw new ConclaveError('NO_SUCH_ACTOR', `there is no node '${name}'`);
  }

  alive(): NodeLink[] {
    return [...this.#links.values()].filter(({ isAlive }) => isAlive);
  }

  /** Starts a new node, or one that was removed earlier. This does not make it a member. */
  async add(name: NodeName, signal?: AbortSignal): Promise<void> {
    if (this.#links.has(name)) {
      throw new ConclaveError('NAME_IN_USE', `node '${name}' already exists`);
    }
    this.#layout.add(name);
    await this.spawn(name, signal);
  }

  async spawn(name: NodeName, signal?: AbortSignal): Promise<void> {
    const link = new NodeLink({
      name,
      open: () => this.system.channel(name),
      onState: (changed) => this.#told(changed),
    });
    this.#links.set(name, link);
    this.network.added(name);
    const { service } = this.#given;
    const input: RaftNodeInput = {
      options: this.options,
      configuration: this.#layout.configurationOf(name),
      service: serviceSeat(service),
    };
    // Without a disk, a restarted node would forget its vote and could vote twice in one term.
    const keeps = this.#given.dataDir !== undefined;
    const supervision = { restart: keeps ? 'onFailure' : 'never' } as const;
    try {
      await this.system.spawn({
        name,
        module: NODE,
        input,
        supervision,
        ...(signal && { signal }),
      });
    } catch (error) {
      link.close();
      this.#links.delete(name);
      throw asItsCause(error);
    }
  }

  /** Stops a node cleanly and removes it from the layout. Its log stays on disk. */
  async remove(name: NodeName): Promise<void> {
    const link = this.link(name);
    await this.system.stop(name);
    link.close();
    this.#links.delete(name);
    this.#layout.remove(name);
  }

  async restart(name: NodeName): Promise<void> {
    this.link(name);
    if (this.#given.dataDir === undefined) {
      const message = `cannot restart node '${name}': its log was in memory. Use a dataDir.`;
      throw new ConclaveError('USAGE', message);
    }
    try {
      await this.system.restart(name);
    } catch (error) {
      throw asItsCause(error);
    }
  }

  /**
   * Sends a request to a node. Rejects with `ACTOR_FAILED` if the node is already dead. Rejects
   * with `TIMEOUT` if it dies or does not reply in time; the outcome is then unknown.
   */
  async ask(
    name: NodeName,
    kind: MessageKind,
    payload: Uint8Array,
    timeoutMs: number,
  ): Promise<Envelope> {
    const link = this.link(name);
    if (!link.isAlive) throw new ConclaveError('ACTOR_FAILED', `node '${name}' is dead`);
    return link.whileAlive(this.#owner.request({ to: name, kind, payload, timeoutMs }));
  }

  async close(): Promise<void> {
    this.watch.close();
    for (const link of this.#links.values()) link.close();
    await this.system.close();
  }

  /** Handles an event from the actor system. */
  handle(event: SystemEvent): void {
    const link = event.type === 'log' ? undefined : this.#links.get(event.actor);
    // The system switches to the new incarnation only after this handler returns.
    if (event.type === 'spawned') queueMicrotask(() => link?.up());
    if (event.type === 'exited') link?.down();
    this.#given.onEvent?.(event);
  }

  /** Reconciles the nodes' logs if a power failure may have lost unsynced writes. */
  #agree(): void {
    const { dataDir, fsync = true } = this.#given;
    if (dataDir === undefined) return;
    const tell = (actor: string, message: string) => {
      const line = { type: 'log', actor, at: this.system.now(), level: 'warn' } as const;
      this.handle({ ...line, message, fields: undefined });
    };
    agreeAfterPowerFailure({ dataDir, nodes: this.#layout.nodes, fsync, tell });
  }

  #told(link: NodeLink): void {
    this.watch.tell();
    if (link.state === undefined) return;
    if (link.state.isLeader) this.settlements.leads(link);
    this.#given.onEvent?.({ type: 'state', node: link.name, ...link.state });
  }
}

/** Gives a startup failure the error code of its cause, such as `DATA_CORRUPT` or `APP`. */
function asItsCause(error: unknown): unknown {
  if (!(error instanceof ConclaveError) || !(error.cause instanceof ConclaveError)) return error;
  return new ConclaveError(error.cause.code, error.message, { cause: error.cause });
}
