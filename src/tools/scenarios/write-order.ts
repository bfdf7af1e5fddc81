/**
 * Scenario `write-order`: clients append to their own keys without waiting for the replies, while
 * a leader hands over its leadership, stops or is killed. Each client's writes to a key must be
 * executed in the order of their calls (S129). Half of the seeds use a sharded store.
 *
 * The links have different delays, but keep their order and lose nothing. No leader refuses a write
 * because of backpressure. Either fault could reorder writes (`actors/client/write-pipeline.ts`).
 */
import type { Client } from '../../../actors/client/client.js';
import type { Message } from '../../../actors/client/group.js';
import type { Call } from '../../../actors/client/host.js';
import { UNSHARDED } from '../../../actors/client/request.js';
import { ShardQueue } from '../../../actors/client/shard-queue.js';
import type { Route } from '../../../actors/client/write-pipeline.js';
import { decodeWrite, encodeAppend, encodeGet } from '../../../actors/kv/commands.js';
import { KvMachine } from '../../../actors/kv/kv-machine.js';
import { LogCache } from '../../../actors/log-cache.js';
import type { Micros } from '../../../actors/ports.js';
import { encodeAdminRequest } from '../../../actors/raft/clients.js';
import { SnapshotStore } from '../../../actors/raft/snapshot-store.js';
import { Replicated } from '../../../actors/rsm/replicated.js';
import { DEFAULT_RSM_OPTIONS, Rsm } from '../../../actors/rsm/rsm.js';
import { Sessions } from '../../../actors/rsm/sessions.js';
import type { RaftSnapshot } from '../../../machines/raft/invariants.js';
import { DEFAULT_OPTIONS } from '../../../machines/raft/state.js';
import { PLAIN_LINK } from '../../runtime/router/link-settings.js';
import type { Scenario, ScenarioRun, World } from '../sim/scenario.js';
import type { Endpoint, Simulation } from '../sim/simulation.js';
import { injectedBugs } from './injected-bugs.js';
import { CLIENT_PAUSES } from './kv/clients.js';
import { EPOCH_MICROS } from './kv/options.js';
import { inMemorySnapshots } from './memory-snapshots.js';
import { CheckedGroup } from './raft/checked-group.js';
import { TIMINGS } from './raft/failover.js';
import { ShardedStore } from './shards/sharded-store.js';
import { connectClient, interceptCalls, type MakeClient, makeClient } from './sim-client.js';

const MILLI = 1000;
const SECOND = 1_000_000;
const CLIENTS = 3;
/** The keys of each client. In a sharded store, each of them is in another shard. */
const KEYS = 3;
const BYTE = new Uint8Array(1);
const OPTIONS = { ...DEFAULT_OPTIONS, ...TIMINGS };
const RSM = { ...DEFAULT_RSM_OPTIONS, epochMicros: EPOCH_MICROS, maxRaftState: -1 };
/** The clients write for about this long before a fault, and after the election. */
const LOAD_MICROS = 200 * MILLI;
/** Long enough for a restarted replica to catch up, so that no handover to it times out. */
const SETTLE_MICROS = 2 * SECOND;
const POLL_MICROS = 5 * MILLI;
const FAULTS = ['handover', 'stop', 'kill', 'handover and stop', 'handover and kill'] as const;
type Fault = (typeof FAULTS)[number];

const BUGS = {
  'writes-pipelined-after-failure': {
    what: 'a client sends more writes while earlier ones are failing',
    caughtBy: ['S129'],
  },
};

/** Hides each failure and each change of route from the pipelines of the client's shards. */
const makeAlwaysPipeliningClient: MakeClient = (settings, host) => {
  const route: Route = { to: '' };
  const { takeWrites, returned } = ShardQueue.prototype;
  const patch = ({ batches = [] }: Call & Partial<Message>): Partial<Call> => {
    for (const { queue } of batches) {
      queue.takeWrites = (taken, _route, ...rest) => takeWrites.call(queue, taken, route, ...rest);
      queue.returned = (batch) => returned.call(queue, batch, 'done');
    }
    return {};
  };
  return makeClient(settings, interceptCalls(host, patch));
};

export const writeOrder: Scenario = {
  name: 'write-order',
  description: "A client's writes keep their order through a leader's handover, stop or kill.",
  defaultNodes: 3,
  ...injectedBugs(BUGS),
  network: { hopMicros: 100, link: PLAIN_LINK },
  rareStates: FAULTS.map((fault) => `write order: ${fault}`),
  start: (world) => new WriteOrderRun(world).run(),
};

interface Store {
  /** The replicas that a client starts with. */
  readonly nodes: readonly string[];
  /** The replicas of each group that holds keys. */
  readonly groups: readonly (readonly string[])[];
  shardOf(key: number): number;
}

function startUnsharded({ sim }: World): Store {
  const nodes = ['n1', 'n2', 'n3'];
  new CheckedGroup(sim, { voters: nodes }).spawn({
    input: { options: OPTIONS, rsm: RSM },
    ports: ({ complete, onStop }) => {
      const log = new LogCache();
      const replicated = new Replicated(new KvMachine(), new Sessions(RSM.sessionTtlMicros));
      const snapshot = inMemorySnapshots(complete);
      const service = new Rsm(replicated, RSM, { log, complete, snapshot });
      onStop(() => service.shutDown());
      return { log, snapshots: new SnapshotStore(), service };
    },
  });
  return { nodes, groups: [nodes], shardOf: () => UNSHARDED };
}

function startSharded({ sim, random }: World): Store {
  const gids = random.pick([[1], [1, 2]]);
  const { controllers, names } = new ShardedStore(sim, {
    shards: KEYS,
    groups: gids.length,
    replicas: 3,
    options: OPTIONS,
    rsm: RSM,
    paceMicros: 0,
    replyBytesMax: Infinity,
    create: () => new KvMachine(),
  });
  const groups = gids.map((gid) => names.filter((name) => name.startsWith(`g${gid}`)));
  return { nodes: controllers, groups, shardOf: (key) => key };
}

/** A client that checks the version of each append, which counts the writes of the key. */
class OrderedWriter {
  readonly client: Client;
  pendingCount = 0;
  readonly #sim: Simulation;
  readonly #name: string;
  readonly #store: Store;
  readonly #callCounts: number[] = Array(KEYS).fill(0);
  readonly #inFlight = new Set<Call>();

  constructor({ sim, random }: World, name: string, store: Store, make: MakeClient) {
    this.#sim = sim;
    this.#name = name;
    this.#store = store;
    const { sessionTtlMicros } = RSM;
    this.client = connectClient(sim, name, {
      settings: { nodes: random.shuffle(store.nodes), ...CLIENT_PAUSES, sessionTtlMicros },
      requestMicros: random.pick([300, 2000] as const) * MILLI,
      makeClient: (settings, host) => make(settings, interceptCalls(host, this.#track)),
    }).client;
  }

  readonly #track = (call: Call): Partial<Call> => {
    this.#inFlight.add(call);
    return {
      answered: (from, payload) => this.#inFlight.delete(call) && call.answered(from, payload),
      noReply: () => this.#inFlight.delete(call) && call.noReply(),
    };
  };

  /** Fails the calls to a dead replica before their timeout, as a closed connection does. */
  nodeDied(node: string): void {
    for (const call of this.#inFlight) {
      if (call.to === node && this.#inFlight.delete(call)) call.noReply();
    }
  }

  /** A failed read can send the client to another replica before any write has failed. */
  read(key: number): void {
    const query = encodeGet(`${this.#name}/${key}`);
    this.client.ask('read', query, () => {}, this.#store.shardOf(key));
  }

  append(key: number): void {
    const name = `${this.#name}/${key}`;
    const call = (this.#callCounts[key] as number) + 1;
    this.#callCounts[key] = call;
    this.pendingCount++;
    const done: Parameters<Client['ask']>[2] = (outcome) => {
      this.pendingCount--;
      const written = outcome.ok ? decodeWrite(outcome.result) : outcome;
      if (written.ok && written.version === call) return;
      const result = written.ok ? `was executed as write ${written.version}` : written.error;
      this.#sim.violate('order.S129', `append ${call} to '${name}' ${result}`);
    };
    this.client.ask('once', encodeAppend(name, BYTE, false), done, this.#store.shardOf(key));
  }
}

class WriteOrderRun {
  readonly #world: World;
  readonly #store: Store;
  readonly #writers: readonly OrderedWriter[];
  readonly #operator: Endpoint;
  #isWriting = false;
  #isOver = false;
  #isDone = false;

  constructor(world: World) {
    const { sim, random } = world;
    this.#world = world;
    this.#store = random.bernoulli(1, 2) ? startSharded(world) : startUnsharded(world);
    const hasBug = world.hasBug('writes-pipelined-after-failure');
    const make = hasBug ? makeAlwaysPipeliningClient : makeClient;
    this.#writers = Array.from({ length: CLIENTS }, (_, at) => {
      return new OrderedWriter(world, `client${at + 1}`, this.#store, make);
    });
    this.#delayLinks();
    this.#operator = sim.endpoint('operator', () => {});
    sim.after(SETTLE_MICROS, () => this.#beginRound());
  }

  run(): ScenarioRun {
    const replicas = this.#store.groups.flat();
    return {
      faults: { actors: replicas, network: replicas, classes: [] },
      heal: () => {
        this.#isOver = true;
      },
      livenessMicros: 20 * SECOND,
      isDone: () => this.#isDone,
    };
  }

  #delayLinks(): void {
    const { sim, random } = this.#world;
    const names = sim.names();
    for (const [at, one] of names.entries()) {
      for (const other of names.slice(0, at)) {
        const micros = random.pick([0, 1, 10, 10, 25] as const) * MILLI;
        const link = { delay: { kind: 'constant', micros } } as const;
        sim.network.setLink(one, other, link);
        sim.network.setLink(other, one, link);
      }
    }
  }

  /** A round has one fault under load, and ends when every write has its reply. */
  #beginRound(): void {
    const { sim, random } = this.#world;
    this.#isDone = this.#isOver;
    if (this.#isDone) return;
    this.#isWriting = true;
    for (const writer of this.#writers) this.#write(writer, random.pick([1, 4, 16]) * MILLI);
    const group = random.pick(this.#store.groups);
    sim.after(random.uniform(LOAD_MICROS, 2 * LOAD_MICROS), () => {
      this.#whenLeader(group, 1, (leader, term) => {
        this.#inject(random.pick(FAULTS), leader, group);
        this.#whenLeader(group, term + 1, (next) => this.#endRound(leader, next));
      });
    });
  }

  #write(writer: OrderedWriter, meanGapMicros: Micros): void {
    const { sim, random } = this.#world;
    if (!this.#isWriting) return;
    const key = random.below(KEYS);
    sim.kernel.choices.require('operation', 'clients', 'write without waiting');
    if (random.bernoulli(1, 5)) writer.read(key);
    else writer.append(key);
    sim.after(random.below(2 * meanGapMicros), () => this.#write(writer, meanGapMicros));
  }

  #inject(fault: Fault, leader: string, group: readonly string[]): void {
    const { sim, random } = this.#world;
    sim.kernel.choices.require('fault', leader, fault);
    sim.sometimes(`write order: ${fault}`);
    const hasHandover = fault !== 'stop' && fault !== 'kill';
    if (hasHandover) {
      const target = random.pick(group.filter((name) => name !== leader));
      const payload = encodeAdminRequest({ type: 'transfer', target });
      this.#operator.send({ to: leader, kind: 'raftAdmin', payload });
    }
    sim.after(hasHandover ? random.below(60 * MILLI) : 0, () => {
      if (fault === 'handover') return;
      if (fault === 'stop' || fault === 'handover and stop') sim.stop(leader);
      else sim.kill(leader);
      this.#notifySome((writer) => writer.nodeDied(leader));
    });
  }

  #endRound(oldLeader: string, newLeader: string): void {
    const { sim } = this.#world;
    this.#notifySome(({ client }) => client.leaderElected(newLeader));
    const finish = (): void => {
      this.#isWriting = false;
      if (!sim.actor(oldLeader).isAlive) sim.restart(oldLeader);
      if (this.#writers.some(({ pendingCount }) => pendingCount > 0))
        sim.after(POLL_MICROS, finish);
      else sim.after(SETTLE_MICROS, () => this.#beginRound());
    };
    sim.after(LOAD_MICROS, finish);
  }

  /** The clients that get no notice rely on their probes and timeouts. */
  #notifySome(notify: (writer: OrderedWriter) => void): void {
    const { sim, random } = this.#world;
    for (const writer of this.#writers) {
      if (random.bernoulli(1, 2)) sim.after(random.below(25 * MILLI), () => notify(writer));
    }
  }

  /** Waits until the group has a leader in `termMin` or a later term. */
  #whenLeader(
    group: readonly string[],
    termMin: number,
    then: (leader: string, term: number) => void,
  ): void {
    const { sim } = this.#world;
    for (const name of group) {
      const context = sim.state<RaftSnapshot>(name)?.context;
      if (context?.leader == null || context.currentTerm < termMin) continue;
      then(name, context.currentTerm);
      return;
    }
    sim.after(POLL_MICROS, () => this.#whenLeader(group, termMin, then));
  }
}
