/**
 * Serves remote clients on the main thread. It relays their checked requests to the replicas, and
 * the leaders' notifications to the clients. Sessions and retries stay in the client, so a client
 * can continue at any other server.
 */
import { ALL_WORKERS, CLIENTS, DEPARTED, isCaller } from '../../../actors/client-address.js';
import { bytesOf, stringOf } from '../../../actors/codec/byte-strings.js';
import type { Address, Envelope } from '../../../actors/ports.js';
import { limit } from '../../../machines/limits.js';
import type { Connection, ConnectionHandler } from '../../runtime/gateway/transport.js';
import type { Notice } from '../../runtime/host/notices.js';
import { serverAddress, splitAddress } from '../../runtime/router/server-address.js';
import type { Timer } from '../../runtime/support/event-loop.js';
import { fallbackReply } from '../clients/configuration-fallback.js';
import { BrokenLinkWatch } from './broken-link-watch.js';
import { CallCombiner } from './call-combiner.js';
import { ClientConnection } from './client-connection.js';
import {
  type Authenticate,
  HEARTBEAT_MS,
  LISTENER_HEARTBEAT_MS,
  type RelayedCall,
  type ServerStatus,
  type ToClient,
} from './client-protocol.js';
import { QuorumWatch } from './quorum-watch.js';
import type { RelayEndpoint, RelayStore } from './relay-store.js';
import type { RemotePorts } from './remote-ports.js';
import { type CallTarget, checkedPayload, type OperationCheck } from './request-check.js';

/** A server with this many clients refuses the next one, which then tries another server. */
export const CLIENTS_MAX = limit('remote.clients', 10_000, [3, 5]);
const CALL_TIMEOUT_MS_MAX = 120_000;

/**
 * The receiver of a notification whose ticket is the address of a client that another server has
 * accepted. No client has this address.
 */
const ACCEPTED = 'accepted';

type UrgentStatus = Pick<
  ServerStatus,
  'shortages' | 'elections' | 'unservedNodes' | 'mayPeerServeMore'
>;

type NewClient = Pick<ClientConnection, 'isSpare'>;

export class ClientRelay {
  /** Receives the notifications for `ALL_WORKERS`, in a process that is a worker itself. */
  onWork: (ticket: string) => void = () => {};
  readonly #store: RelayStore;
  readonly #check: OperationCheck;
  readonly #endpoint: RelayEndpoint;
  readonly #combiner: CallCombiner;
  readonly #ports: RemotePorts;
  readonly #clients = new Set<ClientConnection>();
  /** It runs only while a client is connected. */
  #heartbeat: Timer | undefined;
  #tickCount = 0;
  readonly #quorums: QuorumWatch;
  readonly #links: BrokenLinkWatch;
  #elections = 0;
  /** The urgent fields of the last status; see `#reportChange`. */
  #reported = urgentFieldsOf({
    shortages: [],
    elections: 0,
    unservedNodes: [],
    mayPeerServeMore: false,
  });

  constructor(store: RelayStore, check: OperationCheck, ports: RemotePorts) {
    const { replicas } = store;
    const { events } = replicas;
    this.#store = store;
    this.#check = check;
    this.#ports = ports;
    this.#endpoint = replicas.system.endpoint(CLIENTS);
    this.#endpoint.onMessage = (message) => this.#notify(message);
    this.#combiner = new CallCombiner(this.#endpoint, ports.loop);
    this.#quorums = new QuorumWatch(replicas, ports.loop);
    this.#links = new BrokenLinkWatch(replicas, this.#endpoint, ports.loop);
    this.#endpoint.onNotice((notice) => this.#handleNotice(notice));
    replicas.addDeathListener(this.#endpoint);
    replicas.health.collectors.push({
      collect: (add) => add('remote_clients', this.#clients.size),
    });
    events.on('cutOff', () => {
      if (this.#whyCutOff() !== undefined) this.#disconnectAll();
    });
    // The monitor emits these events just before it decides whether to refuse writes.
    const checkCapacity = (): void => ports.loop.gather(() => this.#reportChange());
    events.on('memory', checkCapacity);
    events.on('disk', checkCapacity);
    events.on('fullDisks', checkCapacity);
    replicas.lifecycle.onStateChange(() => {
      if (replicas.lifecycle.isStopping) this.#disconnectAll();
    });
  }

  get hasClients(): boolean {
    return this.#clients.size > 0;
  }

  accept(connection: Connection, authenticate: Authenticate = () => ''): ConnectionHandler {
    const { loop, hashSecret } = this.#ports;
    const client: ClientConnection = new ClientConnection(connection, {
      hashSecret,
      greet: (address, hello) => this.#greet(address, authenticate(hello.token), hello),
      relay: (call, address, done) => this.#relay(call, address, done),
      activated: (address) => this.#announce(address),
      closed: (departed) => {
        this.#clients.delete(client);
        if (this.#clients.size === 0) loop.cancel(this.#heartbeat);
        if (departed !== undefined) this.#reportDeparture(departed);
      },
    });
    if (this.#clients.size === 0) {
      this.#heartbeat = loop.every(LISTENER_HEARTBEAT_MS, () => this.#tick());
    }
    this.#clients.add(client);
    return client;
  }

  #greet(address: Address, proof: string | undefined, client: NewClient): ToClient {
    if (proof === undefined) return { type: 'refused', reason: 'wrong token', isFinal: false };
    const reason = this.#whyUnavailable() ?? this.#whyCutOff() ?? this.#findSlot(client);
    if (reason !== undefined) return { type: 'refused', reason, isFinal: false };
    const { cluster = '', ...description } = this.#store.topology.description;
    const { sessionTtlMicros } = this.#store.replicas.rsm;
    const welcome = { ...description, cluster, address, proof, sessionTtlMicros };
    if (!client.isSpare) this.#announce(address);
    return { type: 'welcome', welcome, status: this.#status() };
  }

  /** The client's old server may never see its connection close, and must forward notifications. */
  #announce(address: Address): void {
    const { cluster = '' } = this.#store.topology.description;
    if (cluster !== '') this.#sendToPeers('lockWake', `${ACCEPTED} ${address}`);
  }

  /** Returns a reason if the server is full. A client without a server displaces a spare. */
  #findSlot({ isSpare }: NewClient): string | undefined {
    const reason =
      this.#clients.size > CLIENTS_MAX()
        ? `it already has ${CLIENTS_MAX()} clients: close some, or add a server`
        : this.#ports.descriptorShortage?.(this.#clients.size - 1);
    if (reason === undefined || isSpare) return reason;
    const spare = [...this.#clients].find((it) => it.isSpare && it.address !== undefined);
    spare?.destroy();
    return spare === undefined ? reason : undefined;
  }

  #whyUnavailable(): string | undefined {
    const { lifecycle } = this.#store.replicas;
    return lifecycle.isStopping ? 'it is stopping' : lifecycle.conflict;
  }

  /** Clients route by group, so they stay for as long as this server can serve any group. */
  #whyCutOff(): string | undefined {
    const availability = this.#store.topology.peers?.availability;
    return availability?.servesAnyGroup ? undefined : availability?.whyCutOff;
  }

  #status(): ServerStatus {
    const { layout, system, capacity } = this.#store.replicas;
    const { peers } = this.#store.topology;
    const servedElsewhere = this.#links.unservedNodes;
    const unserved = peers
      ? [...peers.unservedNodes, ...this.#quorums.nodesWithoutQuorum, ...servedElsewhere]
      : [];
    const hasPeerConfirmedLeader = servedElsewhere.length > 0;
    return {
      nodes: (layout.controllers ?? layout.nodes).map(layout.addressOf),
      clusterVersion: system.clusterVersion,
      shortages: capacity?.shortage ? [capacity.shortage] : [],
      members: peers?.addresses ?? [],
      unservedNodes: [...new Set(unserved)].map(layout.addressOf),
      restoredFrom: peers?.restoredFrom ?? '',
      member: peers?.address ?? '',
      elections: this.#elections,
      heartbeatMs: HEARTBEAT_MS,
      fullShards: capacity?.shortage ? [] : (capacity?.fullShards ?? []),
      mayPeerServeMore:
        unserved.length > 0 && (hasPeerConfirmedLeader || this.#quorums.isInMinority),
      hasPeerConfirmedLeader,
    };
  }

  #tick(): void {
    const isHeartbeat = (++this.#tickCount * LISTENER_HEARTBEAT_MS) % HEARTBEAT_MS === 0;
    if (isHeartbeat) for (const client of this.#clients) client.tick();
    if (this.#store.replicas.lifecycle.conflict !== undefined) this.#disconnectAll();
    else if (isHeartbeat) this.#sendStatus(this.#status());
    else this.#sendToListeners(this.#status());
  }

  #handleNotice(notice: Notice): void {
    if (notice.type === 'elected') this.#elections++;
    else if (notice.type === 'suspect') {
      const { cluster } = this.#store.topology.description;
      this.#quorums.suspect(notice);
      if (cluster !== undefined) this.#links.suspect(notice.node);
    }
    this.#reportChange();
  }

  /** Sends the status before the next heartbeat, if clients must react to it. */
  #reportChange(): void {
    if (!this.hasClients) return;
    const status = this.#status();
    if (urgentFieldsOf(status) !== this.#reported) this.#sendStatus(status);
  }

  #sendStatus(status: ServerStatus): void {
    this.#reported = urgentFieldsOf(status);
    const others = [...this.#clients].filter(({ isListener }) => !isListener);
    this.#sendToListeners(status);
    ClientConnection.broadcast(others, { type: 'status', status });
  }

  #sendToListeners(common: ServerStatus): void {
    const listeners = [...this.#clients].filter(({ isListener }) => isListener);
    const status = { ...common, heartbeatMs: LISTENER_HEARTBEAT_MS };
    ClientConnection.broadcast(listeners, { type: 'status', status });
  }

  /** Workers of durable statecharts need not wait for the locks of a client that is gone. */
  #reportDeparture(address: Address): void {
    const { topology, replicas } = this.#store;
    if (topology.description.content !== 'durable' || replicas.lifecycle.isStopping) return;
    const payload = bytesOf(`${ALL_WORKERS} ${DEPARTED}${address}`);
    this.#notify({ from: address, kind: 'lockWake', payload });
  }

  #disconnectAll(): void {
    for (const client of this.#clients) client.destroy();
  }

  #relay(call: RelayedCall, address: Address, done: (reply?: Uint8Array) => void): void {
    const { to, kind } = call;
    const { replicas, shards, topology } = this.#store;
    const target = this.#targetOf(to);
    const fallback = target === 'controller' ? topology.peers?.configurationFallback : undefined;
    const stored = fallbackReply(fallback, () => call.payload);
    if (stored !== undefined || target === undefined || replicas.isDead(to)) {
      done(stored);
      return;
    }
    const sender = { address, shards, randomSessionId: this.#ports.randomSessionId };
    const payload = checkedPayload(call, target, sender, this.#check, () => {
      const shortage = replicas.capacity?.shortage;
      if (shortage !== undefined) replicas.health.callFailed(shortage.code);
      return shortage !== undefined;
    });
    const timeoutMs = Math.min(call.timeoutMs, CALL_TIMEOUT_MS_MAX);
    // A client's probe for the leader is empty, and must not wait for other calls.
    if (target === 'group' && payload.length > 0) {
      this.#combiner.add({ to, kind, payload, timeoutMs, done });
      return;
    }
    this.#endpoint.call(
      { to, kind, payload, timeoutMs },
      { resolve: (reply) => done(reply.payload), reject: () => done() },
    );
  }

  /** Undefined for anything but a replica. A client may still know one that has been removed. */
  #targetOf(to: Address): CallTarget | undefined {
    const { controllers, nodes, addressOf } = this.#store.replicas.layout;
    const node = nodes.find((it) => addressOf(it) === to);
    if (node === undefined) return undefined;
    if (controllers === undefined) return 'unsharded';
    return controllers.includes(node) ? 'controller' : 'group';
  }

  /**
   * A notification starts with its receivers, separated by commas. The leader's server passes it to
   * the other servers, unless it has all of those clients.
   */
  #notify({ from, kind, payload }: Pick<Envelope, 'from' | 'kind' | 'payload'>): void {
    const text = stringOf(payload);
    const [to = ''] = text.split(' ', 1);
    const ticket = text.slice(to.length + 1);
    if (this.#links.receive(from, to, ticket)) return;
    if (to === ACCEPTED) {
      for (const client of this.#clients) client.isElsewhere ||= client.address === ticket;
      return;
    }
    const isForAll = to === ALL_WORKERS;
    if (isForAll) this.onWork(ticket);
    const addresses = new Set(to.split(','));
    const receivers = [...this.#clients].filter(({ address = '', isSpare }) => {
      if (isSpare) return false;
      return isForAll ? !isCaller(address) : addresses.has(address);
    });
    ClientConnection.broadcast(receivers, { type: 'notification', ticket });
    const { topology } = this.#store;
    if (topology.description.cluster === undefined || splitAddress(from)?.name === CLIENTS) return;
    for (const { address = '', mayHaveLeft } of receivers) {
      if (!mayHaveLeft) addresses.delete(address);
    }
    if (addresses.size > 0) this.#sendToPeers(kind, `${[...addresses].join()} ${ticket}`);
  }

  #sendToPeers(kind: Envelope['kind'], text: string): void {
    const payload = bytesOf(text);
    for (const peer of this.#store.replicas.system.servers.peerNames) {
      this.#endpoint.send({ to: CLIENTS + serverAddress(peer), kind, payload });
    }
  }
}

function urgentFieldsOf(status: UrgentStatus): string {
  const { shortages, elections, mayPeerServeMore, unservedNodes } = status;
  return [shortages.length, elections, mayPeerServeMore, ...unservedNodes].join();
}
