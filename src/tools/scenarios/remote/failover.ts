/**
 * Scenario `remote-failover`: how soon remote clients change servers, with the default options of a
 * cluster. A run has three steps:
 *
 * 1. One server after another freezes, is cut off from its peers, or loses its link to the leader.
 *    Writes and watches must resume in time, and no lease may end (L30). The clients of the other
 *    servers must not dial (S110). The server then forwards its old copies of the calls, which must
 *    have no effect (S15).
 * 2. A call or a link is slow, or a client pauses. The clients must keep their connections, and
 *    send no call twice (S110).
 * 3. Some time later, the writer must have replaced its spare connection, and restored a key whose
 *    TTL was too short for the faults. A server fails again, and the clients must be as quick.
 */
import { stringOf } from '../../../../actors/codec/byte-strings.js';
import type { Micros } from '../../../../actors/ports.js';
import { PLAIN_LINK } from '../../../runtime/router/link-settings.js';
import { millis } from '../../sim/choices.js';
import type { Scenario, ScenarioRun, World } from '../../sim/scenario.js';
import { type Coroutine, runCoroutine, sleep } from '../coroutine.js';
import { injectedBugs } from '../injected-bugs.js';
import { FAILOVER_BUGS } from './bugs.js';
import { WatchingClient, WritingClient } from './failover-clients.js';
import { FailoverServers, type ServerFault } from './failover-servers.js';
import { MILLI, SECOND } from './plan.js';
import { FAST_LINK } from './process.js';
import type { RelayHost } from './relay-host.js';

/** The longest gap in a client's progress. A watcher first waits for a missing heartbeat. */
const GAP_MICROS = {
  freezes: { writer: 450 * MILLI, watcher: 650 * MILLI },
  'is cut off': { writer: 900 * MILLI, watcher: 900 * MILLI },
  'loses its link to the leader': { writer: 1_250 * MILLI, watcher: 1_250 * MILLI },
} as const;
const FAULTS: readonly ServerFault[] = [
  'freezes',
  'freezes',
  'is cut off',
  'loses its link to the leader',
];
/** If an election takes longer, the clients must resume within this time after it. */
const AFTER_ELECTION_MICROS = 300 * MILLI;
/** Without a failover, a lease would end within this time. */
const FAULT_MICROS = 4 * SECOND;
/** A client forgets a slow link within this time. */
const FORGET_MICROS = 20 * SECOND;
const POLL_MICROS = 10 * MILLI;

export const remoteFailover: Scenario = {
  name: 'remote-failover',
  description: 'Remote clients whose server freezes, loses links, or is only slow.',
  defaultNodes: 3,
  drawNodes: (random) => random.pick([3, 5] as const),
  ...injectedBugs(FAILOVER_BUGS),
  network: { hopMicros: MILLI / 2, link: PLAIN_LINK },
  start: (world) => new ClientFailoverRun(world).run(),
};

class ClientFailoverRun {
  readonly #world: World;
  readonly #servers: FailoverServers;
  readonly #writer: WritingClient;
  readonly #clients: readonly (WritingClient | WatchingClient)[];
  #isDone = false;

  constructor(world: World) {
    const [, bug] = Object.entries(FAILOVER_BUGS).find(([name]) => world.hasBug(name)) ?? [];
    this.#world = world;
    this.#servers = new FailoverServers(world, bug);
    const { cluster } = this.#servers;
    this.#writer = new WritingClient(cluster);
    // A client must also fail over in time before it has a spare connection.
    this.#writer.machine.holdsLease = world.sim.stream('spare').bernoulli(1, 2);
    this.#clients = [this.#writer, new WatchingClient(cluster, this.#writer)];
    runCoroutine(this.#script());
  }

  run(): ScenarioRun {
    return {
      faults: { ...this.#servers.cluster.targets, classes: [] },
      livenessMicros: 120 * SECOND,
      isDone: () => this.#isDone,
    };
  }

  *#script(): Coroutine {
    const { sim, random, nodes } = this.#world;
    // With fewer than three servers, the others have no majority.
    const faults = nodes < 3 ? [] : FAULTS;
    yield* sleep(sim, 3 * SECOND);
    for (const fault of random.shuffle(faults)) yield* this.#failServer(fault);
    for (const delay of random.shuffle([this.#slowCall, this.#slowLink, this.#pauseClients])) {
      // On a slow link, a server may swap roles with the spare. Both connections must stay open.
      const clients = this.#clients.filter(({ machine }) => {
        return delay !== this.#slowLink || !machine.holdsLease;
      });
      const before = clients.map(({ machine }) => machine.connection);
      yield* delay.call(this);
      if (clients.some(({ machine }, at) => machine.connection !== before[at])) {
        sim.violate('remote.S110', 'a client left a server that was running');
      }
    }
    this.#writer.isAppending = false;
    yield* sleep(sim, FORGET_MICROS);
    this.#writer.isAppending = true;
    yield* sleep(sim, SECOND);
    const { holdsLease, spareCount } = this.#writer.machine;
    if (nodes >= 3 && holdsLease && spareCount === 0) {
      sim.violate('remote.L30', 'writer has not replaced its spare connection');
    }
    yield* this.#writer.checkRestoredKey();
    if (nodes >= 3) yield* this.#failServer('freezes');
    this.#isDone = true;
  }

  *#failServer(fault: ServerFault): Coroutine {
    const { sim, random } = this.#world;
    const servers = this.#servers;
    const used = this.#clients.flatMap(({ machine }) => machine.connection?.relay ?? []);
    const failedAt = sim.now;
    const leader = servers.relayOf(servers.leader.node);
    const isFollower = (relay: RelayHost): boolean => relay !== leader;
    const followers = (used.some(isFollower) ? used : servers.cluster.relays).filter(isFollower);
    const relay = random.pick(
      fault === 'loses its link to the leader' ? followers : [...used, leader],
    );
    const others = this.#clients.filter(({ machine }) => machine.connection?.relay !== relay);
    // A client with a lease may dial to replace its spare, but must keep its server.
    const routes = (): string =>
      others
        .map(({ machine: it }) => (it.holdsLease ? it.connection?.relay.name : it.dialCount))
        .join();
    const before = routes();
    servers.fail(relay, fault, FAULT_MICROS);
    for (; sim.now < failedAt + FAULT_MICROS; yield* sleep(sim, POLL_MICROS)) {
      this.#checkGap(fault, failedAt);
    }
    yield* sleep(sim, random.uniform(SECOND, 2 * SECOND));
    if (routes() === before) return;
    sim.violate('remote.S110', `a client of another server dialled after ${relay.name} ${fault}`);
  }

  #checkGap(fault: ServerFault, failedAt: Micros): void {
    const { sim } = this.#world;
    const { node, electedAt } = this.#servers.leader;
    // The servers' own failover has its own checks, in `raft-silence`.
    if (this.#servers.isIsolated(this.#servers.relayOf(node))) return;
    for (const client of this.#clients) {
      const role = client === this.#writer ? 'writer' : 'watcher';
      const dueAt = Math.max(failedAt + GAP_MICROS[fault][role], electedAt + AFTER_ELECTION_MICROS);
      if (client.progressAt > failedAt || sim.now <= dueAt) continue;
      const gap = millis(sim.now - failedAt);
      sim.violate('remote.L30', `${role} has made no progress ${gap} after a server ${fault}`);
    }
  }

  /** The leader receives a write late, but within the call's timeout. */
  *#slowCall(): Coroutine {
    const { sim, random } = this.#world;
    const { node } = this.#servers.leader;
    const value = 'a slow write';
    let sentCount = 0;
    sim.watchSends(({ kind, payload }) => {
      if (kind === 'rsmSubmit' && stringOf(payload).includes(value)) sentCount++;
    });
    const until = sim.now + random.uniform(700, 1_500) * MILLI;
    for (const { name } of this.#servers.cluster.relays) sim.clog(name, node, until);
    yield* this.#writer.writeAndRead('slow', value);
    if (sentCount > 1) sim.violate('remote.S110', `a slow call was sent ${sentCount} times`);
  }

  /** The latency rises suddenly. A large write and its reply then take longer than a heartbeat. */
  *#slowLink(): Coroutine {
    const { sim, random } = this.#world;
    const latencyMicros = random.uniform(25, 100) * MILLI;
    const packetBytes = 3_000;
    const processes = this.#clients.map(({ machine }) => machine.process);
    for (const process of processes) process.link = { latencyMicros, packetBytes };
    const sizeBytes = Math.ceil((700 * MILLI * packetBytes) / latencyMicros);
    yield* this.#writer.writeAndRead('large', 'x'.repeat(sizeBytes));
    for (const process of processes) process.link = FAST_LINK;
    yield* sleep(sim, SECOND);
  }

  /** A client that was paused itself has no reason to dial, except for a spare connection. */
  *#pauseClients(): Coroutine {
    const { sim, random } = this.#world;
    for (const { machine } of this.#clients) {
      const { dialCount, process } = machine;
      const micros = random.uniform(200 * MILLI, SECOND);
      process.freeze(micros);
      yield* sleep(sim, micros + SECOND);
      if (machine.dialCount === dialCount || machine.holdsLease) continue;
      sim.violate('remote.S110', `${process.name} blamed its server for its own pause`);
    }
  }
}
