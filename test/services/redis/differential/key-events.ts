/**
 * Compares the keyspace notifications of two servers for random commands. After each command the
 * test sets a marker key, so the events before the marker belong to that command.
 */

import { once } from 'node:events';
import type { Duplex } from 'node:stream';
import type { Prng } from '../../../../src/runtime/random/prng.js';
import { commandBytes } from '../../../../src/services/redis/protocol/resp-client.js';
import type { SocketServer } from './deep-pipelines.js';
import { RandomCommands } from './random-commands.js';
import { type Frame, FrameReader } from './resp2.js';

const latin1 = (text: string): Buffer => Buffer.from(text, 'latin1');
const LAST = 'the last';
const SET = /^__keyevent@\d+__:set$/;

class Told {
  readonly #sender: Duplex;
  readonly #listener: Duplex;
  readonly #frames = new FrameReader();

  constructor(sender: Duplex, listener: Duplex) {
    this.#sender = sender;
    this.#listener = listener;
    listener.on('data', (bytes: Buffer) => this.#frames.push(bytes));
    // The replies are compared elsewhere.
    sender.resume();
  }

  send(argv: readonly Uint8Array[]): void {
    this.#sender.write(commandBytes(argv));
  }

  async begin(events: string): Promise<void> {
    this.#listener.write(commandBytes(['PSUBSCRIBE', '__key*'].map(latin1)));
    await this.#next();
    this.send(['CONFIG', 'SET', 'notify-keyspace-events', events].map(latin1));
  }

  /** The events that the command publishes: each channel and its message. */
  async events(argv: readonly Uint8Array[]): Promise<string> {
    this.send(argv);
    this.send(['SET', LAST, ''].map(latin1));
    const events: string[] = [];
    for (;;) {
      const [, , channel = '', message = ''] = (await this.#next()).value as Buffer[];
      const event = [channel, message].map((it) => it.toString('latin1'));
      if (SET.test(String(channel)) && String(message) === LAST) return events.join('\n');
      // Each server finds at times of its own what has expired.
      const isOther = event.includes('expired') || channel.toString().endsWith(':expired');
      if (!isOther && !event.join().includes(LAST)) events.push(event.join(' '));
    }
  }

  async #next(): Promise<Frame> {
    for (;;) {
      const frame = this.#frames.next();
      if (frame !== undefined) return frame;
      await once(this.#listener, 'data');
    }
  }
}

/** The first difference, or undefined. */
export async function compareKeyEvents(
  servers: readonly [SocketServer, SocketServer],
  count: number,
  random: Prng,
): Promise<string | undefined> {
  const [ours, redis] = (await Promise.all(
    servers.map(async (server) => new Told(await server.open(), await server.open())),
  )) as [Told, Told];
  await Promise.all([ours, redis].map((it) => it.begin('KEAn')));
  const commands = new RandomCommands(random);
  for (let left = count; left > 0; left--) {
    const argv = commands.draw();
    const [a, b] = await Promise.all([ours, redis].map((it) => it.events(argv)));
    if (a === b) continue;
    const words = argv.map((word) => Buffer.from(word).toString('latin1'));
    return JSON.stringify({ words, ours: a, redis: b });
  }
  return undefined;
}
