import * as fc from 'fast-check';
import { test } from 'tap';
import { MESSAGE_KINDS } from '../../../actors/message-kinds.js';
import type { Envelope } from '../../../actors/ports.js';
import {
  BadFrame,
  FRAME_BYTES_MAX,
  FrameReader,
  frameOf,
  MESSAGE,
} from '../../../src/runtime/gateway/frames.js';
import { MessageReader, MessageWriter } from '../../../src/runtime/gateway/messages.js';
import { inPieces } from '../../pieces.js';

const name = fc.oneof(fc.constantFrom('a', 'b', 'counter'), fc.string({ minLength: 1 }));
const envelope: fc.Arbitrary<Envelope> = fc.record({
  from: name,
  to: name,
  kind: fc.constantFrom(...MESSAGE_KINDS),
  rpc: fc.constantFrom('none', 'request', 'reply'),
  incarnation: fc.integer({ min: 0, max: 65_535 }),
  correlation: fc.maxSafeNat(),
  payload: fc.uint8Array({ maxLength: 200 }),
});

/** Two ends of a lane; what is written at one has arrived at the other, in those pieces. */
function lane(limitBytes = FRAME_BYTES_MAX) {
  const got: Envelope[] = [];
  const writer = new MessageWriter();
  const reader = new MessageReader((message) =>
    got.push({ ...message, payload: new Uint8Array(message.payload) }),
  );
  const frames = new FrameReader((body) => reader.read(body));
  frames.limitBytes = limitBytes;
  const move = (lengths: Iterator<number>): void => {
    while (writer.sizeBytes > 0) {
      for (const part of writer.take(1 + (lengths.next().value as number))) {
        // A piece is a buffer of its own here, as what a socket delivers is.
        for (const piece of inPieces(part, lengths)) frames.read(Buffer.from(piece));
      }
    }
  };
  return { writer, reader, frames, got, move };
}

function* forever(lengths: readonly number[]): Generator<number, never> {
  for (;;) yield* lengths;
}

test('gateway: messages arrive intact and in order, however the stream is split', async (t) => {
  const lengths = fc.array(fc.integer({ min: 1, max: 3000 }), { minLength: 1 });
  await fc.assert(
    fc.property(fc.array(envelope, { maxLength: 60 }), lengths, (sent, cuts) => {
      const { writer, got, move } = lane();
      for (const message of sent) writer.add(message, message.from, message.to);
      move(forever(cuts));
      t.same(got, sent);
    }),
    { numRuns: 100 },
  );
});

test('gateway: more names than the name table holds, and messages of all sizes', (t) => {
  const { writer, got, move } = lane();
  const plain = { kind: 'custom', rpc: 'none', incarnation: 1, correlation: 0 } as const;
  for (let at = 0; at < 10_000; at++) {
    writer.add({ ...plain, payload: Uint8Array.of(at) }, `client-${at % 5000}`, 'counter');
  }
  move(forever([65_536]));
  t.ok(
    got.every(({ from, payload }, at) => from === `client-${at % 5000}` && payload[0] === at % 256),
  );
  t.equal(got.length, 10_000);
  for (const sizeBytes of [0, 16 * 1024, 16 * 1024 + 1, 65_536, 3_000_000]) {
    const payload = new Uint8Array(sizeBytes).fill(7);
    writer.add({ ...plain, payload }, 'a', 'b');
    move(forever([65_536, 100]));
    t.equal(Buffer.compare(got.at(-1)?.payload as Uint8Array, payload), 0, `${sizeBytes} bytes`);
  }
  t.end();
});

test('gateway: an oversized frame is refused by its length prefix', (t) => {
  const { frames } = lane(4096);
  const head = Buffer.alloc(4);
  head.writeUInt32LE(0xffff_ffff);
  const refused = { message: /^invalid frame length \d+$/ };
  t.throws(() => frames.read(head), refused);
  t.throws(() => lane(4096).frames.read(Buffer.from('GET / HTTP/1.1\r\n\r\n')), refused);
  t.throws(() => lane().frames.read(Buffer.alloc(4)), refused, 'nor has one no body');
  t.end();
});

test('gateway: a garbage frame closes the connection without crashing the process', async (t) => {
  const frame = fc.tuple(fc.integer({ min: 0, max: 8 }), fc.uint8Array({ maxLength: 40 }));
  await fc.assert(
    fc.property(fc.array(frame, { maxLength: 10 }), (garbage) => {
      const { frames } = lane();
      try {
        for (const [type, body] of garbage) frames.read(Buffer.from(frameOf(type, body)));
      } catch (error) {
        t.type(error, BadFrame);
      }
    }),
  );
});

test('gateway: a message kind from a later version is counted and skipped', (t) => {
  const { writer, reader, frames, got, move } = lane();
  const plain = { kind: 'custom', rpc: 'none', incarnation: 1, correlation: 0 } as const;
  writer.add({ ...plain, payload: Uint8Array.of(1) }, 'a', 'b');
  move(forever([100]));
  const later = new Uint8Array(15);
  later[0] = 255;
  later[5] = 1;
  frames.read(Buffer.from(frameOf(MESSAGE, later)));
  frames.read(Buffer.from(frameOf(200, later)));
  writer.add({ ...plain, payload: Uint8Array.of(2) }, 'a', 'b');
  move(forever([100]));
  t.same(
    got.map(({ payload }) => payload[0]),
    [1, 2],
  );
  t.equal(reader.unknownCount, 1, 'a frame of a later type is no message');
  t.end();
});
