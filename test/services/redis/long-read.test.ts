/** Reading a long value in chunks while other clients write. */
import { test } from 'tap';
import type { Done } from '../../../actors/rsm/requests.js';
import { ShardBatch } from '../../../src/services/redis/requests/shard-batch.js';
import type { Store } from '../../../src/services/redis/requests/store.js';
import { LIMITS } from '../../../src/services/redis/store/errors.js';
import { RedisMachine } from '../../../src/services/redis/store/redis-machine.js';
import { decodeReply } from '../../../src/services/redis/store/reply.js';
import { encodeCommand } from '../../../src/services/redis/store/request.js';

const CONTEXT = { index: 1, timeMicros: 1, nowMicros: 1 };
const LENGTH = LIMITS.valueBytes + 1;

/** `OLD` and `NEW` stand for long values. */
function commandOf(line: string, database = 0): Uint8Array {
  const argv = line.split(' ').map((word) => {
    return /^(OLD|NEW)$/.test(word) ? Buffer.alloc(LENGTH, word[0]) : Buffer.from(word);
  });
  return encodeCommand(argv, 0, database, true);
}

/** The letters in the replies to `GET long`, `GET short`; the change comes after so many asks. */
function read(change: readonly string[], asks: number): readonly string[] {
  const machine = new RedisMachine();
  machine.applyRequest(commandOf('MSET long OLD short O next NEW'), CONTEXT);
  machine.applyRequest(commandOf('MSET long NEW short N', 1), CONTEXT);
  let left = asks;
  const ask = (_kind: string, query: Uint8Array, done: Done): void => {
    if (left-- === 0) for (const line of change) machine.applyRequest(commandOf(line), CONTEXT);
    done({ ok: true, result: machine.read(query, CONTEXT) as Uint8Array, isRepeated: false });
  };
  const part = new ShardBatch(0);
  for (const line of ['GET long', 'GET short']) part.add(commandOf(line), true);
  while (part.isOpen) part.send({ client: { ask } } as unknown as Store, () => {});
  return [part.take(), part.take()].map((reply) => {
    const value = decodeReply(reply as Uint8Array) as Uint8Array;
    return [...'ON'].filter((letter) => value.includes(letter.charCodeAt(0))).join('');
  });
}

test('long reads: a value never mixes two versions, and later reads are not older', (t) => {
  for (const change of [
    ['MSET long NEW short N'],
    ['SWAPDB 0 1'],
    ['FLUSHALL', 'MSET long NEW short N'],
    ['DEL long', 'MSET long NEW short N'],
    ['RENAME next long', 'SET short N'],
    ['COPY next long REPLACE', 'SET short N'],
    ['SETRANGE long 0 NEW', 'SET short N'],
  ]) {
    for (const asks of [1, 3]) t.same(read(change, asks), ['N', 'N'], `${change} after ${asks}`);
  }
  t.same(read([], 1), ['O', 'O']);
  t.end();
});
