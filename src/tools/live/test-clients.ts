/**
 * Test clients that the user can start from the visualizer. They put and get a few keys, and their
 * operations are drawn and checked for linearizability. They retry until they get a reply. Each put
 * carries a session sequence number, so the store applies it only once.
 */

import type { Micros } from '../../../actors/ports.js';
import { performance, sleep, unixMs } from '../../runtime/support/timers.js';
import type { HistoryOperation } from '../sim/history.js';
import { CommandClient } from './command-client.js';
import type { CommandPort } from './live-protocol.js';
import type { Words } from './requests.js';

export const TEST_CLIENTS = 3;
/**
 * The key suffixes. They hash to slots half the slot range apart, so with two groups each owns one
 * key, and killing either leader visibly delays the clients.
 */
const KEYS = ['a', 'c'];
/** Switch to fresh keys after this many operations, so that each key's history stays complete. */
const OPERATIONS_OF_KEYS = 500;
/** The pause between a client's operations, which keeps the load on the store negligible. */
const THINK_MS = 60;
const RETRY_MS = 100;
/** After a stop, the clients wait this long for an unavailable store. Their keys then stay. */
const CLEANUP_MS_MAX = 60_000;
const NANOS = 1_000;

export interface TestClientsOptions {
  readonly port: CommandPort;
  readonly now: () => Micros;
  /** Called when an operation starts, and again when its reply arrives. */
  readonly onOperation: (operation: HistoryOperation) => void;
}

type Asked = Pick<HistoryOperation, 'client' | 'op' | 'key' | 'value'>;

export class TestClients {
  readonly #options: TestClientsOptions;
  readonly #clients: readonly CommandClient[];
  /** A prefix that makes this run's keys and sessions unique. */
  readonly #run = `page:${unixMs().toString(36)}`;
  #count = 0;
  readonly #loops: readonly Promise<void>[];
  readonly #keys = new Set<string>();
  /** Infinity until the clients are stopped. */
  #deadlineMs = Infinity;

  constructor(options: TestClientsOptions) {
    this.#options = options;
    this.#clients = Array.from({ length: TEST_CLIENTS }, () => new CommandClient(options.port));
    this.#loops = this.#clients.map((client, at) => this.#use(client, `client-${at + 1}`));
  }

  /** Stops the clients, and deletes their keys. Resolves with a message for the user. */
  async stop(): Promise<string> {
    this.#deadlineMs = performance.now() + CLEANUP_MS_MAX;
    // A put that is still in flight would create its key again.
    await Promise.all(this.#loops);
    const [first] = this.#clients as [CommandClient];
    const replies = await Promise.all(
      [...this.#keys].map((key) => this.#send(first, ['DEL', key])),
    );
    for (const client of this.#clients) client.close();
    if (!replies.includes(undefined)) return 'stopped the test clients, and deleted their keys';
    const advice = `delete the keys ${this.#run}:* later`;
    return `stopped the test clients, but the store is unavailable; ${advice}`;
  }

  async #use(client: CommandClient, name: string): Promise<void> {
    for (let number = 1; this.#deadlineMs === Infinity; number++) {
      const generation = Math.floor(this.#count++ / OPERATIONS_OF_KEYS);
      const key = `${this.#run}:${generation}:${KEYS[number % KEYS.length]}`;
      if (number % 3 === 0) {
        this.#keys.add(key);
        const value = `${name}.${number}`;
        const session = ['CONCLAVE.SESSION', `${this.#run}:${name}`, number];
        const words = [...session, 'SET', key, value];
        await this.#perform(client, { client: name, op: 'put', key, value }, words);
      } else await this.#perform(client, { client: name, op: 'get', key }, ['GET', key]);
      await sleep(THINK_MS);
    }
  }

  async #perform(client: CommandClient, asked: Asked, words: Words): Promise<void> {
    const { now, onOperation } = this.#options;
    const call = now() * NANOS;
    onOperation({ ...asked, result: null, call, return: null });
    const reply = await this.#send(client, words);
    if (reply === undefined) return;
    const read = asked.op === 'get' ? { value: reply === '(nil)' ? null : reply } : {};
    onOperation({ ...asked, result: { ok: true, ...read }, call, return: now() * NANOS });
  }

  /** Retries until there is a reply. Returns undefined if the cleanup has timed out. */
  async #send(client: CommandClient, words: Words): Promise<string | undefined> {
    while (performance.now() < this.#deadlineMs) {
      const reply = await client.words(words).catch(() => undefined);
      if (reply !== undefined) return reply;
      await sleep(RETRY_MS);
    }
    return undefined;
  }
}
