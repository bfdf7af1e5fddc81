/**
 * The thread that runs the Redis server. It has its own endpoint on the replicas' network, so
 * requests go directly to the leader of the group that owns the shard. The main thread only sends
 * control messages, such as which ports to open and which replicas are alive.
 */

import { createHash, timingSafeEqual } from 'node:crypto';
import type { MessagePort } from 'node:worker_threads';
import { bytesOf } from '../../../actors/codec/byte-strings.js';
import { decodeStatus, encodeAdminRequest, type Status } from '../../../actors/raft/clients.js';
import { decodeFound, encodeQuery, NEWEST } from '../../../actors/shards/controller-commands.js';
import type { ShardConfiguration } from '../../../machines/shards/configuration.js';
import type { EndpointBinding, EndpointContext } from '../../runtime/host/binding.js';
import type { Endpoint } from '../../runtime/host/endpoint.js';
import { messageOf } from '../../runtime/support/errors.js';
import { OnDemandCheck } from '../../runtime/support/on-demand.js';
import { periodically } from '../../runtime/support/periodic.js';
import { sleep, unixMs } from '../../runtime/support/timers.js';
import { timeWithDisk } from '../../store/clients/disk-time.js';
import { RsmEndpoint } from '../../store/clients/rsm-endpoint.js';
import type { DiskSpace, FullDisks, MemorySpace } from '../../store/replicas/shortage.js';
import type { GroupOutage } from '../../store/topology/partition-watch.js';
import { isTokenProof, TOKEN_USER } from './admin/admin-token.js';
import { clientBytesMax, clientsToEvict } from './clients/client-memory.js';
import type { ClientState, Topic } from './clients/client-state.js';
import { Settings } from './clients/settings.js';
import { SlowLog } from './clients/slow-log.js';
import { type Announced, addressFor } from './cluster/announced.js';
import { type ClusterMap, GroupNodes, ServerNodes } from './cluster/cluster-map.js';
import { LeaderPoller } from './cluster/leader-poller.js';
import { LeaderPorts } from './cluster/leader-ports.js';
import { OtherPorts } from './cluster/other-ports.js';
import { PROBE_MS, Sentinel } from './cluster/sentinel.js';
import { triggerClientFailover } from './commands/sentinel-commands.js';
import { databases } from './commands/server-commands.js';
import type { Connection } from './dispatch/connection.js';
import { ClientTls } from './port/client-tls.js';
import { CommandStats } from './port/command-stats.js';
import type { PortCounters, PortServices } from './port/port-services.js';
import type {
  Administered,
  FromPortThread,
  PortOfGroup,
  PortThreadInput,
  ToPortThread,
} from './port/port-thread-protocol.js';
import { bulk } from './protocol/arguments.js';
import { ErrorCounts } from './protocol/error-counts.js';
import { KeyListener } from './pubsub/key-listener.js';
import { Monitors } from './pubsub/monitors.js';
import { Subscriptions } from './pubsub/subscriptions.js';
import { Tracking } from './pubsub/tracking.js';
import { HiddenGrowth } from './requests/hidden-growth.js';
import { ScriptTexts } from './requests/script-texts.js';
import { createStore, queryShard, type Store } from './requests/store.js';
import { RespServer } from './server/resp-server.js';
import { encodePipeline } from './store/pipeline.js';
import type { Publication } from './store/reply.js';
import { encodeCommand } from './store/request.js';

const STATUS_TIMEOUT_MS = 1_000;
const CONTROLLER_TIMEOUT_MS = 1_000;
const AGAIN_MS = 20;
/** In cluster mode, the slot map is refreshed this long after an announcement or a failed try. */
const FOLLOW_MS = 100;
/** How often the total client memory is checked against its limit, while clients are active. */
const CLIENT_MEMORY_CHECK_MS = 100;

export const portThread: EndpointBinding = {
  serve: (endpoint, context) => {
    const served = new PortThread(endpoint, context);
    context.onChannel((port) => served.connect(port));
    context.onStop(() => served.close());
  },
};

class PortThread implements PortServices {
  readonly input: PortThreadInput;
  readonly startedMs = unixMs();
  readonly tls: ClientTls | undefined;
  readonly counters: PortCounters = {
    connections: 0,
    refusedConnections: 0,
    commands: 0,
    inputBytes: 0,
    outputBytes: 0,
    cutConnections: 0,
  };
  readonly clients = new Map<number, Connection>();
  readonly store: Store;
  readonly subscriptions = new Subscriptions();
  readonly settings = new Settings();
  readonly monitors = new Monitors();
  readonly tracking: Tracking;
  readonly shards: number;
  readonly cluster: ClusterMap | undefined;
  port = 0;
  whyCutOff: string | undefined;
  conflict: string | undefined;
  space: DiskSpace | undefined;
  fullDisks: FullDisks = [];
  memory: MemorySpace | undefined;
  readonly growth = new HiddenGrowth();
  readonly stats: CommandStats;
  readonly errors = new ErrorCounts((code, words) => this.stats.countError(code, words));
  readonly scripts = new ScriptTexts();
  readonly slowLog = new SlowLog();
  readonly sentinel: Sentinel;
  readonly #endpoint: Endpoint;
  readonly #dead = new Set<string>();
  readonly #shards: RsmEndpoint;
  /** The listeners by group. The key is null for a port that serves all groups. */
  readonly #servers = new Map<number | null, RespServer>();
  readonly #changes = new Map<number, (outcome: Administered) => void>();
  readonly #keys: KeyListener;
  readonly #others: OtherPorts;
  readonly #leaderPoller: LeaderPoller | undefined;
  #known: ShardConfiguration | undefined;
  #outage: GroupOutage | undefined;
  #changeCount = 0;
  #clientCount = 0;
  #stopProbes: (() => void) | undefined;
  readonly #follower = new OnDemandCheck(FOLLOW_MS, () => this.#follow());
  readonly clientCheck = new OnDemandCheck(CLIENT_MEMORY_CHECK_MS, () => this.#checkClients());
  #owner: MessagePort | undefined;
  /** A replica has died since the last probes, perhaps with its server. */
  #isProbeDue = false;
  #isDraining = false;
  #isClosed = false;

  constructor(endpoint: Endpoint, context: EndpointContext) {
    this.input = context.input as PortThreadInput;
    this.stats = new CommandStats(this.input.stats);
    this.#endpoint = endpoint;
    const { controllers, sessionTtlMicros, times, clusterNodes, about, server } = this.input;
    const onRefused = (client: string, reason: string): void => {
      this.#post({ type: 'tlsRefused', client, reason });
    };
    this.tls = this.input.tls && new ClientTls(this.input.tls, times.authMs, onRefused);
    const isDead = (node: string): boolean => this.#dead.has(node);
    const isMoreNear = (): boolean => this.clients.size > 1;
    const options = { nodes: controllers, sessionTtlMicros, isDead, isMoreNear };
    this.#shards = new RsmEndpoint(endpoint, () => context.now(), options);
    this.#shards.useFallback(() => this.#outage?.configuration);
    const isWhole = clusterNodes === undefined;
    this.store = createStore(this.#shards.client, { requestMs: times.requestMs, isWhole });
    this.shards = about.shards;
    this.tracking = new Tracking(
      (id) => this.clients.get(id),
      (isWanted) => this.#keys.track(isWanted),
      clientBytesMax(about.maxMemoryBytes) / 2,
    );
    const { settings, subscriptions } = this;
    const servers = () => context.servers();
    const address = () => addressFor({ localHost: this.input.host }, this);
    const status = () => ({ address: address(), isServing: this.#isServing });
    const onProbe: Sentinel['noteAlive'] = (from, it) => this.sentinel.noteAlive(from, it);
    this.#others = new OtherPorts({ endpoint, servers, subscriptions, status, onProbe });
    this.sentinel = new Sentinel({
      names: this.input.sentinelNames,
      peers: () => this.#others.addresses,
      probe: (peer) => this.#others.probe(peer),
      canServe: () => this.#canTakeClients(),
      address,
      publish: (name, text) => {
        subscriptions.publish({ channel: bytesOf(name), message: bytesOf(text), isOfShard: false });
      },
    });
    if (clusterNodes === 'groups') this.cluster = new GroupNodes(about.shards, this);
    if (clusterNodes === 'servers') {
      const leaders = new LeaderPorts(server as string);
      this.cluster = new ServerNodes(about.shards, this, leaders);
      this.#leaderPoller = new LeaderPoller(leaders, {
        ...{ endpoint, servers },
        status: (node) => this.status(node),
        configuration: () => this.#known,
        address: () => (this.port === 0 || this.#isDraining ? undefined : address()),
      });
    }
    endpoint.onNotice(({ type }) => type === 'elected' && this.#leaderPoller?.changed());
    this.#keys = new KeyListener({
      ...{ endpoint, settings, subscriptions, tracking: this.tracking },
      ports: () => this.#others.addresses,
      known: () => this.#shards.client.configuration,
      newest: () => this.configuration(),
    });
    endpoint.onMessage = (envelope) => {
      if (this.#leaderPoller?.take(envelope) === true) return;
      if (!this.#others.take(envelope)) this.#keys.take(envelope);
    };
  }

  /** Accepts the main thread's control channel. The `open` message arrives on it later. */
  connect(port: MessagePort): void {
    this.#owner = port;
    port.on('message', (message: ToPortThread) => this.#handleMessage(message));
  }

  nextClientId(): number {
    return ++this.#clientCount;
  }

  get announced(): Announced {
    return this.input.announced;
  }

  isPassword(word: Uint8Array): boolean {
    const { passwordDigest } = this.input;
    if (passwordDigest === undefined) return false;
    return timingSafeEqual(createHash('sha256').update(word).digest(), passwordDigest);
  }

  isOwner({ address, localAddress }: ClientState, user: string, proof: Uint8Array): boolean {
    const { adminToken } = this.input;
    if (user !== TOKEN_USER || adminToken === undefined) return false;
    return isTokenProof(proof, adminToken.secret, { client: address, server: localAddress });
  }

  watchKeys(events: number): void {
    this.#keys.want(events);
  }

  publish(publication: Publication): number {
    this.#others.publish(publication);
    return this.subscriptions.publish(publication);
  }

  countSubscribers(topic: Topic, names?: readonly string[]) {
    return this.#others.countSubscribers(topic, names);
  }

  get #isServing(): boolean {
    return this.port !== 0 && !this.#isDraining && this.whyCutOff === undefined;
  }

  async configuration(): Promise<ShardConfiguration | undefined> {
    await this.#fetchConfiguration();
    return this.#known;
  }

  /** Returns false if the controller did not answer in time. */
  async #fetchConfiguration(): Promise<boolean> {
    const outcome = await this.#shards.ask('read', encodeQuery(NEWEST), CONTROLLER_TIMEOUT_MS);
    const found = outcome.ok ? decodeFound(outcome.result) : undefined;
    if (found?.ok !== true) return false;
    this.#known = found.configuration;
    this.cluster?.learn(found.configuration);
    return true;
  }

  async status(node: string): Promise<Status | null> {
    if (this.#dead.has(node)) return null;
    const payload = encodeAdminRequest({ type: 'status' });
    const request = { to: node, kind: 'raftAdmin', payload, timeoutMs: STATUS_TIMEOUT_MS } as const;
    try {
      return decodeStatus((await this.#endpoint.request(request)).payload);
    } catch {
      return null;
    }
  }

  administer(words: readonly string[]): Promise<Administered> {
    return new Promise((resolve) => {
      const id = ++this.#changeCount;
      this.#changes.set(id, resolve);
      this.#post({ type: 'administer', id, words });
    });
  }

  async close(): Promise<void> {
    this.#isClosed = true;
    this.#stopProbes?.();
    this.#follower.close();
    this.#leaderPoller?.close();
    this.clientCheck.close();
    this.#keys.close();
    for (const server of this.#servers.values()) server.close();
    this.#shards.close();
  }

  async #open(ports: readonly PortOfGroup[]): Promise<void> {
    const isFirst = this.#servers.size === 0;
    const opened: PortOfGroup[] = [];
    for (const { gid, port } of ports) {
      const server = new RespServer(this, this.clients, gid ?? undefined);
      try {
        opened.push({ gid, port: await server.listen(port) });
      } catch (error) {
        const { code = 'UNKNOWN' } = error as NodeJS.ErrnoException;
        this.#post({ type: 'refused', port, code, message: messageOf(error) });
        return;
      }
      // On a shared thread, a listener that is left open would outlive this incarnation.
      if (this.#isClosed) {
        server.close();
        return;
      }
      this.#servers.set(gid, server);
    }
    for (const { gid, port } of opened) {
      if (gid !== null) this.cluster?.ports.set(gid, port);
    }
    if (isFirst) {
      this.port = opened[0]?.port ?? 0;
      void this.#awaitStore();
    }
    this.#post({ type: 'opened', ports: opened });
  }

  /** Probes each shard with a read, which succeeds once its leader has committed in its term. */
  async #reachesAllShards(): Promise<boolean> {
    const query = encodePipeline([encodeCommand([bulk('DBSIZE')])]);
    const isThere = (shard: number) => queryShard(this.store, shard, query);
    const shards = Array.from({ length: this.shards }, (_, shard) => shard);
    return (await Promise.all(shards.map(isThere))).every(Boolean);
  }

  /** A group that no server can serve must not keep clients from leaving a dead server. */
  async #canTakeClients(): Promise<boolean> {
    const isComplete = this.#outage?.isPartial === true || (await this.#reachesAllShards());
    return isComplete && this.#isServing;
  }

  async #awaitStore(): Promise<void> {
    while (!(await this.#reachesAllShards())) {
      if (this.#isClosed) return;
      await sleep(AGAIN_MS);
    }
    if (this.cluster !== undefined) {
      await this.configuration();
      await this.#leaderPoller?.gather();
      this.#follower.request();
      await this.#warnOfHiddenKeys();
    }
    if (!this.#isClosed) {
      void this.sentinel.check();
      this.#stopProbes = periodically(PROBE_MS, () => this.#probeIfNeeded());
    }
    this.#post({ type: 'ready' });
  }

  /** Cluster mode serves only database 0, but earlier runs or a backup may have filled others. */
  async #warnOfHiddenKeys(): Promise<void> {
    const hidden = (await databases(this)).filter(([index]) => index > 0);
    if (hidden.length === 0) return;
    const counts = hidden.map(([index, keys]) => `${keys} in database ${index}`).join(', ');
    const remedy = 'to reach them, or to MOVE them to database 0, start without --cluster';
    const message = `--cluster serves only database 0, and hides other keys (${counts}): ${remedy}`;
    this.#post({ type: 'warning', message });
  }

  /** Refreshes the slot map. Returns true if it must be refreshed again. */
  async #follow(): Promise<boolean> {
    const hasAnswered = await this.#fetchConfiguration();
    this.#leaderPoller?.changed();
    return !hasAnswered;
  }

  /** Only a subscriber can receive `+switch-master`, so an idle server sends no probes. */
  #probeIfNeeded(): void {
    const { sentinel, subscriptions } = this;
    const isWatched = subscriptions.count('channel') + subscriptions.count('pattern') > 0;
    if (isWatched || this.#isProbeDue || !sentinel.areAllServing) void sentinel.check();
    this.#isProbeDue = false;
  }

  #handleMessage(message: ToPortThread): void {
    switch (message.type) {
      case 'open':
        void this.#open(message.ports);
        break;
      case 'died':
        this.#dead.add(message.node);
        this.#shards.nodeDied(message.node);
        this.#leaderPoller?.nodeDied(message.node);
        this.#isProbeDue = true;
        break;
      case 'announced':
        if (this.cluster !== undefined) this.#follower.request();
        break;
      case 'controllers':
        this.#shards.moveTo(message.nodes);
        break;
      case 'lives':
        this.#dead.delete(message.node);
        this.#keys.repeat();
        break;
      case 'administered':
        this.#changes.get(message.id)?.(message.outcome);
        this.#changes.delete(message.id);
        break;
      case 'fullDisks':
        this.fullDisks = message.disks;
        break;
      case 'space':
        this.space = message.space;
        break;
      case 'memory':
        this.memory = message.memory;
        if (this.input.waitsForDisks) {
          const timeoutMs = timeWithDisk(this.input.times.requestMs, message.syncMicros);
          this.store.timeout.micros = 1000 * timeoutMs;
        }
        break;
      case 'cutOff':
        this.whyCutOff = message.why;
        if (message.why !== undefined) triggerClientFailover(this, this.clients.values());
        break;
      case 'outage':
        this.#outage = message;
        break;
      case 'conflict':
        this.conflict = message.why;
        break;
      case 'drain':
        void this.#drain();
        break;
    }
  }

  /** Enforces the limit on the clients' memory. Returns true if the memory may still grow. */
  #checkClients(): boolean {
    this.stats.setClients(this.clients.size);
    const maxBytes = clientBytesMax(this.input.about.maxMemoryBytes);
    for (const client of clientsToEvict(this.clients.values(), maxBytes)) {
      client.cut();
      this.counters.cutConnections++;
    }
    return this.#shards.client.pending.requests > 0;
  }

  async #drain(): Promise<void> {
    this.#isDraining = true;
    await Promise.all([...this.#servers.values()].map((server) => server.drain()));
    this.#post({ type: 'drained' });
  }

  #post(message: FromPortThread): void {
    this.#owner?.postMessage(message);
  }
}
