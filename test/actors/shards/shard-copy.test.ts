import { test } from 'tap';
import { concatenate } from '../../../actors/codec/bytes.js';
import { encodeAppend } from '../../../actors/kv/commands.js';
import { KvMachine } from '../../../actors/kv/kv-machine.js';
import { Replicated } from '../../../actors/rsm/replicated.js';
import { Sessions } from '../../../actors/rsm/sessions.js';
import { ShardCopy } from '../../../actors/shards/shard-copy.js';

const MEBIBYTE = 1024 * 1024;

test('shards: a value larger than an entry of the log moves in chunks that fit', (t) => {
  const machine = new KvMachine();
  const content = new Replicated(machine, new Sessions(1_000_000));
  for (let index = 1; index <= 3; index++) {
    machine.apply(encodeAppend('k', new Uint8Array(7 * MEBIBYTE).fill(index), false), {
      index,
      timeMicros: index,
    });
  }
  const copy = new ShardCopy(1, content);
  const pieces: Uint8Array[] = [];
  for (let isEnd = false; !isEnd; ) {
    const chunk = copy.chunk({ copy: 1, at: pieces.length, isContent: true }, false);
    if (typeof chunk === 'string') throw new Error(`chunk ${pieces.length}: ${chunk}`);
    pieces.push(chunk.bytes);
    isEnd = chunk.kind === 'contentEnd';
  }
  t.ok(pieces.length > 20 && pieces.every(({ byteLength }) => byteLength <= MEBIBYTE));
  const whole = new Replicated(new KvMachine(), new Sessions(1_000_000));
  whole.restore(0, concatenate(pieces));
  const states = [content, whole].map((it) => {
    const state = it.snapshot();
    return Buffer.from(state instanceof Uint8Array ? state : concatenate([...state]));
  });
  t.ok(states[0]?.equals(states[1] as Buffer), 'all of it');
  t.end();
});
