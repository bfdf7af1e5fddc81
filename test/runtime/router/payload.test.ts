import { test } from 'tap';
import { payloadBytes, payloadCopy } from '../../../src/runtime/router/payload.js';
import { recordBytes } from '../../../src/runtime/storage/log/actor-log.js';

test('router, storage: a payload or part that is not bytes is refused', (t) => {
  t.equal(payloadBytes([Uint8Array.of(1, 2), Buffer.from('3')]), 3);
  for (const payload of [Float64Array.of(1.5), [Uint16Array.of(256)], [new ArrayBuffer(1)], 'ab']) {
    t.throws(() => payloadBytes(payload as never), { name: 'TypeError', message: /Uint8Array/ });
    t.throws(() => payloadCopy(payload as never), { name: 'TypeError' });
    t.throws(() => recordBytes(payload as never), { name: 'TypeError', message: /Uint8Array/ });
  }
  t.end();
});
