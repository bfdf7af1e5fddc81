/** A machine that runs the production relay, and a model of the server around that relay. */
import { CLIENTS } from '../../../../actors/client-address.js';
import { CLUSTER_VERSION } from '../../../../actors/cluster-version.js';
import { bytesOf, stringOf } from '../../../../actors/codec/byte-strings.js';
import type { Envelope } from '../../../../actors/ports.js';
import { PEER_PORT } from '../../../runtime/gateway/place.js';
import type { Notice } from '../../../runtime/host/notices.js';
import type { Prng } from '../../../runtime/random/prng.js';
import { RequestNumbers } from '../../../runtime/router/request-numbers.js';
import { ConclaveError } from '../../../runtime/support/errors.js';
import { checkKvOperation } from '../../../services/kv/operation-check.js';
import { RsmEndpoint } from '../../../store/clients/rsm-endpoint.js';
import { CLIENTS_MAX, ClientRelay } from '../../../store/remote/client-relay.js';
import type { RelayEndpoint, RelayStore } from '../../../store/remote/relay-store.js';
import { ConfigurationCache } from '../../../store/topology/configuration-cache.js';
import type { Simulation } from '../../sim/simulation.js';
import { SimEndpoint } from '../sim-thread.js';
import type { RemoteParts } from './bugs.js';
import { MILLI, SECOND } from './plan.js';
import { RemoteProcess, type Silence } from './process.js';
import type { RelayedReplicas } from './replicas.js';
import type { StreamEnd } from './stream.js';

const NO_REPLY = new ConclaveError('TIMEOUT', 'the replica is unreachable');
const DISK_FULL = { code: 'DISK_FULL', message: 'the disk is full' } as const;
export const FULL_PEER = { message: "another server's disk is full", shards: [0, 2, 3] };

interface RelayWorld {
  readonly sim: Simulation;
  readonly replicas: RelayedReplicas;
  readonly relays: readonly RelayHost[];
  readonly parts: RemoteParts;
}

/** The state of the server that ends with its process. */
interface ServerIncarnation {
  readonly process: RemoteProcess;
  readonly network: SimEndpoint;
  readonly endpoint: RelayEndpoint;
  readonly configurations: ConfigurationCache | undefined;
  readonly sockets: StreamEnd[];
  readonly listeners: Map<string, () => void>;
  readonly collectors: RelayStore['replicas']['health']['collectors'];
  readonly lifecycle: RelayStore['replicas']['lifecycle'] & { isStopping: boolean };
}

export class RelayHost {
  readonly name: string;
  readonly silence: Silence = { deafUntil: 0, muteUntil: 0 };
  /** No notification passes between this server and these others. */
  readonly unreachable = new Set<RelayHost>();
  readonly #world: RelayWorld;
  #onNotice: (notice: Notice) => void = () => {};
  readonly #random: Prng;
  readonly #capacity: {
    shortage?: typeof DISK_FULL | undefined;
    fullShards?: (typeof FULL_PEER)[];
  } = {};
  /** The replicas that each current fault keeps this server from reaching. */
  readonly #cuts = new Set<readonly string[]>();
  /** The unreachable replicas, once the server has noticed them. */
  #unserved: readonly string[] = [];
  #incarnation = 0;
  #running!: ServerIncarnation;
  #relay!: ClientRelay;

  constructor(name: string, world: RelayWorld) {
    this.name = name;
    this.#world = world;
    this.#random = world.sim.stream(name);
    this.start();
  }

  /** The latest process, which may have ended. */
  get process(): RemoteProcess {
    return this.#running.process;
  }

  get isCutOff(): boolean {
    return this.#peers().availability.whyCutOff !== undefined;
  }

  get isOverfull(): boolean {
    return this.#running.sockets.filter(({ isHeld }) => isHeld).length > CLIENTS_MAX();
  }

  get isServing(): boolean {
    return !this.process.isOver && !this.#running.lifecycle.isStopping;
  }

  start(): void {
    const { sim } = this.#world;
    const process = new RemoteProcess(sim, this.name, this.#random, this.silence);
    // A busy relay combines the calls of several clients.
    process.busyMicros = this.#random.pick([0, 5 * MILLI]);
    const numbers = new RequestNumbers(0, ++this.#incarnation);
    const network = new SimEndpoint(sim, process, this.name, numbers);
    const listeners = new Map<string, () => void>();
    const onStateChange = (listener: () => void): void => void listeners.set('state', listener);
    this.#running = {
      process,
      network,
      endpoint: this.#createEndpoint(process, network),
      configurations: this.#cacheConfigurations(process, network),
      sockets: [],
      listeners,
      collectors: [],
      lifecycle: { isStopping: false, conflict: undefined, onStateChange },
    };
    this.#relay = new ClientRelay(this.#createStore(), checkKvOperation, process.ports);
  }

  /** Begins a graceful shutdown, which `kill` ends. */
  drain(): void {
    this.#running.lifecycle.isStopping = true;
    this.#emit('state');
  }

  kill(): void {
    const { process, network, sockets } = this.#running;
    process.die();
    network.abandon();
    for (const socket of sockets) socket.close();
  }

  accept(socket: StreamEnd): void {
    this.#running.sockets.push(socket);
    socket.handler = this.#world.parts.relayHandler(this.#relay.accept(socket));
  }

  /** Drops the calls to these replicas. Returns a function that repairs the fault. */
  cutOff(nodes: readonly string[]): () => void {
    const cut = [...nodes];
    this.#cuts.add(cut);
    this.#noticeCuts();
    return () => {
      this.#cuts.delete(cut);
      this.#noticeCuts();
    };
  }

  /** Returns a function that repairs the fault. */
  fillDisk(): () => void {
    this.#capacity.shortage = DISK_FULL;
    this.#emit('disk');
    return () => {
      this.#capacity.shortage = undefined;
      this.#emit('disk');
    };
  }

  /** Returns a function that repairs the fault. */
  fillPeerDisk(): () => void {
    this.#capacity.fullShards = [FULL_PEER];
    this.#emit('fullDisks');
    return () => {
      this.#capacity.fullShards = [];
      this.#emit('fullDisks');
    };
  }

  isDead(node: string): boolean {
    return this.#unserved.includes(node);
  }

  /** Delivers a notification from a leader, or from the relay of another server. */
  notify(from: string, payload: Uint8Array): void {
    const { process, endpoint } = this.#running;
    process.later(MILLI, () => endpoint.onMessage({ from, kind: 'lockWake', payload } as Envelope));
  }

  /** Delivers a notice from the server's gateway. */
  notice(notice: Notice): void {
    this.process.later(MILLI, () => this.#onNotice(notice));
  }

  /** The relay must keep one record for each connection, and no timer without a connection. */
  checkLeaks(): void {
    const { process, sockets, collectors } = this.#running;
    if (process.isOver) return;
    const open = sockets.filter(({ isHeld }) => isHeld).length;
    const report = (held: string): void => {
      this.#world.sim.violate('remote.L12', `${this.name} has ${open} connections, but ${held}`);
    };
    if (open === 0 && process.intervals.size > 0) report('still runs its heartbeat timer');
    for (const collector of collectors) {
      collector.collect((metric, count) => {
        if (metric === 'remote_clients' && count !== open) report(`keeps ${count} clients`);
      });
    }
  }

  #noticeCuts(): void {
    this.#world.sim.after(this.#random.below(SECOND), () => {
      this.#unserved = [...new Set([...this.#cuts].flat())];
      this.#emit('cutOff');
    });
  }

  #emit(event: string): void {
    const { process, listeners, lifecycle } = this.#running;
    process.mayDisconnect = lifecycle.isStopping || !this.#peers().availability.servesAnyGroup;
    process.turn(() => listeners.get(event)?.());
  }

  #createEndpoint(process: RemoteProcess, network: SimEndpoint): RelayEndpoint {
    return {
      call: (request, waiter) => {
        if (![...this.#cuts].some((cut) => cut.includes(request.to))) network.call(request, waiter);
        else process.later(MILLI * (request.timeoutMs ?? 0), () => waiter.reject(NO_REPLY));
      },
      send: ({ to, payload }) => {
        const peer = this.#world.relays.find(({ name }) => to === `${CLIENTS}@${name}`);
        if (peer === undefined || this.unreachable.has(peer)) return;
        const text = this.#world.parts.peerNotification(stringOf(payload as Uint8Array));
        peer.notify(`${CLIENTS}@${this.name}`, bytesOf(text));
      },
      onMessage: () => {},
      onNotice: (listener) => {
        this.#onNotice = listener;
      },
      nodeDied: (node) => network.nodeDied(node),
    };
  }

  #cacheConfigurations(loop: RemoteProcess, network: SimEndpoint): ConfigurationCache | undefined {
    const { sim, replicas } = this.#world;
    const { controllers: nodes, sessionTtlMicros } = replicas;
    if (nodes === undefined) return undefined;
    const controller = new RsmEndpoint(network, () => sim.now, { nodes, sessionTtlMicros, loop });
    const cache = new ConfigurationCache(controller);
    const refresh = (): void => {
      if (!nodes.some((it) => this.isDead(it))) cache.refresh();
      loop.later(2 * SECOND, refresh);
    };
    loop.later(0, refresh);
    return cache;
  }

  #peers(): NonNullable<RelayStore['topology']['peers']> {
    const { groups, controllers = [] } = this.#world.replicas;
    const isDead = (node: string): boolean => this.isDead(node);
    const dataNodes = groups.flat().filter((it) => !controllers.includes(it));
    return {
      address: `${this.name}:${PEER_PORT}`,
      addresses: this.#world.relays.map(({ name }) => `${name}:${PEER_PORT}`),
      availability: {
        servesAnyGroup: !dataNodes.every(isDead),
        whyCutOff: dataNodes.some(isDead) ? 'a group has no reachable leader' : undefined,
      },
      configurationFallback: () =>
        controllers.some(isDead) ? this.#running.configurations?.reply : undefined,
      restoredFrom: '',
      unservedNodes: this.#unserved,
    };
  }

  #createStore(): RelayStore {
    const { endpoint, listeners, collectors, lifecycle } = this.#running;
    const { groups, controllers, shards, sessionTtlMicros } = this.#world.replicas;
    const isSharded = controllers !== undefined;
    const host = this;
    const servers = {
      get peerNames(): readonly string[] {
        return host.#world.relays.filter((it) => it !== host).map(({ name }) => name);
      },
    };
    return {
      shards,
      topology: {
        description: { cluster: 'simulated', content: 'kv', shards, isSharded },
        get peers() {
          return host.#peers();
        },
      },
      replicas: {
        rsm: { sessionTtlMicros },
        layout: {
          nodes: groups.flat(),
          voters: groups,
          ...(isSharded && { controllers }),
          addressOf: (it) => it,
        },
        health: { collectors, callFailed: () => {} },
        lifecycle,
        capacity: this.#capacity,
        events: { on: (event, listener) => listeners.set(event, listener) },
        system: { clusterVersion: CLUSTER_VERSION, servers, endpoint: () => endpoint },
        addDeathListener: () => {},
        isDead: (node) => this.isDead(node),
      },
    };
  }
}
