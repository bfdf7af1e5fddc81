/** Commands that enumerate keys: `KEYS`, `SCAN`, `RANDOMKEY` and the slot queries of `CLUSTER`. */
import { bytesOf, stringOf } from '../../../../../actors/codec/byte-strings.js';
import { SLOTS, slotOf } from '../../../../../actors/shards/slots.js';
import { limit } from '../../../../../machines/limits.js';
import { type Call, type Executors, isRefusal } from '../call.js';
import { INVALID_CURSOR, INVALID_SLOT, INVALID_SLOT_OR_COUNT, SYNTAX_ERROR } from '../errors.js';
import { isEverything, matches } from '../glob.js';
import type { Item } from '../keyspace/item.js';
import type { ErrorReply, Reply } from '../reply.js';
import { type Charge, STEPS_OF_KEY } from '../work.js';

/** The default and the maximum number of keys that one `SCAN` call examines. */
const SCAN_COUNT = 10;
const SCAN_COUNT_MAX = limit('redis.scanCount', 10_000, [1, 4]);

/** Outside a script the work is not limited, but a shared thread must send its keepalives. */
function chargeOf(call: Call): Charge | undefined {
  return call.charge ?? call.progress;
}

function keys(call: Call): Reply {
  const pattern = call.word(1);
  const isAll = isEverything(pattern);
  return found(
    call,
    call.space.items(),
    (item) => isAll || matches(pattern, item.key, chargeOf(call)),
  );
}

function found(call: Call, items: Iterable<Item>, isMeant: (item: Item) => boolean): Reply[] {
  const names: Reply[] = [];
  for (const item of items) {
    chargeOf(call)?.(STEPS_OF_KEY);
    if (isMeant(item) && call.isLive(item)) names.push(item.key);
  }
  return names;
}

function randomKey(call: Call): Reply {
  for (const item of call.space.itemsFrom(call.random)) {
    chargeOf(call)?.(STEPS_OF_KEY);
    if (call.isLive(item)) return item.key;
  }
  return null;
}

interface Scan {
  count: number;
  pattern: Uint8Array | undefined;
  type: string | undefined;
}

/**
 * The cursor is the creation number of the last key examined, and the scan runs from newest to
 * oldest. A key that exists for the whole scan keeps its number and is always returned. Keys
 * created during the scan have higher numbers and are skipped.
 */
function scan(call: Call): Reply {
  const cursor = cursorOf(call.word(1));
  if (cursor === undefined) return INVALID_CURSOR;
  const options = scanOptions(call);
  if ('error' in options) return options;
  const names: Reply[] = [];
  let left = Math.min(options.count, SCAN_COUNT_MAX());
  let last: Item | undefined;
  for (const item of call.space.scan(cursor)) {
    if (left-- === 0) return [bytesOf(String(call.space.cursorAt(last as Item))), names];
    last = item;
    chargeOf(call)?.(STEPS_OF_KEY);
    if (isScanned(call, item, options) && call.isLive(item)) names.push(item.key);
  }
  return [bytesOf('0'), names];
}

function isScanned(call: Call, { key }: Item, { pattern, type }: Scan): boolean {
  if (pattern !== undefined && !matches(pattern, key, chargeOf(call))) return false;
  return type === undefined || type === 'string';
}

/** Parses a cursor as C's `strtoul` does. */
function cursorOf(word: Uint8Array): number | undefined {
  const [text = ''] = stringOf(word.subarray(0, 32)).split('\0');
  if (!/^(?:[+-]?\d+)?$/.test(text)) return undefined;
  if (BigInt(text.replace(/^[+-]/, '')) >= 2n ** 64n) return undefined;
  const cursor = Number(text);
  return cursor < 0 ? Number.MAX_SAFE_INTEGER : cursor;
}

function scanOptions(call: Call): Scan | ErrorReply {
  const scan: Scan = { count: SCAN_COUNT, pattern: undefined, type: undefined };
  for (let at = 2; at < call.argv.length; at += 2) {
    const option = call.option(at);
    if (at + 1 >= call.argv.length) return SYNTAX_ERROR;
    if (option === 'count') {
      const count = call.integer(at + 1);
      if (isRefusal(count)) return count;
      if (count < 1) return SYNTAX_ERROR;
      scan.count = Number(count);
    } else if (option === 'match') {
      const pattern = call.word(at + 1);
      scan.pattern = isEverything(pattern) ? undefined : pattern;
    } else if (option === 'type') scan.type = call.option(at + 1);
    else return SYNTAX_ERROR;
  }
  return scan;
}

/** `CLUSTER COUNTKEYSINSLOT` and `CLUSTER GETKEYSINSLOT`. */
function cluster(call: Call): Reply {
  const verb = stringOf(call.word(1).subarray(0, 32)).toLowerCase();
  if (verb === 'countkeysinslot' && call.argv.length === 3) {
    const slot = call.integer(2);
    if (isRefusal(slot)) return slot;
    return slot < 0 || slot >= SLOTS ? INVALID_SLOT : keysInSlot(call, Number(slot)).length;
  }
  if (verb !== 'getkeysinslot' || call.argv.length !== 4) return SYNTAX_ERROR;
  const slot = call.integer(2);
  if (isRefusal(slot)) return slot;
  const count = call.integer(3);
  if (isRefusal(count)) return count;
  if (slot < 0 || slot >= SLOTS || count < 0) return INVALID_SLOT_OR_COUNT;
  return keysInSlot(call, Number(slot)).slice(0, Number(count));
}

/** Scans all keys. These queries are too rare to justify an index by slot. */
function keysInSlot(call: Call, slot: number): Reply[] {
  return found(call, call.space.items(), ({ key }) => slotOf(key) === slot);
}

export const SCAN_COMMANDS: Executors = { keys, randomkey: randomKey, scan, cluster };
