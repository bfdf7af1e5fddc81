/**
 * Clients that subscribe and publish at random, identically on two servers. After each command,
 * every client sends a `PING` with a unique marker to collect the messages received so far.
 */

import { once } from 'node:events';
import type { Duplex } from 'node:stream';
import type { Prng } from '../../../../src/runtime/random/prng.js';
import { commandBytes } from '../../../../src/services/redis/protocol/resp-client.js';
import type { SocketServer } from './deep-pipelines.js';

const CHANNELS = ['a', 'b', 'news.1', 'news.2', '', 'bin\r\n\xff'];
const PATTERNS = ['*', 'news.*', 'a', 'n?ws.[12]', '', '\\a', 'nothing'];
const MESSAGES = ['', 'hello', '\x00\r\n', 'x'.repeat(20_000)];

const SUBSCRIBING = [
  ...['subscribe CHANNEL CHANNEL', 'subscribe CHANNEL', 'psubscribe PATTERN', 'ssubscribe CHANNEL'],
  ...['unsubscribe CHANNEL', 'punsubscribe PATTERN PATTERN', 'sunsubscribe CHANNEL', 'unsubscribe'],
  ...['punsubscribe', 'sunsubscribe', 'ping', 'ping MESSAGE', 'get k', 'nosuch', 'subscribe'],
  ...['reset', 'echo MESSAGE', 'publish', 'client getname', 'select x'],
];
const PUBLISHING = [
  ...['publish CHANNEL MESSAGE', 'publish CHANNEL MESSAGE', 'publish CHANNEL MESSAGE'],
  ...['spublish CHANNEL MESSAGE', 'pubsub numpat', 'pubsub numsub CHANNEL CHANNEL'],
  ...['pubsub channels', 'pubsub channels PATTERN', 'pubsub shardchannels PATTERN'],
  ...['pubsub shardnumsub CHANNEL', 'pubsub numsub', 'pubsub nosuch', 'pubsub numpat MESSAGE'],
  ...['multi;publish CHANNEL MESSAGE;get k;publish CHANNEL MESSAGE;exec', 'set k MESSAGE'],
];

/** In Redis their order is that of a hash table. */
const UNORDERED = /^(p|s|)unsubscribe$|^pubsub (shard|)channels/;

type Words = readonly string[];

interface Step {
  readonly client: number;
  readonly line: string;
  readonly commands: readonly Words[];
}

function draw(random: Prng, clients: number): Step {
  const one = (from: readonly string[]): string => from[random.below(from.length)] as string;
  const client = random.bernoulli(1, 2) ? 0 : 1 + random.below(clients - 1);
  const line = one(client === 0 ? PUBLISHING : SUBSCRIBING);
  const drawn: Readonly<Record<string, Words>> = {
    CHANNEL: CHANNELS,
    PATTERN: PATTERNS,
    MESSAGE: MESSAGES,
  };
  const commands = line.split(';').map((command) => {
    return command.split(' ').map((word) => (drawn[word] === undefined ? word : one(drawn[word])));
  });
  return { client, line, commands };
}

class Listener {
  readonly #socket: Duplex;
  #text = '';
  #count = 0;

  constructor(socket: Duplex) {
    this.#socket = socket;
    socket.on('data', (bytes: Buffer) => {
      this.#text += bytes.toString('latin1');
    });
  }

  /** Sends the commands, and returns everything received up to their last reply. */
  async exchange(commands: readonly Words[]): Promise<string> {
    const word = `<${++this.#count}>`;
    const all = [...commands, ['ping', word]].map((words) => {
      return commandBytes(words.map((it) => Buffer.from(it, 'latin1')));
    });
    this.#socket.write(Buffer.concat(all));
    while (!this.#text.endsWith(`${word}\r\n`)) await once(this.#socket, 'data');
    const text = this.#text;
    this.#text = '';
    return text;
  }
}

async function connect(server: SocketServer, clients: number): Promise<readonly Listener[]> {
  const listeners: Listener[] = [];
  for (let at = 0; at < clients; at++) listeners.push(new Listener(await server.open()));
  return listeners;
}

const CLIENTS = 4;

/** The first difference, or undefined. */
export async function compareSubscribers(
  servers: readonly [SocketServer, SocketServer],
  steps: number,
  random: Prng,
): Promise<string | undefined> {
  const [ours, redis] = [await connect(servers[0], CLIENTS), await connect(servers[1], CLIENTS)];
  // The servers describe themselves differently, so these replies are not compared.
  await Promise.all([ours, redis].map((all) => all[1]?.exchange([['hello', '3']])));
  for (let left = steps; left > 0; left--) {
    const { client, line, commands } = draw(random, CLIENTS);
    for (const [at, listener] of [client, ...ours.keys()].entries()) {
      const given = at === 0 ? commands : [];
      const texts = await Promise.all([ours, redis].map((all) => all[listener]?.exchange(given)));
      // Any of a client's patterns that fit a channel may be told first, too.
      const isUnordered = at === 0 ? UNORDERED.test(line) : texts[0]?.includes('pmessage');
      const [a, b] = isUnordered ? texts.map((text) => [...(text ?? '')].sort().join('')) : texts;
      if (a !== b) return JSON.stringify({ client, commands, listener, ours: a, redis: b });
    }
  }
  return undefined;
}
