import { test } from 'tap';
import { VALUE_BYTES_MAX } from '../../../actors/kv/commands.js';
import { limitReply, REPLY_BYTES_MAX } from '../../../actors/rsm/reply-limit.js';
import { encodeRefused, encodeResults, payloadOfResults } from '../../../actors/rsm/wire.js';
import { PAYLOAD_BYTES_MAX } from '../../../src/runtime/gateway/messages.js';

const BYTES_MAX = 100;

/** A reply whose results have these sizes. */
function reply(...sizes: readonly (number | undefined)[]): Uint8Array {
  return encodeResults(sizes.map((it) => (it === undefined ? it : new Uint8Array(it))));
}

test('reply limit: the gateway carries the largest reply, which holds the largest value', (t) => {
  t.equal(REPLY_BYTES_MAX, PAYLOAD_BYTES_MAX);
  // The result of a read has a status and a version before the value.
  const headBytes = encodeResults([reply(9)]).length;
  t.ok(headBytes + VALUE_BYTES_MAX <= REPLY_BYTES_MAX);
  t.end();
});

test('reply limit: only a result that cannot fit alone is sent as missing', (t) => {
  const full = reply(95);
  t.equal(limitReply(full, 'flat', BYTES_MAX), full);
  t.same(limitReply(reply(1, 96, 2), 'flat', BYTES_MAX), reply(1, undefined, 2));
  t.same(limitReply(reply(1, 95), 'flat', BYTES_MAX), reply(1), 'the client asks again');
  const inParts = payloadOfResults([new Uint8Array(20_000)]);
  t.same(limitReply(inParts, 'flat', BYTES_MAX), reply(undefined));
  t.end();
});

test("reply limit: a group's reply keeps the answers of its other shards", (t) => {
  const limited = (...shards: Uint8Array[]) =>
    limitReply(encodeResults(shards), 'nested', BYTES_MAX);
  const misrouted = encodeRefused('misrouted', null);
  t.same(
    limited(misrouted, reply(1, 91), reply(2)),
    encodeResults([misrouted, reply(1, undefined), reply(2)]),
  );
  t.same(limited(reply(1), reply(90)), encodeResults([reply(1)]));
  t.same(limited(reply(1, 90)), encodeResults([reply(1)]));
  t.same(limited(reply(90), reply(1)), encodeResults([reply(90)]));
  t.end();
});
