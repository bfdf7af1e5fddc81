/** A replica packs a turn's proposals into events. Each must appear once, with its caller. */
import { test } from 'tap';
import { forEachPacked } from '../../../actors/log-cache.js';
import type { Caller } from '../../../actors/raft/clients.js';
import { commandOf } from '../../../actors/raft/entries.js';
import { proposeEvents } from '../../../actors/rsm/proposals.js';
import { encodeCommand, stamp } from '../../../actors/rsm/wire.js';

const MEBIBYTE = 1024 * 1024;
const TIME_MICROS = 123_456;
const HEAD_BYTES = encodeCommand([]).length;

function entryOf(number: number, sizeBytes: number, timeMicros: number): Uint8Array {
  const entry = encodeCommand([new Uint8Array(sizeBytes - HEAD_BYTES).fill(number)]);
  stamp(entry, 0, timeMicros);
  return entry;
}

/**
 * Proposes entries 0, 1, … of these sizes, and returns the entries of each event. An entry is
 * reported as -1 unless it has its original bytes and the turn's timestamp.
 */
function batchesOf(sizes: readonly number[]) {
  const proposals = sizes.map((sizeBytes, at) => {
    return { client: 'client', correlation: at, entry: entryOf(at, sizeBytes, 0) };
  });
  const stamped = sizes.map((sizeBytes, at) => entryOf(at, sizeBytes, TIME_MICROS));
  return proposeEvents(proposals, TIME_MICROS, 0).map((event) => {
    if (event.type !== 'propose') throw new Error(`unexpected event ${event.type}`);
    const entries: number[] = [];
    forEachPacked(event.entries, (packed) => {
      const entry = commandOf(packed) as Uint8Array;
      entries.push(stamped.findIndex((it) => Buffer.compare(it, entry) === 0));
    });
    const callers = event.waiters.map((it) => (it as Caller).correlation);
    return { count: event.count, entries, callers };
  });
}

const batch = (...entries: number[]) => ({ count: entries.length, entries, callers: entries });

test('proposals: up to 4 MiB form one event, and every entry gets the timestamp', async (t) => {
  t.strictSame(batchesOf([]), []);
  t.strictSame(batchesOf([100, 200, 100]), [batch(0, 1, 2)]);
  t.strictSame(batchesOf([2 * MEBIBYTE, 2 * MEBIBYTE]), [batch(0, 1)]);
});

test('proposals: over 4 MiB are split, and each entry is proposed once', async (t) => {
  const sizes = [3 * MEBIBYTE, 100, 3 * MEBIBYTE, 100, 3 * MEBIBYTE];
  t.strictSame(batchesOf(sizes), [batch(0, 1), batch(2, 3), batch(4)]);
});

test('proposals: an entry above the limit gets an event of its own', async (t) => {
  t.strictSame(batchesOf([5 * MEBIBYTE, 100, 5 * MEBIBYTE]), [batch(0), batch(1), batch(2)]);
});
