/** Clients that write at every server, and the checks that no acknowledged write is lost. */
import type { Prng } from '../../../../src/runtime/random/prng.js';
import type { Shown } from '../../../services/redis/wire-client.js';
import { NAMES_WITH_SPARE, type Name } from '../machines.js';
import type { Connection, Run } from './run.js';

/** Several, because one shard that is unavailable blocks a client until its request times out. */
const CLIENTS_PER_SERVER = 4;
const PACE_MS = 200;
const COUNTERS_PER_CLIENT = 4;
const INITIAL_KEYS = 200;
const KEYS_PER_READ = 500;

const expectedAt = (key: string): string => `value of ${key}`;

/** A counter that only one client increments. Its value is always between these bounds. */
interface Counter {
  readonly key: string;
  /** The last acknowledged value. */
  least: number;
  /** The number of increments sent, including those with an unknown outcome. */
  most: number;
}

export class Writes {
  readonly #run: Run;
  readonly #random: Prng;
  /** Keys that were written once and acknowledged. */
  readonly #keys: string[] = [];
  #verified = 0;

  constructor(run: Run, random: Prng) {
    this.#run = run;
    this.#random = random;
  }

  get count(): number {
    return this.#keys.length;
  }

  /** Puts keys into every shard, and then starts the clients. */
  async start(): Promise<void> {
    const keys = Array.from({ length: INITIAL_KEYS }, (_, at) => `initial:${at}`);
    const words = ['MSET', ...keys.flatMap((key) => [key, expectedAt(key)])];
    await this.#run.eventually('the initial MSET', () => this.#run.ask('a', words));
    this.#keys.push(...keys);
    for (const server of NAMES_WITH_SPARE) {
      for (let at = 1; at <= CLIENTS_PER_SERVER; at++) {
        this.#run.spawn(() => this.#work(server, `${server}${at}`));
      }
    }
  }

  /** Reads the keys that were acknowledged since the last call. */
  async verifyNew(): Promise<void> {
    for (const end = this.#keys.length; this.#verified < end;) {
      const keys = this.#keys.slice(this.#verified, Math.min(end, this.#verified + KEYS_PER_READ));
      const server = this.#random.pick(NAMES_WITH_SPARE);
      const read = () => this.#run.ask(server, ['MGET', ...keys]);
      const values = (await this.#run.eventually(`MGET at ${server}`, read)) as readonly Shown[];
      for (const [at, key] of keys.entries()) check(server, key, values[at]);
      this.#verified += keys.length;
    }
  }

  async verifyAll(): Promise<void> {
    this.#verified = 0;
    await this.verifyNew();
  }

  async #work(server: Name, client: string): Promise<void> {
    const connection = this.#run.connect(server);
    const counters = Array.from({ length: COUNTERS_PER_CLIENT }, (_, at): Counter => {
      return { key: `counter:${client}:${at}`, least: 0, most: 0 };
    });
    for (let n = 1; ; n++) {
      await this.#run.sleep(PACE_MS);
      const key = `key:${client}:${n}`;
      if ((await connection.ask(['SET', key, expectedAt(key)])) === 'OK') this.#keys.push(key);
      await increment(connection, this.#random.pick(counters));
      await this.#readBack(connection);
    }
  }

  /** Reads the newest key, which another server may have acknowledged, or any older one. */
  async #readBack(connection: Connection): Promise<void> {
    const key = this.#random.bernoulli(1, 2) ? this.#keys.at(-1) : this.#random.pick(this.#keys);
    const reply = await connection.ask(['GET', key as string]);
    if (!(reply instanceof Error)) check(connection.server, key as string, reply);
  }
}

function check(server: Name, key: string, value: Shown | undefined): void {
  if (value === expectedAt(key)) return;
  throw new Error(`lost write: ${key} was acknowledged, and ${server} returns ${value}`);
}

async function increment(connection: Connection, counter: Counter): Promise<void> {
  const { key, least } = counter;
  counter.most++;
  const reply = await connection.ask(['INCR', key]);
  if (typeof reply !== 'number') return;
  if (reply <= least) throw new Error(`lost write: INCR ${key} returned ${reply} after ${least}`);
  if (reply > counter.most) {
    throw new Error(`duplicated write: ${key} is ${reply} after ${counter.most} increments`);
  }
  counter.least = reply;
}
