/**
 * One simulated server: the real reconciler, real replicas, and a real client. An idle actor stands
 * for the server's main thread, so that faults crash and pause the reconciler too. They may hit it
 * without its replicas, which then keep running under an outdated layout.
 */

import { setup } from 'xstate';
import { defineActor } from '../../../../actors/define-actor.js';
import { Mover } from '../../../../actors/mover/mover.js';
import type { Address } from '../../../../actors/ports.js';
import { type AdminRequest, encodeAdminRequest } from '../../../../actors/raft/clients.js';
import { SnapshotStore } from '../../../../actors/raft/snapshot-store.js';
import { Replicated } from '../../../../actors/rsm/replicated.js';
import { Rsm } from '../../../../actors/rsm/rsm.js';
import { Sessions } from '../../../../actors/rsm/sessions.js';
import { Announcer } from '../../../../actors/shards/announcer.js';
import { ControllerMachine } from '../../../../actors/shards/controller-machine.js';
import { GroupMachine } from '../../../../actors/shards/group-machine.js';
import {
  allGroups,
  committedVoters,
  firstConfiguration,
  type GroupLayout,
  type StoreLayout,
  type StoreServer,
} from '../../../../machines/topology/layout.js';
import { processOffset, RequestNumbers } from '../../../runtime/router/request-numbers.js';
import { ShardEndpoint } from '../../../store/clients/shard-endpoint.js';
import { ShortageReporter } from '../../../store/replicas/shortage-reporter.js';
import { Reconciler, type ReconcilerHost } from '../../../store/topology/reconciler.js';
import { SharedThread } from '../../sim/shared-thread.js';
import type { SimActor } from '../../sim/sim-actor.js';
import type { SimPorts } from '../../sim/sim-ports.js';
import { inMemorySnapshots } from '../memory-snapshots.js';
import { SimEndpoint, SimThread } from '../sim-thread.js';
import { smallLog } from '../small-log.js';
import { CheckedShard } from './checked-shard.js';
import { checkDeletion, noteSizes } from './checks.js';
import { type Cluster, checkersOf, newestState, type ReplicaRecord } from './cluster.js';
import { ServerSpace } from './server-space.js';

const MILLI = 1000;
const CLIENT_REQUEST_MS = 500;
/** How long the gateway may take to notice that it has lost a connection. */
const GATEWAY_MS = 500;

const mainThread = defineActor(setup({}).createMachine({ id: 'main-thread' }), {
  boot: () => undefined,
  receive: () => [],
  perform: {},
});

/** An event loop that runs only while its actor does. */
class MainLoop extends SimThread {
  readonly #cluster: Cluster<SimServer>;
  readonly #actor: SimActor;
  readonly #incarnation: number;

  constructor(cluster: Cluster<SimServer>, actor: SimActor) {
    super(cluster.sim, { random: cluster.random, roundMicros: 100 });
    this.#cluster = cluster;
    this.#actor = actor;
    this.#incarnation = actor.incarnation;
  }

  override get isOver(): boolean {
    return super.isOver || !this.#actor.isAlive || this.#actor.incarnation !== this.#incarnation;
  }

  override turn(work: () => void): void {
    if (this.isOver) return;
    if (this.#actor.isPaused) this.#cluster.sim.after(200 * MILLI, () => this.turn(work));
    else super.turn(work);
  }
}

/** One run of a server's process. */
export interface Process {
  readonly loop: SimThread;
  readonly endpoint: SimEndpoint;
  readonly client: ShardEndpoint;
  readonly reconciler: Reconciler;
  readonly space: ServerSpace;
}

export class SimServer {
  readonly name: string;
  readonly main: SimActor;
  /** The thread of all its replicas. Undefined: each replica has its own. */
  readonly thread: SharedThread | undefined;
  /** Its actors that faults may hit together. */
  readonly actors: Address[];
  /** Its names on the network. The first is the endpoint of its main thread. */
  readonly names: Address[];
  /** The copy on its disk. Undefined: its data directory is empty. */
  layout: StoreLayout | undefined;
  readonly #cluster: Cluster<SimServer>;
  #process: Process | undefined;
  #disks = 1;
  /** The request numbering of the current process: its offset, and the starts of each name. */
  #numbering = { offset: 0, starts: new Map<Address, number>() };

  constructor(name: string, cluster: Cluster<SimServer>) {
    this.name = name;
    this.#cluster = cluster;
    this.main = cluster.sim.spawn(`main@${name}`, { definition: mainThread });
    if (cluster.sharesThreads) {
      this.thread = new SharedThread(name, cluster.sim.kernel, {
        checkpointMicros: 2000 * MILLI,
        mayCopy: () => cluster.oldLogs?.isWriting !== true,
      });
    }
    this.actors = [this.main.name];
    this.names = [`client@${name}`];
    // The name must exist before a fault can cut its links.
    cluster.sim.endpoint(`client@${name}`, () => {}).close();
    cluster.actors.push(...this.actors);
    cluster.network.push(...this.names);
  }

  get identity(): StoreServer {
    return { name: this.name, place: `${this.name}:6370`, disk: `${this.name}${this.#disks}` };
  }

  /** Undefined while the server is dead, or is not a member. */
  get process(): Process | undefined {
    return this.#process?.loop.isOver === false ? this.#process : undefined;
  }

  canReach(other: SimServer): boolean {
    if (other === this) return true;
    const { network } = this.#cluster.sim;
    const [own = '', theirs = ''] = [this.names[0], other.names[0]];
    const isRunning = other.process !== undefined && !other.main.isPaused;
    return isRunning && network.isUp(own, theirs) && network.isUp(theirs, own);
  }

  /** Starts the process from what is on the disk, unless it is running. */
  boot(): void {
    const { sim, rsm, random, bug } = this.#cluster;
    if (!this.main.isAlive) this.main.start();
    if (this.layout === undefined || this.process !== undefined || !this.main.isAlive) return;
    this.#process?.endpoint.abandon();
    const loop = new MainLoop(this.#cluster, this.main);
    const offset = bug === 'requests-numbered-from-1' ? 0 : processOffset(() => random.uint32());
    this.#numbering = { offset, starts: new Map() };
    const [name = ''] = this.names;
    const endpoint = new SimEndpoint(sim, loop, name, this.#nextNumbers(name));
    const client = new ShardEndpoint(endpoint, () => sim.now, {
      controllers: this.layout.controllers,
      sessionTtlMicros: rsm.sessionTtlMicros,
      requestTimeoutMs: CLIENT_REQUEST_MS,
      loop,
    });
    const reconciler = new Reconciler(this.#host({ loop, endpoint, client }), this.layout);
    const shortages = new ShortageReporter({
      loop,
      receivers: () => {
        const voters = allGroups(reconciler.current).map(committedVoters);
        return voters
          .filter((nodes) => nodes.some((it) => this.names.includes(it)))
          .flat()
          .filter((it) => this.#cluster.replicas.has(it));
      },
      send: (message) => endpoint.send(message),
    });
    const parts = { loop, endpoint, client, reconciler };
    const space = new ServerSpace(this.name, this.#cluster, { ...parts, shortages });
    this.#process = { ...parts, space };
    endpoint.onRequest = () => reconciler.announced();
    let unreachable = '';
    loop.every(GATEWAY_MS, () => {
      if (`${reconciler.unreachable}` !== unreachable) reconciler.wake();
      unreachable = `${reconciler.unreachable}`;
    });
    loop.turn(() => reconciler.start());
  }

  /** Kills the whole process, with its replicas. */
  killProcess(): void {
    for (const name of this.actors) this.#cluster.sim.kill(name, 'process');
    this.thread?.crash('process');
  }

  #nextNumbers(name: Address): RequestNumbers {
    const { offset, starts } = this.#numbering;
    const incarnation = 1 + (starts.get(name) ?? 0);
    starts.set(name, incarnation);
    return new RequestNumbers(offset, incarnation);
  }

  /** Restarts a replica after a crash, as the server's supervisor does. */
  restartReplica(name: Address): void {
    const actor = this.#cluster.sim.actor(name);
    const isWanted = this.#cluster.replicas.get(name)?.isWanted === true;
    if (isWanted && !actor.isAlive && this.process !== undefined) actor.start();
  }

  /** The process ends, and the server continues with an empty data directory. */
  replaceDisk(): void {
    for (const replica of this.#replicas()) {
      this.#stop(replica);
      if (replica.files === 'present') replica.files = 'destroyed';
    }
    this.#process?.loop.die();
    this.layout = undefined;
    this.#disks++;
  }

  /** The files of one replica disappear, and the server keeps the rest of its data directory. */
  loseLog(name: Address): void {
    const replica = this.#cluster.replicas.get(name);
    if (replica?.files !== 'present') return;
    this.#cluster.sim.sometimes('topology: a log went missing');
    this.#stop(replica);
    replica.files = 'destroyed';
    const { process } = this;
    process?.loop.turn(() => process.reconciler.logMissing(name));
  }

  #replicas(): readonly ReplicaRecord[] {
    return this.names.flatMap((name) => this.#cluster.replicas.get(name) ?? []);
  }

  #host({ loop, endpoint, client }: Omit<Process, 'reconciler' | 'space'>): ReconcilerHost {
    const { sim, servers, replicas, random, bug } = this.#cluster;
    const record = (node: Address) => replicas.get(node) as ReplicaRecord;
    return {
      loop,
      self: this.identity,
      controller: client.controller,
      groupClient: () => {
        throw new Error('the controller has started a repair, but no group was deleted');
      },
      askReplica: (to, request, timeoutMs, done) => {
        const payload = encodeAdminRequest(
          bug === 'members-without-epoch' ? unfenced(request) : request,
        );
        const waiter = {
          resolve: (it: { payload: Uint8Array }) => done(it.payload),
          reject: () => done(undefined),
        };
        endpoint.call({ to, kind: 'raftAdmin', payload, timeoutMs }, waiter);
      },
      askPeers: () => {
        for (const other of servers.values()) {
          const layout = this.canReach(other) ? other.layout : undefined;
          if (layout === undefined) continue;
          loop.after(random.uniform(1, 500), () => this.process?.reconciler.learn(layout));
        }
      },
      isReachable: (server) => {
        const other = servers.get(server) as SimServer;
        // A gateway disconnects a server that its layout no longer lists.
        const isListed = other.layout?.servers?.some(({ name }) => name === this.name) ?? true;
        return isListed && this.canReach(other);
      },
      sizing: () => {
        const { isPerServer, oldLogs } = this.#cluster;
        return isPerServer && oldLogs?.isWriting !== true ? 'perServer' : undefined;
      },
      save: (layout) => {
        this.#save(layout, client);
        return true;
      },
      start: (group, node) => {
        if (replicas.get(node)?.files === 'destroyed') this.process?.reconciler.logMissing(node);
        else if (replicas.has(node)) this.restartReplica(node);
        else this.#spawn(group, node);
      },
      stop: (node) => this.#stop(record(node)),
      retire: (node) => this.#retire(replicas.get(node)),
      removed: () => {
        sim.sometimes('topology: a removed server exited');
        this.replaceDisk();
      },
    };
  }

  #save(layout: StoreLayout, client: ShardEndpoint): void {
    const { controllers } = layout;
    if (`${controllers}` !== `${this.layout?.controllers}`) {
      client.readdress(controllers);
      for (const { mover, name } of this.#replicas()) {
        if (this.#cluster.sim.actor(name).isAlive) mover?.readdress(controllers);
      }
    }
    noteSizes(this.#cluster, layout);
    this.layout = layout;
  }

  #spawn(group: GroupLayout, name: Address): void {
    const cluster = this.#cluster;
    const { options, rsm } = cluster;
    const { generation, raft, restores } = checkersOf(cluster, group);
    const replica: ReplicaRecord = {
      name,
      gid: group.gid,
      generation,
      files: 'present',
      isWanted: true,
      lastIndex: 0,
      states: [],
      mover: undefined,
      raft,
      restores,
    };
    cluster.replicas.set(name, replica);
    raft.spawn(
      {
        input: { options, configuration: firstConfiguration(group, name), rsm },
        thread: this.thread,
        ports: this.#ports(replica),
        requestNumbers: () => this.#nextNumbers(name),
        observe: ({ after }) => {
          replica.lastIndex = after.context.log.lastIndex;
        },
      },
      [name],
    );
    this.#copyLinks(name);
    for (const list of [this.actors, this.names, cluster.actors, cluster.network]) list.push(name);
  }

  /** A new replica is as well connected as the main thread of its server. */
  #copyLinks(name: Address): void {
    const { sim, servers } = this.#cluster;
    const { network } = sim;
    const [own = ''] = this.names;
    for (const { names } of servers.values()) {
      const [theirs = ''] = names;
      if (theirs === own) continue;
      for (const other of names) {
        network.setLink(name, other, network.link(own, theirs));
        network.setLink(other, name, network.link(theirs, own));
        if (!network.isUp(own, theirs)) network.cut(name, other);
        if (!network.isUp(theirs, own)) network.cut(other, name);
      }
    }
  }

  #ports(replica: ReplicaRecord): SimPorts {
    const { shards, rsm, mover, bug, oldLogs } = this.#cluster;
    const { gid, generation } = replica;
    const { sessionTtlMicros } = rsm;
    const create = (shard: number) => new CheckedShard(this.#cluster, shard);
    const group = { gid, shards, sessionTtlMicros, create };
    return (context) => {
      const machine =
        gid === 0
          ? new ControllerMachine({ shards })
          : (oldLogs?.group(group) ?? new GroupMachine(group));
      const controllers = this.layout?.controllers ?? [];
      const options = {
        ...mover,
        controllers,
        ...(bug !== 'retired-group-follows' && { generation }),
      };
      replica.mover = machine instanceof GroupMachine ? new Mover(machine, options) : undefined;
      const state = new Replicated(machine, new Sessions(sessionTtlMicros));
      replica.restores.watch(state);
      oldLogs?.watch(replica.name, generation, state);
      const before = newestState([replica]);
      replica.states.splice(0, replica.states.length, state, ...(before ? [before] : []));
      const log = smallLog(context.archive);
      const complete = (port: string, event: unknown): void => context.complete(port, event);
      const work =
        machine instanceof ControllerMachine ? new Announcer(machine, 'client') : replica.mover;
      const service = new Rsm(state, rsm, {
        log,
        complete,
        snapshot: inMemorySnapshots(complete),
        ...(work && { work }),
      });
      return { log, snapshots: new SnapshotStore(), service };
    };
  }

  #stop(replica: ReplicaRecord): void {
    const { sim, actors, network } = this.#cluster;
    replica.isWanted = false;
    if (sim.actor(replica.name).isAlive) sim.kill(replica.name, 'process');
    for (const list of [this.actors, actors, network]) {
      if (list.includes(replica.name)) list.splice(list.indexOf(replica.name), 1);
    }
  }

  #retire(replica: ReplicaRecord | undefined): void {
    if (replica?.files !== 'present') return;
    this.#stop(replica);
    replica.files = 'deleted';
    checkDeletion(this.#cluster, replica);
  }
}

function unfenced(request: AdminRequest): AdminRequest {
  if (request.type !== 'change') return request;
  const { voters, learners } = request.membership;
  return { type: 'change', membership: { voters, learners } };
}
