import type { ChildProcess } from 'node:child_process';
import { EventEmitter, once } from 'node:events';
import { type Test, test } from 'tap';
import { connectDurable } from '../../../src/entry/durable.js';
import { Fleet } from '../bootstrap/fleet.js';
import { LEDGERS, machines } from './orders.js';
import { kill, makeCertificates, startProcess } from './processes.js';

const ORDERS = 4_000;
const SHARE = ORDERS / 4;
const SERVERS = ['a', 'b', 'c'];

/**
 * Callers 0 and 1 are killed, and repeat their last orders with idempotency keys. Callers 2 and 3
 * use no keys, so only their sessions deduplicate the sends that a dying server has relayed.
 */
class Callers {
  readonly #paid = [0, 0, 0, 0];
  readonly #processes: ChildProcess[];
  readonly #events = new EventEmitter();
  readonly #start: (at: number) => ChildProcess;

  constructor(t: Test, options: object) {
    this.#start = (at) => {
      const range = [at * SHARE + (this.#paid[at] ?? 0), (at + 1) * SHARE];
      const child = startProcess(t, 'caller', options, ...range, at < 2 ? 'keyed' : '');
      return child.on('message', (next: number) => {
        this.#paid[at] = next - at * SHARE;
        this.#events.emit('paid');
      });
    };
    this.#processes = this.#paid.map((_, at) => this.#start(at));
  }

  get paid(): number {
    return this.#paid.reduce((sum, it) => sum + it);
  }

  async until(orders: number): Promise<void> {
    while (this.paid < orders) await once(this.#events, 'paid');
  }

  async restart(at: number): Promise<void> {
    await kill(this.#processes[at] as ChildProcess);
    this.#processes[at] = this.#start(at);
  }
}

test('remote clients: under kill -9, 4,000 orders lose no event and apply none twice', async (t) => {
  const fleet = await Fleet.of(t, SERVERS);
  const certs = await makeCertificates(fleet.dataOf('certs'));
  const words = ['--durable', '--certs', certs.server, '--shards', '4', '--groups', '2'];
  await Promise.all(SERVERS.map((it) => fleet.start(it, { words }).ready()));
  const options = { servers: fleet.list.split(','), certs: certs.app, connectTimeoutMs: 120_000 };
  const durable = await connectDurable({ ...options, machines, worker: false });
  t.teardown(() => durable.close());
  const ledgers = await Promise.all(
    Array.from({ length: LEDGERS }, (_, at) => durable.create('ledger', `${at}`)),
  );
  const booked = Promise.all(
    ledgers.map((it) => it.waitFor(({ context }) => context.count >= ORDERS / LEDGERS)),
  );
  const workers = [0, 1].map(() => startProcess(t, 'worker', options));
  const callers = new Callers(t, options);
  // The kills follow the orders' progress alone, so all of them happen under load.
  for (const [round, server] of SERVERS.entries()) {
    await callers.until(SHARE * (round + 0.4));
    t.comment(`server ${server} is killed after ${callers.paid} paid orders`);
    await fleet.get(server).end('SIGKILL');
    await callers.until(SHARE * (round + 0.8));
    fleet.start(server, { words });
    await Promise.all([callers.restart(round % 2), kill(workers.shift() as ChildProcess)]);
    workers.push(startProcess(t, 'worker', options));
  }
  await Promise.all([callers.until(ORDERS), booked]);
  t.comment('all orders are paid and booked');

  const outcomes: Record<string, number> = {};
  for await (const { snapshot } of durable.list('order')) {
    const outcome = `${snapshot.value} after ${snapshot.context.log}`;
    outcomes[outcome] = (outcomes[outcome] ?? 0) + 1;
  }
  t.same(outcomes, { 'shipped after note;pay;worker;': ORDERS });
  for (const [at, ledger] of ledgers.entries()) {
    const count = ORDERS / LEDGERS;
    const sum = count * at + (LEDGERS * count * (count - 1)) / 2;
    t.same((await ledger.getSnapshot()).context, { count, sum });
  }
});
