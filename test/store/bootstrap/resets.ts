/** Three servers under heavy load, behind proxies that reset and refuse their connections. */
import { once } from 'node:events';
import { connect, createServer, type Server, type Socket } from 'node:net';
import { setTimeout as pause } from 'node:timers/promises';
import type { Test } from 'tap';
import { stream } from '../../../src/runtime/random/prng.js';
import { WireClient } from '../../services/redis/wire-client.js';
import { until } from '../../until.js';
import { ask, Fleet, freePorts } from './fleet.js';

export const NAMES = ['a', 'b', 'c'] as const;
const HOST = '127.0.0.1';
/** Each client keeps this many writes in flight. */
const PIPELINE = 100;
/** How long a proxy refuses connections: long enough for a false hint, far below a timeout. */
const REFUSAL_MS = 30;
/** The test runs at least this many rounds, even if they exceed its duration. */
const ROUNDS_MIN = 6;

interface Leader {
  readonly leader: string | null;
  readonly term: number | null;
}

interface Status {
  readonly servers: readonly { readonly isConnected: boolean }[];
  readonly groups: readonly (Leader & { readonly replicas: readonly Replica[] })[];
}

interface Replica {
  readonly isAlive: boolean;
  readonly commitIndex: number;
  readonly lastIndex: number;
}

/** Forwards the connections to one server's peer port. */
class PeerProxy {
  readonly port: number;
  /** Connections from peers. Each of them is a lane to the server. */
  readonly #callers = new Set<Socket>();
  readonly #server: Server;

  constructor(port: number, target: number) {
    this.port = port;
    this.#server = createServer({ noDelay: true }, (near) => {
      const far = connect({ port: target, host: HOST, noDelay: true });
      this.#callers.add(near);
      near.once('close', () => this.#callers.delete(near));
      for (const [from, to] of [
        [near, far],
        [far, near],
      ] as const) {
        from.on('error', () => {}).once('close', () => to.destroy());
        from.pipe(to);
      }
    });
  }

  async listen(): Promise<void> {
    await once(this.#server.listen(this.port, HOST), 'listening');
  }

  /** Resets every connection, and returns their number. */
  reset(): number {
    const callers = [...this.#callers];
    for (const socket of callers) {
      if (socket.writableEnded) socket.destroy();
      else socket.resetAndDestroy();
    }
    return callers.length;
  }

  /** Resets every connection, and refuses new ones until `listen`. */
  close(): number {
    this.#server.close();
    return this.reset();
  }
}

async function statusOf(port: number): Promise<Status> {
  return JSON.parse(String(await ask(port, 'CONCLAVE.ADMIN', 'status')));
}

/** Waits until each group has a leader, and returns the leaders with their terms. */
export async function waitForLeaders(port: number): Promise<readonly Leader[]> {
  let leaders: readonly Leader[] = [];
  await until(async () => {
    leaders = (await statusOf(port)).groups.map(({ leader, term }) => ({ leader, term }));
    return leaders.every(({ leader }) => leader !== null);
  });
  return leaders;
}

/**
 * Waits until the servers are connected and every replica has committed a new write. Without this,
 * the rounds overlap on a busy machine. A majority then loses the leader, and rightly replaces it.
 */
async function waitForRecovery(ports: readonly number[]): Promise<void> {
  let lastIndex: number | undefined;
  await until(async () => {
    const statuses = await Promise.all(ports.map(statusOf));
    if (!statuses.every(({ servers }) => servers.every((it) => it.isConnected))) return false;
    const replicas = statuses[0]?.groups[0]?.replicas ?? [];
    if (!replicas.every((it) => it.isAlive)) return false;
    lastIndex ??= Math.max(...replicas.map((it) => it.lastIndex));
    return Math.min(...replicas.map((it) => it.commitIndex)) > lastIndex;
  });
}

/** Writes until `isOver`. Returns the number of acknowledged writes and the other replies. */
async function load(port: number, isOver: () => boolean) {
  const wire = new WireClient(port);
  const batch = Array.from({ length: PIPELINE }, (_, at) => `SET k${at} ${'v'.repeat(100)}\r\n`);
  const result = { writes: 0, errors: new Set<string>() };
  while (!isOver()) {
    wire.send(batch.join(''));
    for (let left = PIPELINE; left > 0; left--) {
      const reply = await wire.reply();
      if (reply === 'OK') result.writes++;
      else result.errors.add(String(reply));
    }
  }
  wire.close();
  return result;
}

/**
 * Resets connections at random for `seconds`, and checks that no group holds an election. In half
 * of the rounds two servers also refuse each other briefly. One of them may lead a group, and the
 * other then gets a false hint.
 */
export async function checkResets(t: Test, seconds: number, ...words: string[]): Promise<void> {
  const seed = Number(process.env['SEED'] ?? Date.now());
  const random = stream(seed, 'resets');
  const fleet = await Fleet.of(t, NAMES, ...words);
  const ports = await freePorts(NAMES.length);
  const proxies = [...fleet.peerPorts.values()].map((it, at) => new PeerProxy(ports[at] ?? 0, it));
  t.teardown(() => proxies.map((it) => it.close()));
  await Promise.all(proxies.map((it) => it.listen()));
  const list = ports.map((port) => `${HOST}:${port}`).join();
  const served = await Promise.all(NAMES.map((name) => fleet.start(name, { list }).ready()));
  const first = served[0] as number;
  const before = await waitForLeaders(first);

  const end = performance.now() + 1000 * seconds;
  let isOver = false;
  const loads = Promise.all([...served, ...served].map((port) => load(port, () => isOver)));
  let resets = 0;
  for (let round = 0; round < ROUNDS_MIN || performance.now() < end; round++) {
    await pause(random.uniform(300, 700));
    await waitForRecovery(served);
    const refuses = round % 2 === 1;
    const chosen = random.shuffle(proxies).slice(0, refuses ? 2 : random.uniform(1, 3));
    for (const proxy of chosen) resets += refuses ? proxy.close() : proxy.reset();
    if (!refuses) continue;
    await pause(REFUSAL_MS);
    await Promise.all(chosen.map((it) => it.listen()));
  }
  await waitForRecovery(served);
  isOver = true;
  const results = await loads;
  const writes = results.reduce((sum, it) => sum + it.writes, 0);
  t.comment(`${writes} writes and ${resets} reset connections, SEED=${seed}`);
  t.ok(writes > 0 && resets > 0, 'the servers were under load, and connections were reset');
  // On a busy machine a write may time out while its server reconnects. That is not a failure.
  for (const error of new Set(results.flatMap(({ errors }) => [...errors]))) t.comment(error);
  t.same(await waitForLeaders(first), before, `no group held an election (SEED=${seed})`);
}
