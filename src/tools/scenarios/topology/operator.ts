/**
 * An impatient operator. It sends commands to random servers, stops waiting after a short time,
 * repeats them elsewhere, reverses the other operator's commands, and replays old commands late.
 */
import { encodeChange } from '../../../../actors/shards/controller-commands.js';
import { withGroup } from '../../../../machines/topology/edits.js';
import { allGroups, groupOf, type StoreLayout } from '../../../../machines/topology/layout.js';
import type { TopologyRequest } from '../../../../machines/topology/requests.js';
import type { Prng } from '../../../runtime/random/prng.js';
import { PendingRequest } from '../../../store/topology/pending-request.js';
import type { Cluster } from './cluster.js';
import type { Process, SimServer } from './server.js';

const MILLI = 1000;
const GIDS = [1, 2, 3];
const REPLICAS_MAX = 4;
/** Each replica takes a name on the simulated network for the rest of the run. */
const REPLICAS_EVER_MAX = 60;

export class Operator {
  readonly #cluster: Cluster<SimServer>;
  readonly #random: Prng;
  /** The requests of both operators, oldest first. */
  readonly #history: TopologyRequest[];
  readonly #paceMicros: number;
  /** The requests that the operator waits for without a timeout, and where they were sent. */
  readonly #waiting = new Map<TopologyRequest, Process>();
  #isStopped = false;

  constructor(name: string, cluster: Cluster<SimServer>, history: TopologyRequest[]) {
    this.#cluster = cluster;
    this.#random = cluster.sim.stream(`operator.${name}`);
    this.#history = history;
    this.#paceMicros = this.#random.pick([300, 1000, 3000] as const) * MILLI;
    this.#think();
  }

  /** A request that has had no answer, although its server is still running. */
  get unanswered(): TopologyRequest | undefined {
    return [...this.#waiting].find(([, { loop }]) => !loop.isOver)?.[0];
  }

  stop(): void {
    this.#isStopped = true;
  }

  #think(): void {
    this.#cluster.sim.after(1 + this.#random.exponential(this.#paceMicros), () => {
      this.#atSomeServer((process) => {
        if (this.#random.bernoulli(1, 8)) this.#moveShard(process);
        else this.#send(this.#choose(process.reconciler.current), process);
      });
      if (!this.#isStopped) this.#think();
    });
  }

  #atSomeServer(act: (process: Process) => void): void {
    const { servers, replicas } = this.#cluster;
    const { process } = this.#random.pick([...servers.values()]);
    if (this.#isStopped || replicas.size > REPLICAS_EVER_MAX) return;
    process?.loop.turn(() => act(process));
  }

  #choose(layout: StoreLayout): TopologyRequest {
    const random = this.#random;
    const last = this.#history.at(-1);
    if (last !== undefined && random.bernoulli(1, 3)) return opposite(last) ?? last;
    if (last !== undefined && random.bernoulli(1, 5)) return random.pick(this.#history);
    const gid = random.pick(GIDS);
    const group = random.pick(allGroups(layout));
    const [server = '', other = ''] = random.shuffle([...this.#cluster.servers.keys()]);
    const join = { gid, weight: 1, replicas: random.pick([1, 1, 3, 3]) };
    const count = Math.min(group.nodes.length + 1, REPLICAS_MAX);
    return random.pick<TopologyRequest>([
      { type: 'join', groups: [join] },
      { type: 'join', groups: GIDS.filter((it) => it !== gid).map((it) => ({ ...join, gid: it })) },
      { type: 'leave', gids: [gid] },
      { type: 'leave', gids: [group.gid || gid] },
      { type: 'addReplica', gid: group.gid, count },
      { type: 'addReplica', gid: group.gid, ...(count === REPLICAS_MAX && { count }) },
      { type: 'removeReplica', gid: group.gid, node: random.pick(group.nodes) },
      { type: random.pick(['drain', 'drain', 'undrain', 'remove'] as const), server },
      { type: 'replace', server, by: random.bernoulli(1, 3) ? server : other },
    ]);
  }

  #moveShard({ client }: Process): void {
    const shards = [this.#random.below(this.#cluster.shards)];
    const change = encodeChange({ type: 'move', shards, gid: this.#random.pick(GIDS) });
    if (!this.#cluster.sim.allowsOperation('move', 'operator', `moves shard ${shards}`)) return;
    client.requestWithin('once', change, undefined, () => {});
  }

  #send(given: TopologyRequest, process: Process): void {
    const { sim, bug } = this.#cluster;
    const random = this.#random;
    const request = { ...given };
    this.#history.push(request);
    if (!sim.allowsOperation('admin', 'operator', `requests ${JSON.stringify(request)}`)) return;
    let isOver = false;
    const ended = (outcome: string): void => {
      isOver = true;
      this.#waiting.delete(request);
      sim.narrate('operator', `sees its ${request.type} ${outcome}`);
      sim.sometimes(`topology: ${request.type} ${outcome}`);
      const isLate = outcome === 'cancelled' && request.type === 'leave';
      if (isLate && bug === 'leave-finished-late') this.#deleteGroups(request.gids, process);
    };
    const pending = new PendingRequest(process.reconciler, request, {
      finished: () => {
        ended('finished');
        const undo = random.bernoulli(1, 3) ? opposite(request) : undefined;
        if (undo !== undefined) this.#atSomeServer((next) => this.#send(undo, next));
      },
      failed: ({ code }) => ended(code === 'BUSY' ? 'cancelled' : 'refused'),
    });
    if (isOver) return;
    if (random.bernoulli(1, 3)) {
      this.#waiting.set(request, process);
      return;
    }
    process.loop.after(random.uniform(10, 3000), () => {
      if (isOver) return;
      pending.abandon();
      ended('abandoned');
      if (request.type === 'join' && bug === 'join-undone-on-timeout') {
        this.#deleteGroups(
          request.groups.map(({ gid }) => gid),
          process,
        );
      }
      if (random.bernoulli(1, 2)) this.#atSomeServer((next) => this.#send(request, next));
    });
  }

  /** The injected bugs: a server edits the layout itself, and the other servers follow it. */
  #deleteGroups(gids: readonly number[], { reconciler }: Process): void {
    const { current } = reconciler;
    const edited = gids.reduce((layout, gid) => {
      const group = groupOf(layout, gid);
      return group === undefined ? layout : withGroup(layout, { ...group, nodes: [] });
    }, current);
    if (edited === current) return;
    for (const { process } of this.#cluster.servers.values()) {
      process?.loop.turn(() => process.reconciler.learn({ ...edited, number: 1_000_000 }));
    }
  }
}

function opposite(request: TopologyRequest): TopologyRequest | undefined {
  switch (request.type) {
    case 'join':
      return { type: 'leave', gids: request.groups.map(({ gid }) => gid) };
    case 'leave':
      return { type: 'join', groups: request.gids.map((gid) => ({ gid, weight: 1, replicas: 1 })) };
    case 'drain':
    case 'replace':
      return { type: 'undrain', server: request.server };
    default:
      return undefined;
  }
}
