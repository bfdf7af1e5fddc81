/**
 * The crash test of durable statecharts. Three processes handle orders and transfers. In each
 * round, the test kills the process of a Raft leader with SIGKILL and restarts it. One round also
 * moves shards.
 */
import { type ChildProcess, fork } from 'node:child_process';
import { once } from 'node:events';
import { join } from 'node:path';
import type { Test } from 'tap';
import { freePorts } from '../../store/bootstrap/fleet.js';
import { until } from '../../until.js';
import { type AccountContext, HOLD_MS, type OrderContext } from './shop-machines.js';
import type { Methods } from './shop-server.js';

const SERVER = new URL('./shop-server.js', import.meta.url);
const NAMES = ['a', 'b', 'c'];
/** The accounts, the concurrent clients and the logs grow with the number of orders. */
const ORDERS_PER_ACCOUNT = 20;
const ORDERS_PER_CLIENT = 12;
/** The logs are small, so that restarts also load snapshots. */
const LOG_BYTES_PER_ORDER = 400;
const ITEMS = ['book', 'pen'];
/** The group whose leader dies, by round. Group 0 is the shard controller. */
const VICTIM_GROUPS = [1, 2, 0];
const MOVE_ROUND = 1;

interface Message {
  readonly id?: number;
  readonly value?: unknown;
  readonly error?: string;
  readonly problem?: string;
  readonly charge?: { readonly id: string; readonly key: string };
}

type Result<Name extends keyof Methods> = Promise<Awaited<ReturnType<Methods[Name]>>>;

class Killed extends Error {}

class Server {
  readonly #child: ChildProcess;
  readonly #closed: Promise<unknown>;
  readonly #calls = new Map<number, (reply: Message | Error) => void>();
  #count = 0;
  #stderr = '';
  #end: Error | undefined;

  constructor(options: object, onMessage: (message: Message) => void) {
    const child = fork(SERVER, [JSON.stringify(options)], { silent: true, execArgv: [] });
    this.#child = child;
    child.stderr?.on('data', (text) => {
      this.#stderr += text;
    });
    child.on('message', (message: Message) => {
      if (message.id === undefined) onMessage(message);
      else this.#calls.get(message.id)?.(message);
    });
    this.#closed = once(child, 'close').then(() => {
      this.#end = child.killed ? new Killed() : new Error(`a server exited: ${this.#stderr}`);
      for (const settle of this.#calls.values()) settle(this.#end);
    });
  }

  call<Name extends keyof Methods>(method: Name, ...args: Parameters<Methods[Name]>): Result<Name> {
    if (this.#end !== undefined) return Promise.reject(this.#end);
    const id = this.#count++;
    return new Promise((resolve, reject) => {
      this.#calls.set(id, (reply) => {
        this.#calls.delete(id);
        if (reply instanceof Error) reject(reply);
        else if (reply.error !== undefined) reject(new Error(reply.error));
        else resolve(reply.value as never);
      });
      // If the channel is closed, the 'close' event rejects the call.
      this.#child.send([id, method, args], () => {});
    });
  }

  async kill(): Promise<void> {
    this.#child.kill('SIGKILL');
    await this.#closed;
  }
}

/** The three processes, behind a round-robin load balancer. */
class Cluster {
  /** The number of orders in the whole test. */
  readonly orders: number;
  /** The errors that the processes reported to `onError`. */
  readonly problems: string[] = [];
  /** For each order, the idempotency key of every charge that started. */
  readonly charges = new Map<string, string[]>();
  /** The number of calls that lost their process, and were sent to another one. */
  resent = 0;
  readonly #ready = new Map<string, Server>();
  readonly #t: Test;
  readonly #folder: string;
  readonly #ports: readonly number[];
  #turn = 0;

  constructor(t: Test, ports: readonly number[], orders: number) {
    this.orders = orders;
    this.#t = t;
    this.#folder = t.testdir();
    this.#ports = ports;
  }

  async start(name: string): Promise<void> {
    const options = {
      ...{ name, dataDir: join(this.#folder, name), groups: 2, shards: 8, leaseMs: 2_000 },
      join: this.#ports.map((port) => `127.0.0.1:${port}`),
      peerPort: this.#ports[NAMES.indexOf(name)],
      maxRaftState: LOG_BYTES_PER_ORDER * this.orders,
    };
    const server = new Server(options, ({ problem, charge }) => {
      if (problem !== undefined) this.problems.push(problem);
      if (charge === undefined) return;
      this.charges.set(charge.id, [...(this.charges.get(charge.id) ?? []), charge.key]);
    });
    this.#t.teardown(() => server.kill());
    await server.call('ready');
    this.#ready.set(name, server);
  }

  async killAndRestart(name: string): Promise<void> {
    const server = this.#ready.get(name) as Server;
    this.#ready.delete(name);
    await server.kill();
    await this.start(name);
  }

  /** Repeats a call only if its process was killed. Any other failure fails the test. */
  async call<Name extends keyof Methods>(
    method: Name,
    ...args: Parameters<Methods[Name]>
  ): Result<Name> {
    for (;;) {
      const servers = [...this.#ready.values()];
      try {
        return await (servers[this.#turn++ % servers.length] as Server).call(method, ...args);
      } catch (error) {
        if (!(error instanceof Killed)) throw error;
        this.resent++;
      }
    }
  }
}

/** The order with this number, and the transfer that its client also makes. */
function planOf(number: number, orders: number) {
  const accountOf = (at: number): string => `account-${at % (orders / ORDERS_PER_ACCOUNT)}`;
  return {
    order: { id: `order-${number}`, cents: 100 + number, seller: accountOf(3 * number) },
    from: accountOf(number),
    transfer: { type: 'transfer', to: accountOf(7 * number + 1), cents: 1 + (number % 97) },
  };
}

async function shop(cluster: Cluster, number: number): Promise<void> {
  const { order, from, transfer } = planOf(number, cluster.orders);
  await cluster.call('create', 'order', order.id, order);
  for (const item of ITEMS) {
    await cluster.call('send', 'order', order.id, { type: 'add', item }, item);
  }
  await cluster.call('send', 'order', order.id, { type: 'checkout' }, 'checkout');
  await cluster.call('send', 'account', from, transfer, order.id);
}

/** Handles the orders with these numbers. The faults start when half of the orders have begun. */
async function runRound(cluster: Cluster, round: number, numbers: number[]): Promise<void> {
  const leader = await cluster.call('leader', VICTIM_GROUPS[round % 3] as number);
  const moving = round === MOVE_ROUND ? (await cluster.call('shardsOf', 1)).slice(1) : [];
  const half = numbers[numbers.length >> 1];
  const client = async (): Promise<void> => {
    for (let number = numbers.shift(); number !== undefined; number = numbers.shift()) {
      const work = [shop(cluster, number)];
      if (number === half) {
        if (moving.length > 0) work.push(cluster.call('move', moving, 2));
        work.push(cluster.killAndRestart(leader.split('@')[1] as string));
      }
      await Promise.all(work);
    }
  };
  await Promise.all(Array.from({ length: cluster.orders / ORDERS_PER_CLIENT }, client));
}

async function checkOrders(t: Test, cluster: Cluster): Promise<void> {
  const { orders } = cluster;
  await until(async () => (await cluster.call('count', 'order')).states['paid'] === orders);
  const listed = (await cluster.call('contexts', 'order')) as [string, OrderContext][];
  const failing = (isRight: (context: OrderContext) => boolean): OrderContext[] => {
    return listed.flatMap(([, it]) => (isRight(it) ? [] : [it])).slice(0, 5);
  };
  t.same([listed.length, new Map(listed).size], [orders, orders], 'every order is listed once');
  const expected = [...ITEMS, 'checkout', 'timer', 'charged'].join();
  const wrong = failing(({ handled }) => handled.join() === expected);
  t.same(wrong, [], 'no event is lost, repeated or reordered');
  const early = failing(({ heldMs }) => heldMs >= HOLD_MS);
  t.same(early, [], 'no timer fires early');
  const rekeyed = failing(({ id, receipt }) => {
    return (cluster.charges.get(id) ?? []).every((key) => key === receipt);
  });
  t.same(rekeyed, [], 'a charge that runs again has the same idempotency key');
  t.equal(new Set(listed.map(([, it]) => it.receipt)).size, orders, 'and no other charge has it');
}

async function checkAccounts(t: Test, cluster: Cluster): Promise<void> {
  const { orders } = cluster;
  const expected: Record<string, AccountContext> = {};
  const add = (id: string, cents: number): void => {
    const before = expected[id] ?? { cents: 0, credits: 0 };
    expected[id] = { cents: before.cents + cents, credits: before.credits + Number(cents > 0) };
  };
  for (let number = 0; number < orders; number++) {
    const { order, from, transfer } = planOf(number, orders);
    add(order.seller, order.cents);
    add(from, -transfer.cents);
    add(transfer.to, transfer.cents);
  }
  let listed: [string, AccountContext][] = [];
  await until(async () => {
    listed = (await cluster.call('contexts', 'account')) as typeof listed;
    return listed.reduce((sum, [, { credits }]) => sum + credits, 0) >= 2 * orders;
  });
  t.same(Object.fromEntries(listed), expected, 'every balance is exact, so the total is too');
}

export async function shopUnderCrashes(t: Test, orders: number, kills: number): Promise<void> {
  const cluster = new Cluster(t, await freePorts(NAMES.length), orders);
  await Promise.all(NAMES.map((name) => cluster.start(name)));
  const accounts = Array.from({ length: orders / ORDERS_PER_ACCOUNT }, (_, at) => `account-${at}`);
  await Promise.all(accounts.map((id) => cluster.call('create', 'account', id, null)));
  const numbers = Array.from({ length: orders }, (_, at) => at);
  for (let round = 0; round < kills; round++) {
    await runRound(cluster, round, numbers.splice(0, Math.ceil(orders / kills)));
    const { states } = await cluster.call('count', 'order');
    t.comment(`after kill ${round + 1}: ${JSON.stringify(states)}`);
  }
  await checkOrders(t, cluster);
  await checkAccounts(t, cluster);
  t.equal((await cluster.call('shardsOf', 1)).length, 1, 'three shards have moved');
  t.same(cluster.problems.slice(0, 5), [], 'no process reported an error');
  t.ok(cluster.resent > 0, 'the kills interrupted calls');
  const repeated = [...cluster.charges.values()].filter((keys) => keys.length > 1).length;
  t.comment(`${cluster.resent} calls were sent again, and ${repeated} charges ran again`);
}
