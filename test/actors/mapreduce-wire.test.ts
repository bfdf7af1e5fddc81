import { test } from 'tap';
import {
  decodeTaskProgress,
  decodeWorkerId,
  encodeTaskProgress,
  encodeWorkerId,
  MalformedMessage,
} from '../../actors/mapreduce/wire.js';

test('wire: a progress report names the current record, if any', (t) => {
  const call = { worker: 'mr-worker-1', incarnation: 2, attempt: 'm0.1' };
  const counts = { bytes: 2 ** 33, records: 7, pairs: 8 };
  for (const progress of [counts, { ...counts, record: { input: 3, offset: 2 ** 40 } }]) {
    t.same(decodeTaskProgress(encodeTaskProgress({ ...call, progress })), { ...call, progress });
  }
  t.end();
});

test("wire: a worker's death notice must name its incarnation", (t) => {
  const lost = { worker: 'mr-worker-1', incarnation: 2 };
  t.same(decodeWorkerId(encodeWorkerId(lost)), lost);
  t.throws(() => decodeWorkerId(encodeWorkerId({ ...lost, incarnation: -1 })), MalformedMessage);
  t.throws(() => decodeWorkerId(Uint8Array.of(0xc1)), MalformedMessage);
  t.end();
});
