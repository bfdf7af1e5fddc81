/**
 * Clients of the page's own, which use the store while somebody wants to see whether it keeps its
 * word: they put and get a few keys, and what they asked and were told is shown and checked. Who
 * gets no answer asks again; a put has a number, under which the store executes it once.
 */

import type { Micros } from '../../actors/ports.js';
import type { HistoryOperation } from '../sim/history.js';
import { sleep, unixMs } from '../timers.js';
import { CommandClient } from './command-client.js';
import type { CommandPort } from './live-protocol.js';

export const WITNESSES = 3;
/**
 * What the keys of a time end with. Names that differ in this bit are half of all slots apart:
 * where two groups have the shards, each has one key, and whoever kills a leader sees clients wait.
 */
const KEYS = ['a', 'c'];
/** After so many operations come keys that nobody has used: the history of a key is a whole one. */
const OPERATIONS_OF_KEYS = 500;
/** Between two operations of a client, so that the store hardly notices them. */
const THINK_MS = 60;
const AGAIN_MS = 100;
const NANOS = 1_000;

export interface WitnessesOptions {
  readonly port: CommandPort;
  readonly now: () => Micros;
  /** Called when an operation has begun, and again when it has its answer. */
  readonly onOperation: (operation: HistoryOperation) => void;
}

type Asked = Pick<HistoryOperation, 'client' | 'op' | 'key' | 'value'>;

export class Witnesses {
  readonly #options: WitnessesOptions;
  readonly #clients: readonly CommandClient[];
  /** No key or session of another time begins so. */
  readonly #run = `page:${unixMs().toString(36)}`;
  #count = 0;
  #isOver = false;

  constructor(options: WitnessesOptions) {
    this.#options = options;
    this.#clients = Array.from({ length: WITNESSES }, () => new CommandClient(options.port));
    for (const [at, client] of this.#clients.entries()) void this.#use(client, `client-${at + 1}`);
  }

  /** What is under way gets no answer any more. */
  stop(): void {
    this.#isOver = true;
    for (const client of this.#clients) client.close();
  }

  async #use(client: CommandClient, name: string): Promise<void> {
    for (let number = 1; !this.#isOver; number++) {
      const generation = Math.floor(this.#count++ / OPERATIONS_OF_KEYS);
      const key = `${this.#run}:${generation}:${KEYS[number % KEYS.length]}`;
      if (number % 3 === 0) {
        const value = `${name}.${number}`;
        const session = ['CONCLAVE.SESSION', `${this.#run}:${name}`, number];
        const words = [...session, 'SET', key, value];
        await this.#tell(client, { client: name, op: 'put', key, value }, words);
      } else await this.#tell(client, { client: name, op: 'get', key }, ['GET', key]);
      await sleep(THINK_MS);
    }
  }

  async #tell(
    client: CommandClient,
    asked: Asked,
    words: readonly (string | number)[],
  ): Promise<void> {
    const { now, onOperation } = this.#options;
    const call = now() * NANOS;
    onOperation({ ...asked, result: null, call, return: null });
    const reply = await this.#answer(client, words);
    if (reply === undefined) return;
    const read = asked.op === 'get' ? { value: reply === '(nil)' ? null : reply } : {};
    onOperation({ ...asked, result: { ok: true, ...read }, call, return: now() * NANOS });
  }

  /** Asks until there is an answer; undefined when nobody waits for it any more. */
  async #answer(
    client: CommandClient,
    words: readonly (string | number)[],
  ): Promise<string | undefined> {
    while (!this.#isOver) {
      try {
        return await client.words(words);
      } catch {
        await sleep(AGAIN_MS);
      }
    }
    return undefined;
  }
}
