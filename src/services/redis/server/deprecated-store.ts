/**
 * The members that `RedisServer.store` had in release 0.2.0, when it exposed the store's internal
 * classes. This file keeps them working. Each `Pick` stops compiling when an internal member is
 * renamed or removed; add an adapter for it here.
 */
import type { GroupId } from '../../../../machines/shards/configuration.js';
import { type GroupLayout, groupOf } from '../../../../machines/topology/layout.js';
import type { LogLine } from '../../../runtime/host/control-protocol.js';
import type { SystemEvent } from '../../../runtime/host/system-options.js';
import type { Network } from '../../../runtime/router/network.js';
import { type Abortable, abortableOn } from '../../../runtime/support/aborted.js';
import type { ActorSystem } from '../../../runtime/system/actor-system.js';
import type { CapacityMonitor } from '../../../store/replicas/capacity.js';
import type { ReplicaAction, Replicas } from '../../../store/replicas/replicas.js';
import type { Store } from '../../../store/store.js';
import type { Peers } from '../../../store/topology/peers.js';
import type { ShardedLayout } from '../../../store/topology/sharded-layout.js';
import type { ShardedTopology } from '../../../store/topology/sharded-topology.js';
import type { ServerStore } from './server-store.js';

type Node = string | PromiseLike<string>;

/** The internals of the store. They have no documentation, and no new members. */
export interface DeprecatedStore {
  /** @deprecated Use `server.system`. */
  readonly system: ActorSystem;
  /** @deprecated Use `server.network`. */
  readonly network: Network;
  /** @deprecated Use `server.shards`. */
  readonly shards: number;
  /** @deprecated Use `server.groups`. */
  readonly groups: readonly GroupLayout[];
  /** @deprecated Use `server.groups`. */
  groupOf(gid: GroupId): GroupLayout | undefined;
  /** @deprecated Use `server.nodes`. */
  readonly nodes: readonly string[];
  /** @deprecated Use `admin.status()`. */
  readonly controllers: readonly string[];
  /** @deprecated Use `server.leader()`. */
  leader(gid?: GroupId, timeoutMs?: number): Promise<string>;
  /** @deprecated Use `server.kill()`. */
  kill(node: Node): Promise<void>;
  /** @deprecated Use `server.restart()`. */
  restart(node: Node): Promise<void>;
  /** @deprecated Use `server.close()`. */
  close(): Promise<void>;
  /** @deprecated Use `server.stopped`. */
  readonly removed: Promise<void>;
  /** @deprecated Use `admin.servers()`, `drain()`, `remove()` and `replace()`. */
  readonly fleet: ReturnType<typeof deprecatedPeers> | undefined;
  /** @deprecated Use `admin.finishUpgrade()`. */
  readonly upgrade: ShardedTopology['upgrade'];
  /** @deprecated Use `status()`, and the methods of the server. */
  readonly replicas: ReturnType<typeof deprecatedReplicas>;
  /** @deprecated Use `admin.query()` and `admin.status()`. */
  readonly progress: ShardedTopology['progress'];
  /** @deprecated Use `admin.status()`. */
  readonly placement: ShardedTopology['placement'];
  /** @deprecated Use the metrics, or `INFO memory`. */
  readonly memory: CapacityMonitor | undefined;
  /** @deprecated Use `admin.servers()`. */
  readonly isHere: (node: string) => boolean;
  /** @deprecated Use the option `sessionTtlMs`. */
  readonly sessionTtlMicros: number;
  /** @deprecated Use a Redis client. */
  client: ShardedTopology['client'];
  /** @deprecated `startServer` has already started the store. */
  begin(): Promise<void>;
  /** @deprecated An admin command resolves after its replicas have stopped. */
  readonly stopped: () => Promise<unknown>;
  /** @deprecated The server deletes these files by itself. */
  deleteRetired(ageMs: number): void;
  /** @deprecated Use `admin.status()`. */
  onControllers: (controllers: readonly string[]) => void;
  /** @deprecated The store receives these events by itself. */
  hear(event: SystemEvent): void;
  /** @deprecated Use the option `onEvent`. */
  warning(actor: string, message: string, level?: LogLine['level']): LogLine;
}

export function withDeprecatedMembers(
  store: Store<ShardedTopology>,
): ServerStore & DeprecatedStore {
  const { topology, replicas, shards } = store;
  const { system, layout, rsm } = replicas;
  const members = {
    admin: topology.admin(),
    adminWith: (options) => topology.admin(options),
    status: (node) => replicas.status(node),
    ...{ system, shards, network: system.network, sessionTtlMicros: rsm.sessionTtlMicros },
    replicas: deprecatedReplicas(replicas),
    fleet: topology.peers && deprecatedPeers(topology.peers, topology),
    isHere: layout.isHere,
    get nodes() {
      return layout.nodes;
    },
    get controllers() {
      return layout.controllers;
    },
    get memory() {
      return replicas.capacity;
    },
    groupOf: (gid) => groupOf(layout.current, gid),
    leader: async (gid, timeoutMs) => replicas.leader(topology.nodesOf(gid), timeoutMs),
    kill: (node) => replicas.kill(node),
    restart: (node) => replicas.restart(node),
    close: () => store.close(),
    begin: () => store.started.then(() => {}),
    onControllers: (_) => {},
    hear: (event) => replicas.handleEvent(event),
    warning: (actor, message, level = 'warn') => {
      return { type: 'log', actor, at: system.now(), level, message, fields: undefined };
    },
  } satisfies Partial<ServerStore & DeprecatedStore>;
  replicas.events.on('controllers', (addresses) => members.onControllers(addresses));
  return extend(topology, members);
}

type KeptReplicas = Pick<
  Replicas<ShardedLayout>,
  | ('system' | 'layout' | 'operator' | 'raft' | 'rsm' | 'maxMemory' | 'capacity' | 'lost')
  | ('isDead' | 'spawn' | 'monitor' | 'takeLastSnapshots' | 'close' | 'warn')
  | ('waitForBoot' | 'crash' | 'nextName' | 'addDeathListener' | 'handleEvent' | 'setReachable')
  | ('status' | 'survey' | 'leader' | 'administer' | 'snapshot' | 'post' | 'ask')
>;

function deprecatedReplicas(replicas: Replicas<ShardedLayout>) {
  const send = (type: 'caughtUp' | 'stopRequested' | 'threadsStopped') => () => {
    replicas.lifecycle.send({ type });
  };
  const perform = (node: string, action: ReplicaAction): Promise<void> => {
    const isForwarded = members.forward !== undefined && !replicas.layout.isHere(node);
    return (isForwarded && members.forward?.(node, action)) || replicas.perform(node, action);
  };
  const action = (name: 'kill' | 'restart') => (node: Node, options?: Abortable) => {
    return abortableOn(name, node, options, (it) => perform(it, name));
  };
  const members = {
    health: extend(replicas.health, {
      started: send('caughtUp'),
      stopping: send('stopRequested'),
      stopped: send('threadsStopped'),
    }),
    ...{ perform, kill: action('kill'), restart: action('restart') },
    beginClose: send('stopRequested'),
    turned: (node: string, isAlive: boolean) => replicas.setReachable(node, isAlive),
    resign: replicas.stepDown.bind(replicas),
    isOutOfRoom: replicas.isDiskFull,
    forward: undefined as typeof perform | undefined,
    onCompaction: (): void => {},
  };
  replicas.events.on('compaction', () => members.onCompaction());
  return extend(replicas as KeptReplicas, members);
}

type KeptPeers = Pick<
  Peers,
  | ('handleEvent' | 'isReachable' | 'askPeers' | 'handOver' | 'changed' | 'report' | 'measure')
  | 'close'
>;

function deprecatedPeers(peers: Peers, topology: ShardedTopology) {
  const members = {
    onTurned: (_node: string, _isAlive: boolean): void => {},
    onCutOff: (_why: string | undefined): void => {},
    begin: (): void => {},
    shareReplicas: (): void => {
      peers.sharesReplicas = true;
    },
    drain: (server: string) => topology.admin().drain(server),
    remove: (server: string) => topology.admin().remove(server),
    replace: (server: string, by: string) => topology.admin().replace(server, by),
  };
  topology.replicas.events.on('reachable', (node, isAlive) => members.onTurned(node, isAlive));
  topology.replicas.events.on('cutOff', (why) => members.onCutOff(why));
  return extend(peers as KeptPeers, members);
}

/** A live view of `target`, with `members` added or replaced. */
function extend<T extends object, M extends object>(target: T, members: M): Omit<T, keyof M> & M {
  const ownerOf = (key: PropertyKey): object => (key in members ? members : target);
  return new Proxy(target, {
    has: (_, key) => key in ownerOf(key),
    set: (_, key, value) => Reflect.set(ownerOf(key), key, value),
    get: (_, key) => {
      const value = Reflect.get(ownerOf(key), key);
      // The methods of the internal classes use private fields, which a proxy does not have.
      return typeof value === 'function' && !(key in members) ? value.bind(target) : value;
    },
  }) as unknown as Omit<T, keyof M> & M;
}
