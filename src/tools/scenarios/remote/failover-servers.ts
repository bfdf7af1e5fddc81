/**
 * The servers of `remote-failover`. Each has a relay and a replica, which fail together, and a
 * model of the gateway's notices about elections and silent peers.
 */
import { CLIENTS } from '../../../../actors/client-address.js';
import { KvMachine } from '../../../../actors/kv/kv-machine.js';
import { WatchPublisher } from '../../../../actors/kv/watch-publisher.js';
import type { Micros } from '../../../../actors/ports.js';
import { SnapshotStore } from '../../../../actors/raft/snapshot-store.js';
import { Replicated } from '../../../../actors/rsm/replicated.js';
import { Rsm } from '../../../../actors/rsm/rsm.js';
import { Sessions } from '../../../../actors/rsm/sessions.js';
import { TICK_MS } from '../../../runtime/gateway/watch.js';
import type { Notice } from '../../../runtime/host/notices.js';
import { PublishingWork } from '../../../store/replicas/thread/publishing-work.js';
import type { World } from '../../sim/scenario.js';
import type { SimPorts } from '../../sim/sim-ports.js';
import type { Simulation } from '../../sim/simulation.js';
import { EPOCH_MICROS } from '../kv/options.js';
import { inMemorySnapshots } from '../memory-snapshots.js';
import { CheckedGroup } from '../raft/checked-group.js';
import { CLUSTER_OPTIONS } from '../raft/silence.js';
import type { Step } from '../raft/targeted-faults.js';
import { smallLog } from '../small-log.js';
import { CORRECT_PARTS, type FailoverBug } from './bugs.js';
import { RemoteCluster } from './cluster.js';
import { MILLI, type RemotePlan, randomRemotePlan, SECOND } from './plan.js';
import type { RelayHost } from './relay-host.js';
import type { RelayedReplicas } from './replicas.js';

const RSM = { epochMicros: EPOCH_MICROS, maxRaftState: -1, sessionTtlMicros: 3_600 * SECOND };

export type ServerFault = 'freezes' | 'is cut off' | 'loses its link to the leader';

export class FailoverServers {
  readonly cluster: RemoteCluster;
  /** The winner of the latest election. */
  leader = { node: 'n1', term: 0, electedAt: 0 };
  readonly #sim: Simulation;
  readonly #nodes: readonly string[];
  readonly #bug: FailoverBug | undefined;
  #failure: { readonly relay: RelayHost; readonly fault: ServerFault; at: Micros } | undefined;

  constructor(world: World, bug: FailoverBug | undefined) {
    const { sim, random, nodes: count } = world;
    this.#sim = sim;
    this.#bug = bug;
    this.#nodes = Array.from({ length: count }, (_, at) => `n${at + 1}`);
    const plan: RemotePlan = { ...randomRemotePlan({ ...world, isCalm: true }), relays: count };
    const parts = { ...CORRECT_PARTS, ...bug?.parts };
    this.cluster = new RemoteCluster(world, plan, parts, () => this.#startReplicas());
    sim.endpoint(CLIENTS, (input) => {
      if (input.type !== 'message') return;
      const { from, payload } = input.envelope;
      this.relayOf(from).notify(from, payload);
    });
    for (const relay of this.cluster.relays) {
      sim.after(random.below(TICK_MS * MILLI), () => this.#tickGateway(relay));
    }
  }

  relayOf(node: string): RelayHost {
    return this.cluster.relays[this.#nodes.indexOf(node)] as RelayHost;
  }

  /** The messages on the failed links arrive when the fault ends. */
  fail(relay: RelayHost, fault: ServerFault, micros: Micros): void {
    const sim = this.#sim;
    const { relays } = this.cluster;
    const node = this.#nodeOf(relay);
    const peers =
      fault === 'loses its link to the leader'
        ? [this.relayOf(this.leader.node)]
        : relays.filter((it) => it !== relay);
    sim.kernel.choices.require('fault', relay.name, fault);
    sim.mark(`${relay.name} ${fault}`);
    for (const peer of peers) {
      this.#cutLink(relay, peer, micros);
      this.#cutLink(peer, relay, micros);
    }
    this.#failure = { relay, fault, at: sim.now };
    if (fault === 'freezes') {
      relay.process.freeze(micros);
      sim.pause(node);
    }
    sim.after(micros, () => {
      for (const { unreachable } of relays) unreachable.clear();
      this.#failure = undefined;
      if (fault === 'freezes') sim.resume(node);
    });
  }

  /** Whether the server reaches none of its peers. */
  isIsolated({ unreachable }: RelayHost): boolean {
    return unreachable.size === this.#nodes.length - 1;
  }

  #cutLink(from: RelayHost, to: RelayHost, micros: Micros): void {
    const sim = this.#sim;
    from.unreachable.add(to);
    for (const sender of [from.name, this.#nodeOf(from)]) {
      for (const receiver of [to.name, this.#nodeOf(to)])
        sim.clog(sender, receiver, sim.now + micros);
    }
  }

  #nodeOf(relay: RelayHost): string {
    return this.#nodes[this.cluster.relays.indexOf(relay)] as string;
  }

  #startReplicas(): RelayedReplicas {
    const ports: SimPorts = ({ archive, complete }) => {
      const log = smallLog(archive);
      const publisher = new WatchPublisher();
      const machine = new KvMachine({ observer: publisher.observerOf(0) });
      const state = new Replicated(machine, new Sessions(RSM.sessionTtlMicros));
      const work = new PublishingWork(undefined, publisher);
      const snapshot = inMemorySnapshots(complete);
      const service = new Rsm(state, RSM, { log, complete, snapshot, work });
      return { log, snapshots: new SnapshotStore(), service };
    };
    const input = { options: CLUSTER_OPTIONS, rsm: RSM, beginTogether: true };
    const observe = (step: Step): void => this.#observe(step);
    new CheckedGroup(this.#sim, { voters: this.#nodes }).spawn({ input, ports, observe });
    const { sessionTtlMicros } = RSM;
    return { groups: [this.#nodes], controllers: undefined, shards: 1, sessionTtlMicros };
  }

  #observe({ after }: Step): void {
    const { leader, id: node, currentTerm: term } = after.context;
    if (leader === null || term <= this.leader.term) return;
    this.leader = { node, term, electedAt: this.#sim.now };
    for (const relay of this.cluster.relays) {
      if (relay.unreachable.has(this.relayOf(node))) continue;
      this.#notice(relay, { type: 'elected', node, term });
    }
  }

  /** A gateway reports each peer that has not answered the ping of the previous tick. */
  #tickGateway(relay: RelayHost): void {
    const sim = this.#sim;
    const failure = this.#failure;
    sim.after(TICK_MS * MILLI, () => this.#tickGateway(relay));
    if (failure === undefined || (failure.relay === relay && failure.fault === 'freezes')) return;
    const silentMicros = sim.now - failure.at;
    if (silentMicros < TICK_MS * MILLI) return;
    for (const peer of relay.unreachable) {
      this.#notice(relay, { type: 'suspect', node: this.#nodeOf(peer), silentMicros });
    }
  }

  #notice(relay: RelayHost, notice: Notice): void {
    if (notice.type !== this.#bug?.ignores) relay.notice(notice);
  }
}
