/** Commands on substrings: `GETRANGE` and `SETRANGE`. */
import { type Call, type Executors, isRefusal } from '../call.js';
import { OFFSET_OUT_OF_RANGE, stringTooLong } from '../errors.js';
import { EVENT } from '../key-events.js';
import type { Reply } from '../reply.js';

const EMPTY = new Uint8Array();

function getRange(call: Call): Reply {
  const first = call.integer(2);
  if (isRefusal(first)) return first;
  const last = call.integer(3);
  if (isRefusal(last)) return last;
  const item = call.find(1);
  if (item === undefined || item.length === 0) return EMPTY;
  if (first < 0 && last < 0 && first > last) return EMPTY;
  const { length } = item;
  const start = Math.max(0, first < 0 ? length + Number(first) : Number(first));
  const end = Math.max(0, last < 0 ? length + Number(last) : Number(last));
  if (start > end || start >= length) return EMPTY;
  return item.value.subarray(start, Math.min(end, length - 1) + 1);
}

function setRange(call: Call): Reply {
  const offset = call.integer(2);
  if (isRefusal(offset)) return offset;
  if (offset < 0) return OFFSET_OUT_OF_RANGE;
  const item = call.find(1);
  const bytes = call.word(3);
  return bytes.length === 0 ? (item?.length ?? 0) : extend(call, Number(offset), bytes, 'setrange');
}

/** Writes bytes at an offset, extending the value if necessary. Keeps the expiry time. */
export function extend(call: Call, offset: number, bytes: Uint8Array, name: string): Reply {
  const { limits } = call;
  if (offset + bytes.length > limits.valueBytes) return stringTooLong(limits);
  const { length } = call.space.overwrite(call.word(1), offset, bytes);
  call.emit(EVENT.string, name);
  return length;
}

export const RANGE_COMMANDS: Executors = {
  getrange: getRange,
  substr: getRange,
  setrange: setRange,
};
