/** Real remote clients, relays and replicas, on simulated connections. It needs virtual timers. */
import { EventEmitter } from 'node:events';
import { CLUSTER_VERSION } from '../../../actors/cluster-version.js';
import { KvMachine } from '../../../actors/kv/kv-machine.js';
import { SnapshotStore } from '../../../actors/raft/snapshot-store.js';
import { Replicated } from '../../../actors/rsm/replicated.js';
import { Rsm } from '../../../actors/rsm/rsm.js';
import { rsmActor } from '../../../actors/rsm/rsm-actor.js';
import { Sessions } from '../../../actors/rsm/sessions.js';
import { simpleConfiguration } from '../../../machines/raft/configuration.js';
import { DEFAULT_OPTIONS } from '../../../machines/raft/state.js';
import type {
  Connection,
  ConnectionHandler,
  Transport,
} from '../../../src/runtime/gateway/transport.js';
import { RequestNumbers } from '../../../src/runtime/router/request-numbers.js';
import { KV_CONTENT } from '../../../src/services/kv/kv-content.js';
import { KvStore } from '../../../src/services/kv/start-store.js';
import { ClientRelay } from '../../../src/store/remote/client-relay.js';
import { RemoteStore } from '../../../src/store/remote/remote-store.js';
import type { Store } from '../../../src/store/store.js';
import { FAULT_CLASSES, type FaultTargets, type World } from '../../../src/tools/sim/scenario.js';
import { EPOCH_MICROS } from '../../../src/tools/sim/scenarios/kv/options.js';
import { inMemorySnapshots } from '../../../src/tools/sim/scenarios/memory-snapshots.js';
import { SimEndpoint, SimThread } from '../../../src/tools/sim/scenarios/redis/port/thread.js';
import { smallLog } from '../../../src/tools/sim/scenarios/small-log.js';
import type { SimPorts } from '../../../src/tools/sim/sim-ports.js';

const SECOND = 1_000_000;
const NODES = ['n1', 'n2', 'n3'];
const RELAYS = ['relay1', 'relay2'];
const RSM = { epochMicros: EPOCH_MICROS, maxRaftState: 5_000, sessionTtlMicros: 3_600 * SECOND };

const ports: SimPorts = ({ archive, complete }) => {
  const log = smallLog(archive);
  const state = new Replicated(new KvMachine(), new Sessions(RSM.sessionTtlMicros));
  const service = new Rsm(state, RSM, { log, complete, snapshot: inMemorySnapshots(complete) });
  return { log, snapshots: new SnapshotStore(), service };
};

export class RemoteCluster {
  /** The class `clock` causes more drift than a lock allows for. */
  readonly faults: FaultTargets = {
    actors: NODES,
    network: [...NODES, ...RELAYS],
    classes: FAULT_CLASSES.filter((it) => it !== 'clock'),
  };
  isHealed = false;
  readonly #world: World;
  readonly #relays: readonly ClientRelay[];

  constructor(world: World) {
    this.#world = world;
    const configuration = simpleConfiguration({ voters: NODES, learners: [] });
    const input = { options: DEFAULT_OPTIONS, configuration, rsm: RSM };
    for (const name of NODES) world.sim.spawn(name, { definition: rsmActor }, { input, ports });
    this.#relays = RELAYS.map((name) => this.#relay(name));
  }

  async connect(): Promise<KvStore> {
    const store = new RemoteStore({
      content: KV_CONTENT.name,
      role: 'caller',
      transport: { dial: this.#dial } as Transport,
      candidates: () => this.#world.random.shuffle(RELAYS.map((host, port) => ({ host, port }))),
    });
    while ((await store.connect(undefined)) !== undefined);
    return new KvStore(store);
  }

  #relay(name: string): ClientRelay {
    const { sim, random } = this.#world;
    const thread = new SimThread(sim, { random, roundMicros: 100 });
    const endpoint = new SimEndpoint(sim, thread, name, new RequestNumbers(0, 1));
    // The first relay may lose its way to the replicas for good. Clients must then use the other.
    const cutOffAt =
      name === RELAYS[0] && random.bernoulli(1, 2) ? random.below(5 * SECOND) : Infinity;
    const isCutOff = (): boolean => sim.now >= cutOffAt;
    const peers = {
      get unservedNodes(): readonly string[] {
        return isCutOff() ? NODES : [];
      },
    };
    const replicas = {
      rsm: RSM,
      system: { endpoint: () => endpoint, clusterVersion: CLUSTER_VERSION },
      layout: { nodes: NODES, addressOf: (node: string) => node },
      events: new EventEmitter(),
      health: { collectors: [] },
      lifecycle: { onStateChange: () => {} },
      addDeathListener: () => {},
      isDead: isCutOff,
    };
    const description = { content: KV_CONTENT.name, shards: 1, isSharded: false };
    const store = { replicas, shards: 1, topology: { description, peers } };
    return new ClientRelay(store as unknown as Store, KV_CONTENT.check);
  }

  /** Any write may break the connection, or delay its direction for seconds. */
  readonly #dial: Transport['dial'] = ({ port }, client) => {
    const { sim, random } = this.#world;
    const isFault = (oneIn: number): boolean => !this.isHealed && random.bernoulli(1, oneIn);
    let isOpen = true;
    const destroy = (): void => {
      if (isOpen) for (const end of [client, server]) sim.after(1, () => end.closed(undefined));
      isOpen = false;
    };
    const towards = (receiver: () => ConnectionHandler): Connection => {
      let arrivalAt = 0;
      const write = (parts: readonly Uint8Array[]): void => {
        const delayMicros = random.exponential(isFault(30) ? SECOND : 1_000);
        arrivalAt = Math.max(arrivalAt + 1, sim.now + delayMicros);
        sim.kernel.at(arrivalAt, () => {
          if (isFault(50)) destroy();
          if (isOpen) receiver().received(Buffer.concat(parts));
        });
      };
      return { write, destroy, end: destroy, waitingBytes: 0 };
    };
    const server = (this.#relays[port] as ClientRelay).accept(towards(() => client));
    sim.after(1, () => client.opened());
    return towards(() => server);
  };
}
