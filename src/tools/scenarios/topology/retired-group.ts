/**
 * A fault script that keeps a retired group running next to its successor. The servers of a leaving
 * group stall, so they do not stop its replicas. The group then joins again on other servers, and
 * the old replicas receive the controller's last announcements once more.
 */
import type { Address } from '../../../../actors/ports.js';
import {
  dataGroups,
  type GroupLayout,
  groupOf,
  hasJoined,
} from '../../../../machines/topology/layout.js';
import type { TopologyRequest } from '../../../../machines/topology/requests.js';
import { PendingRequest } from '../../../store/topology/pending-request.js';
import type { Flight } from '../../sim/wire.js';
import { type Cluster, controllerOf } from './cluster.js';
import type { SimServer } from './server.js';

const SECOND = 1_000_000;

export class RetiredGroupScript {
  readonly #cluster: Cluster<SimServer>;
  /** The last announcement to each replica. */
  readonly #announcements = new Map<Address, Flight>();
  /** The group whose servers are stalled, as it was when it began to leave. */
  #old: GroupLayout | undefined;
  #nextRequestAt = 0;
  #hasSuccessor = false;

  constructor(cluster: Cluster<SimServer>) {
    this.#cluster = cluster;
    cluster.sim.watchFlights((flight) => {
      if (flight.envelope.kind === 'announce') this.#announcements.set(flight.envelope.to, flight);
    });
  }

  /** Takes the next step, if the layout allows it. Call it often during the faults. */
  advance(): void {
    const layout = controllerOf(this.#cluster)?.layout;
    const old = this.#old;
    if (layout === undefined) return;
    if (old === undefined) {
      const leaving = layout.groups.find(({ state }) => state === 'leaving');
      const [first, second] = dataGroups(layout).filter(hasJoined);
      if (leaving !== undefined) this.#stall(leaving);
      else if (second !== undefined) this.#request({ type: 'leave', gids: [second.gid] });
      else this.#join(first?.gid === 2 ? 3 : 2);
      return;
    }
    const group = groupOf(layout, old.gid);
    if (group === undefined) this.#join(old.gid);
    else if (group.founders[0] !== old.founders[0] && hasJoined(group)) this.#wake(old, group);
  }

  #stall(group: GroupLayout): void {
    const { sim, random, servers } = this.#cluster;
    const micros = random.uniform(3 * SECOND, 10 * SECOND);
    const hosts = [...servers.values()].filter(({ names }) => {
      return names.some((it) => group.nodes.includes(it));
    });
    for (const { main } of random.shuffle(hosts).slice(0, 2)) this.#pause(main.name, micros);
    this.#old = group;
    this.#nextRequestAt = 0;
    this.#hasSuccessor = false;
    sim.after(micros, () => {
      this.#old = undefined;
    });
  }

  #pause(name: Address, micros: number): void {
    const { sim } = this.#cluster;
    if (!sim.allowsFault('stall', name, 'is paused')) return;
    sim.actor(name).pause();
    sim.after(micros, () => sim.actor(name).resume());
  }

  #join(gid: number): void {
    this.#request({ type: 'join', groups: [{ gid, weight: 1, replicas: 1 }] });
  }

  #request(request: TopologyRequest): void {
    const { sim, servers } = this.#cluster;
    const process = [...servers.values()].find((it) => it.process && !it.main.isPaused)?.process;
    if (process === undefined || sim.now < this.#nextRequestAt) return;
    this.#nextRequestAt = sim.now + 2 * SECOND;
    if (!sim.allowsOperation('script', 'operator', `requests ${JSON.stringify(request)}`)) return;
    const listener = { finished: () => {}, failed: () => {} };
    process.loop.turn(() => new PendingRequest(process.reconciler, request, listener));
  }

  /** The successor pauses, so the old group could take the shards first. */
  #wake({ nodes }: GroupLayout, successor: GroupLayout): void {
    const { sim, replicas } = this.#cluster;
    if (this.#hasSuccessor) return;
    this.#hasSuccessor = true;
    for (const node of successor.nodes) if (replicas.has(node)) this.#pause(node, 2 * SECOND);
    for (const node of nodes) {
      const flight = this.#announcements.get(node);
      if (flight === undefined || !sim.actor(node).isAlive) continue;
      sim.sometimes('topology: a retired group ran next to its successor');
      sim.repeat(flight, 0);
    }
  }
}
