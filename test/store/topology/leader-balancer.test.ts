/** Runs the balancers of all servers against a model of the groups, in seeded random orders. */
import { test } from 'tap';
import type { Status } from '../../../actors/raft/clients.js';
import { serversForGroup } from '../../../machines/topology/placement.js';
import { stream } from '../../../src/runtime/random/prng.js';
import type { GroupHealth } from '../../../src/store/topology/group-health.js';
import {
  LeaderBalancer,
  type TakeoverLimits,
} from '../../../src/store/topology/leader-balancer.js';

const ROUNDS_MAX = 40;
/** A server is a letter. A replica is its server's letter and its group's number. */
const serverOf = (node: string): string => node.charAt(0);

class Cluster {
  staying: readonly string[];
  reaches = (_from: string, _to: string): boolean => true;
  answerOf = async (server: string): Promise<Partial<TakeoverLimits>> =>
    this.balancer(server).limits;
  readonly #servers: readonly string[];
  readonly #groups: { nodes: string[]; leader: string; term: number }[];
  readonly #balancers: readonly LeaderBalancer[];
  /** The servers that have another check scheduled. */
  #pending = new Set<string>();

  /** `leaders` has a letter for each group, which says where its leader is. */
  constructor(servers: string, leaders: string) {
    this.#servers = [...servers];
    this.staying = this.#servers;
    this.#groups = [...leaders].map((leader, gid) => {
      const nodes = serversForGroup(this.#servers, { gid, replicas: 3 }).map((it) => it + gid);
      return { nodes, leader: leader + gid, term: 1 };
    });
    this.#balancers = this.#servers.map((server) => {
      const peers = this.#servers.filter((it) => it !== server);
      return new LeaderBalancer({
        isDead: (node) => !this.reaches(server, serverOf(node)),
        unreachable: () => peers.filter((it) => !this.reaches(server, it)),
        askPeers: () => peers.filter((it) => this.reaches(server, it)).map(this.answerOf),
        transfer: async (from, to) => this.elect(from, to),
      });
    });
  }

  get leaders(): string {
    return this.#groups.map(({ leader }) => serverOf(leader)).join('');
  }

  get counts(): number[] {
    return this.#servers.map((server) => this.leaders.split(server).length - 1);
  }

  balancer(server: string): LeaderBalancer {
    return this.#balancers[this.#servers.indexOf(server)] as LeaderBalancer;
  }

  elect(from: string, to: string): void {
    const group = this.#groups.find(({ leader }) => leader === from);
    if (group === undefined) return;
    group.leader = to;
    group.term++;
    this.#pending = new Set(this.staying);
  }

  /** Returns whether the checks end. With an even seed, all servers check at the same moment. */
  async settle(seed = 1): Promise<boolean> {
    const order = stream(seed, 'order').shuffle(this.staying);
    this.#pending = new Set(order);
    for (let round = 0; round < ROUNDS_MAX && this.#pending.size > 0; round++) {
      if (seed % 2 === 0) await Promise.all(order.map((server) => this.#check(server)));
      else for (const server of order) await this.#check(server);
    }
    return this.#pending.size === 0;
  }

  async #check(server: string): Promise<void> {
    if (!this.#pending.delete(server)) return;
    const now = this.#groups.map(({ nodes, leader, term }, gid): GroupHealth => {
      const common = { commitIndex: 1, currentTerm: term, configuration: { voters: nodes } };
      const reached = nodes.filter((node) => this.reaches(server, serverOf(node)));
      const answers = reached.map((id) => ({ id, ...common }) as unknown as Status);
      return { gid, nodes, answers, leader: answers.find(({ id }) => id === leader) };
    });
    const view = { server, serverOf, staying: this.staying, now };
    if (await this.balancer(server).check(view)) this.#pending.add(server);
  }
}

test('balancer: leaders spread evenly from any start, and the checks then end', async (t) => {
  const failures: string[] = [];
  for (let seed = 1; seed <= 200; seed++) {
    const random = stream(seed, 'leaders');
    const servers = 'abcdefghijkl'.slice(0, 3 + random.below(10));
    const leaders = Array.from({ length: 2 + random.below(2 * servers.length) }, (_, gid) => {
      return random.pick(serversForGroup([...servers], { gid, replicas: 3 }));
    });
    const cluster = new Cluster(servers, leaders.join(''));
    const hasEnded = await cluster.settle(seed);
    const { counts } = cluster;
    if (!hasEnded || Math.max(...counts) - Math.min(...counts) > 1) {
      failures.push(`seed ${seed}: ${counts}`);
    }
  }
  t.same(failures, []);
});

test('balancer: a server relieves a server with which it shares no group', async (t) => {
  const cluster = new Cluster('abcdef', 'bcddef');
  t.ok(await cluster.settle());
  t.same(cluster.counts, [1, 1, 1, 1, 1, 1]);
});

test('balancer: no chain passes through a server that is being drained', async (t) => {
  const cluster = new Cluster('abcdef', 'bcddef');
  cluster.staying = [...'acd'];
  t.ok(await cluster.settle());
  t.equal(cluster.leaders, 'bcddef');
});

test('balancer: leaders spread after a failover, and again after the restart', async (t) => {
  const cluster = new Cluster('abc', 'bbcbbc');
  cluster.reaches = (from, to) => (from === 'a') === (to === 'a');
  t.ok(await cluster.settle());
  t.same(cluster.counts, [0, 3, 3]);
  cluster.reaches = () => true;
  t.ok(await cluster.settle());
  t.same(cluster.counts, [2, 2, 2]);
});

test('balancer: a partial partition moves no leader out of the reach of a server', async (t) => {
  const cluster = new Cluster('abc', 'bbb');
  cluster.reaches = (from, to) => !['ac', 'ca'].includes(from + to);
  await cluster.settle();
  t.equal(cluster.leaders, 'bbb');
});

test('balancer: a peer that answers with its introduction confirms no failure', async (t) => {
  const cluster = new Cluster('abc', 'bbb');
  cluster.answerOf = async () => ({});
  cluster.reaches = (from, to) => !['ac', 'ca'].includes(from + to);
  await cluster.settle();
  t.equal(cluster.leaders, 'bbb');
  cluster.reaches = () => true;
  t.ok(await cluster.settle());
  t.same(cluster.counts, [1, 1, 1]);
});

test("balancer: an operator's leader stays until the group's next election", async (t) => {
  const cluster = new Cluster('abc', 'bbb');
  for (const gid of [0, 1]) cluster.balancer('b').pin(gid, { node: `b${gid}`, term: 1 });
  t.ok(await cluster.settle());
  t.match(cluster.leaders, /^bb[ac]$/);
  cluster.elect('b0', 'b0');
  t.ok(await cluster.settle());
  t.match(cluster.leaders, /^(abc|cba)$/);
});

test('balancer: a takeover waits for all peers', async (t) => {
  const cluster = new Cluster('abc', 'bbb');
  cluster.answerOf = () => Promise.reject(new Error('no answer'));
  t.notOk(await cluster.settle());
  t.equal(cluster.leaders, 'bbb');
  cluster.answerOf = async (server) => cluster.balancer(server).limits;
  t.ok(await cluster.settle());
  t.same(cluster.counts, [1, 1, 1]);
});
