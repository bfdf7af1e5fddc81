import { deepStrictEqual } from 'node:assert';
import { test } from 'tap';
import { stream } from '../../../src/runtime/random/prng.js';
import { encodeStructured } from '../../../src/runtime/structured/structured.js';
import {
  FLAT_BYTES_MAX,
  writeFlatEvent,
} from '../../../src/services/system/messaging/flat-events.js';
import {
  decodeMessage,
  encodeMessage,
  LOSSLESS,
  labelOf,
} from '../../../src/services/system/messaging/messages.js';

const FLAT = [0, 31, 32, 127, 128, 255, 256, 65_535, 65_536, 2 ** 32 - 1, true, false, '', 'a'];
const OTHER = [-0, -1, 0.5, 2 ** 32, Number.NaN, null, undefined, 'é', 'x'.repeat(32), [], {}, 1n];
const KEYS = ['__proto__', 'constructor', 'toJSON', '7', 'é', 'k'.repeat(31), 'k'.repeat(32)];

test('messages: a flat event has the bytes of the general encoding', async (t) => {
  const random = stream(1, 'events');
  let flatCount = 0;
  for (let count = 0; count < 2000; count++) {
    const fields = Array.from({ length: random.below(18) }, (_, at) => [
      random.bernoulli(1, 20) ? random.pick(KEYS) : `f${at}`,
      random.pick<unknown>(random.bernoulli(1, 20) ? OTHER : FLAT),
    ]);
    const event = { type: 't', ...Object.fromEntries(fields) };
    if (writeFlatEvent(event, new Uint8Array(FLAT_BYTES_MAX)) !== undefined) flatCount++;
    const body = encodeMessage('event', event).subarray(4);
    deepStrictEqual([...body], [...encodeStructured(event, LOSSLESS)], String(fields));
  }
  t.ok(flatCount > 500 && flatCount < 1500);
});

test('messages: a label has up to 60 bytes of the type, in whole characters', async (t) => {
  const types = ['go', 'a'.repeat(61), `${'a'.repeat(59)}é`, 'né'];
  t.same(
    types.map((type) => labelOf(encodeMessage('event', { type }))),
    ['go', 'a'.repeat(60), 'a'.repeat(59), 'né'],
  );
});

test('messages: decoding shares no bytes with the previous or the next message', async (t) => {
  const payloadOf = (byte: number) =>
    encodeMessage('event', { type: 't', data: Uint8Array.of(byte) });
  const first = decodeMessage(payloadOf(1));
  t.equal(decodeMessage(payloadOf(1).subarray(0, -1)), undefined);
  decodeMessage(payloadOf(2));
  t.same(first?.event['data'], Uint8Array.of(1));
});

test('flat events: a getter that sends another event does not change its own', async (t) => {
  const event = {
    type: 'outer',
    get id() {
      return encodeMessage('event', { type: 'audit', no: 9 }).length > 0;
    },
  };
  t.same(decodeMessage(encodeMessage('event', event))?.event, { type: 'outer', id: true });
});
