/**
 * A client that verifies the server's replies during a benchmark, because the load generator does
 * not verify them. The client periodically sends 100 pipelined commands on its own keys, which adds
 * almost nothing to the measured load.
 */

import { once } from 'node:events';
import { connect } from 'node:net';
import type { Duplex } from 'node:stream';
import { setImmediate as nextRound, setTimeout as sleep } from 'node:timers/promises';
import { commandBytes } from '../../src/services/redis/protocol/resp-client.js';

const KEYS = 50;
/** One round runs per this many load operations, so the check adds 1% to the load. */
const OPERATIONS_PER_ROUND = 200 * KEYS;
const PAUSE_MS = 250;
/** The reply timeout. It is longer than any of the servers takes to reply with an error. */
const ANSWER_MS = 20_000;

interface Exchange {
  readonly words: readonly string[];
  readonly reply: string;
}

/** Runs `checkAnswers` against a port, with enough rounds for a load of `operations`. */
export async function checkPort(
  port: number,
  operations: number,
  over: AbortSignal,
): Promise<number> {
  const socket = connect({ port, host: '127.0.0.1', noDelay: true });
  await once(socket, 'connect');
  try {
    return await checkAnswers(socket, Math.ceil(operations / OPERATIONS_PER_ROUND), over);
  } finally {
    socket.destroy();
  }
}

/**
 * Runs up to `rounds` rounds, and at least one, stopping when `over` is aborted. Resolves with the
 * number of replies checked. Rejects at the first reply that is wrong or out of order.
 */
export async function checkAnswers(
  socket: Duplex,
  rounds: number,
  over: AbortSignal,
): Promise<number> {
  let text = '';
  let changed = (): void => {};
  socket.on('data', (chunk: Buffer) => {
    text += chunk.toString('latin1');
    changed();
  });
  socket.on('error', () => {});
  let count = 0;
  for (let round = 1; round === 1 || (round <= rounds && !over.aborted); round++) {
    const exchanges = exchangesOf(round);
    const expected = exchanges.map(({ reply }) => reply).join('');
    const isAnswered = new Promise<void>((resolve) => {
      changed = () => {
        if (text.length >= expected.length || !expected.startsWith(text)) resolve();
      };
    });
    for (const { words } of exchanges) {
      socket.write(commandBytes(words));
      // Writes in one event loop iteration are sent together, so yield to split the pipeline.
      if (words[0] === 'GET') await nextRound();
    }
    await Promise.race([isAnswered, sleep(ANSWER_MS, undefined, { ref: false })]);
    if (text !== expected) throw new Error(faultIn(text, exchanges));
    text = '';
    count += exchanges.length;
    await sleep(PAUSE_MS, undefined, { signal: over }).catch(() => {});
  }
  return count;
}

/** Sets every key to a unique value, then reads all keys back. */
function exchangesOf(round: number): readonly Exchange[] {
  return Array.from({ length: 2 * KEYS }, (_, at): Exchange => {
    const key = `answer-check:${at < KEYS ? at : at - KEYS}`;
    const value = `${key}=${round}`;
    if (at < KEYS) return { words: ['SET', key, value], reply: '+OK\r\n' };
    return { words: ['GET', key], reply: `$${value.length}\r\n${value}\r\n` };
  });
}

function faultIn(text: string, exchanges: readonly Exchange[]): string {
  let at = 0;
  for (const { words, reply } of exchanges) {
    if (!text.startsWith(reply, at)) {
      const found = JSON.stringify(text.slice(at, at + 80));
      return `wrong reply: '${words.join(' ')}' returned ${found}`;
    }
    at += reply.length;
  }
  return `unexpected extra reply: ${JSON.stringify(text.slice(at, at + 80))}`;
}
