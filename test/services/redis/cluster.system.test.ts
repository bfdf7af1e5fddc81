/**
 * Redis Cluster clients (`ioredis` and `redis-cli -c`) follow redirects while shards move and
 * leaders are killed. Their combined history must be linearizable.
 */
import { type ChildProcessWithoutNullStreams, execFileSync, spawn } from 'node:child_process';
import { once } from 'node:events';
import { createInterface } from 'node:readline';
import { t as file, test } from 'tap';
import { startServer } from '../../../src/services/redis/index.js';
import { checkLinearizable, models, type Operation } from '../../../src/tools/checker/public.js';
import { until } from '../../until.js';
import { WireClient } from './wire-client.js';

file.setTimeout(0);

/** The part of `ioredis` that the test uses. */
interface ClusterClient {
  call(name: string, ...words: string[]): Promise<string | number | null>;
  disconnect(): void;
}
type Cluster = new (nodes: readonly object[], options: object) => ClusterClient;

async function ioredis(): Promise<Cluster | undefined> {
  // It is for tests only; without it the others still run.
  const name = 'ioredis';
  const found = await import(name).catch(() => undefined);
  return found?.Cluster as Cluster | undefined;
}

function hasCli(): boolean {
  try {
    execFileSync('redis-cli', ['--version']);
    return true;
  } catch {
    return false;
  }
}

const server = await startServer({ cluster: true, memory: true, port: 0 });
file.teardown(() => server.close());
const ports = server.ports.map(({ port }) => port);

const admin = new WireClient(server.port);
const change = async (words: string): Promise<void> => {
  const reply = await admin.ask('CONCLAVE.ADMIN', ...words.split(' '));
  if (reply instanceof Error) throw reply;
};

/** In shards 11, 4, 0 and 3 of 16. */
const KEYS = ['foo', 'bar', 'hello', 'b'];

type Ask = (words: readonly string[]) => Promise<string | number | null>;

const nanos = (): number => Math.round(performance.now() * 1e6);

/** Sends requests one at a time until it is stopped. */
async function drive(client: string, ask: Ask, history: Operation[], isOver: () => boolean) {
  for (let at = 0; !isOver(); at++) {
    const key = KEYS[at % KEYS.length] as string;
    const value = `${client}.${at};`;
    const isRead = (at >> 2) % 2 === 0;
    const call = nanos();
    const reply = await ask(isRead ? ['GET', key] : ['APPEND', key, value]);
    const base = { client, key, call, return: nanos() };
    if (isRead) history.push({ ...base, op: 'get', result: { ok: true, value: reply } });
    else history.push({ ...base, op: 'append', value, result: { ok: true } });
  }
}

/** One `redis-cli -c` that is asked line by line. */
class CommandLine {
  readonly #child: ChildProcessWithoutNullStreams;
  readonly #lines: AsyncIterator<string>;

  constructor(port: number) {
    this.#child = spawn('redis-cli', ['-c', '-p', String(port)]);
    this.#lines = createInterface(this.#child.stdout)[Symbol.asyncIterator]();
  }

  readonly ask: Ask = async (words) => {
    this.#child.stdin.write(`${words.join(' ')}\n`);
    let value = '';
    do value = (await this.#lines.next()).value as string;
    while (value.startsWith('-> Redirected'));
    if (/^[A-Z]+ /.test(value)) throw new Error(value);
    return value === '' ? null : value;
  };

  async close(): Promise<void> {
    this.#child.stdin.end();
    await once(this.#child, 'close');
  }
}

const Cluster = await ioredis();
const skip = Cluster === undefined && !hasCli() ? 'neither ioredis nor redis-cli is there' : false;

test('cluster: the history of clients is linearizable while shards move', { skip }, async (t) => {
  const history: Operation[] = [];
  let isOver = false;
  const over = (): boolean => isOver;
  const nodes = ports.map((port) => ({ host: '127.0.0.1', port }));
  const clients = Cluster === undefined ? [] : [1, 2, 3].map(() => new Cluster(nodes, {}));
  const lines = hasCli() ? ports.map((port) => new CommandLine(port)) : [];
  const work = [
    ...clients.map((it, at) => {
      return drive(`io${at}`, ([name = '', ...words]) => it.call(name, ...words), history, over);
    }),
    ...lines.map(({ ask }, at) => drive(`cli${at}`, ask, history, over)),
  ];
  /** Waits until the clients have received more replies. */
  const progress = async (more: number): Promise<void> => {
    const wanted = history.length + more;
    await until(() => history.length >= wanted);
  };
  await progress(50);
  await change('move 11 1');
  await progress(50);
  await server.kill(server.leader(2));
  await change('move 11,4,0 2');
  await change('join 3:1');
  await server.kill(server.leader(1));
  await progress(50);
  await change('move 11,4,0,3 3');
  await progress(50);
  isOver = true;
  await Promise.all(work);
  for (const client of clients) client.disconnect();
  await Promise.all(lines.map((line) => line.close()));
  const { verdict } = checkLinearizable(history, models.kv, { timeoutMs: 20_000 });
  t.equal(verdict, 'linearizable', `${history.length} operations`);
});
