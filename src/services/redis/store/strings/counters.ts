/** Commands that treat a string as a number: `INCR`, `DECR` and their variants. */
import { stringOf } from '../../../../../actors/codec/byte-strings.js';
import { type Call, type Executors, isRefusal } from '../call.js';
import { NOT_A_FLOAT, NOT_AN_INTEGER, NOT_FINITE, OVERFLOW, UNDERFLOW } from '../errors.js';
import { addIntegers, INT64_MIN, type Integer, parseInteger, smallest } from '../integers.js';
import { EVENT } from '../key-events.js';
import { type Item, NEVER } from '../keyspace/item.js';
import type { Reply } from '../reply.js';
import { STEPS_OF_DIGIT } from '../work.js';
import {
  addLongDoubles,
  digitsOf,
  formatLongDouble,
  parseLongDouble,
  TEXT_LENGTH_MAX,
} from './long-double.js';

function add(call: Call, amount: Integer): Reply {
  const item = call.find(1);
  const before = item === undefined ? 0 : parseInteger(item.value);
  if (before === undefined) return NOT_AN_INTEGER;
  const sum = addIntegers(before, amount);
  if (sum === undefined) return OVERFLOW;
  replace(call, item, String(sum), 'incrby');
  return sum;
}

function incrBy(call: Call): Reply {
  const amount = call.integer(2);
  return isRefusal(amount) ? amount : add(call, amount);
}

function decrBy(call: Call): Reply {
  const amount = call.integer(2);
  if (isRefusal(amount)) return amount;
  if (amount === INT64_MIN) return UNDERFLOW;
  return add(call, typeof amount === 'number' ? -amount : smallest(-amount));
}

function incrByFloat(call: Call): Reply {
  const item = call.find(1);
  if (Math.max(item?.length ?? 0, call.word(2).length) >= TEXT_LENGTH_MAX) return NOT_A_FLOAT;
  const [stored, given] = [item === undefined ? '0' : stringOf(item.value), stringOf(call.word(2))];
  call.charge?.(STEPS_OF_DIGIT * (digitsOf(stored) + digitsOf(given)));
  const [before, amount] = [parseLongDouble(stored), parseLongDouble(given)];
  if (before === undefined || amount === undefined) return NOT_A_FLOAT;
  if (before === 'infinite' || amount === 'infinite') return NOT_FINITE;
  const sum = addLongDoubles(before, amount);
  return sum === undefined ? NOT_FINITE : replace(call, item, formatLongDouble(sum), 'incrbyfloat');
}

/** Replaces the value and keeps the expiry time. */
function replace(call: Call, item: Item | undefined, text: string, name: string): Uint8Array {
  const value = Uint8Array.from(text, (digit) => digit.charCodeAt(0));
  call.space.put(call.word(1), value, item === undefined ? NEVER : call.space.expiryOf(item));
  call.emit(EVENT.string, name);
  return value;
}

export const COUNTER_COMMANDS: Executors = {
  incr: (call) => add(call, 1),
  decr: (call) => add(call, -1),
  incrby: incrBy,
  decrby: decrBy,
  incrbyfloat: incrByFloat,
};
