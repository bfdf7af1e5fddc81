/** `DUMP` and `RESTORE`. */
import { type Call, type Executors, isRefusal } from '../call.js';
import {
  BAD_DUMP,
  BUSY_KEY,
  DAMAGED_DUMP,
  invalidValue,
  SYNTAX_ERROR,
  valueTooLong,
} from '../errors.js';
import { EVENT } from '../key-events.js';
import { NEVER } from '../keyspace/item.js';
import type { ErrorReply, Reply } from '../reply.js';
import { claimedLengthOf, dumpOf, valueIn } from './dump-format.js';

function dump(call: Call): Reply {
  const item = call.find(1);
  return item === undefined ? null : dumpOf(item.value);
}

interface Options {
  readonly isReplacing: boolean;
  readonly isAbsolute: boolean;
}

/** `IDLETIME` and `FREQ` are validated but ignored, because keys are never evicted. */
function optionsOf(call: Call): Options | ErrorReply {
  let [isReplacing, isAbsolute] = [false, false];
  let usage: string | undefined;
  for (let at = 4; at < call.argv.length; at++) {
    const option = call.option(at);
    const hasMore = at + 1 < call.argv.length;
    if (option === 'replace') isReplacing = true;
    else if (option === 'absttl') isAbsolute = true;
    else if (hasMore && (option === 'idletime' || option === 'freq')) {
      usage ??= option;
      if (usage !== option) return SYNTAX_ERROR;
      const given = call.integer(++at);
      if (isRefusal(given)) return given;
      if (option === 'idletime' && given < 0) return invalidValue('IDLETIME', 'must be >= 0');
      if (option === 'freq' && (given < 0 || given > 255)) {
        return invalidValue('FREQ', 'must be >= 0 and <= 255');
      }
    } else return SYNTAX_ERROR;
  }
  return { isReplacing, isAbsolute };
}

function restore(call: Call): Reply {
  const options = optionsOf(call);
  if ('error' in options) return options;
  const item = call.find(1);
  if (item !== undefined && !options.isReplacing) return BUSY_KEY;
  const given = call.integer(2);
  if (isRefusal(given)) return given;
  if (given < 0) return invalidValue('TTL', 'must be >= 0');
  const payload = call.word(3);
  // The checksum and the decompression each take about one step per byte.
  call.charge?.(payload.length + Math.min(claimedLengthOf(payload), call.limits.valueBytes));
  const value = valueIn(payload, call.limits.valueBytes);
  if (value === 'damaged') return DAMAGED_DUMP;
  if (value === 'bad') return BAD_DUMP;
  if (value === 'tooLong') return valueTooLong(call.limits);
  const time = Number(given) + (options.isAbsolute ? -call.offsetMs : call.nowMs);
  const expiresMs = given === 0 ? NEVER : time;
  if (expiresMs <= call.nowMs) {
    if (item !== undefined) {
      call.space.remove(item);
      call.emit(EVENT.generic, 'del');
    }
    return 'OK';
  }
  if (item !== undefined) call.emit(EVENT.new, 'new');
  call.space.put(call.word(1), value, expiresMs);
  call.emit(EVENT.generic, 'restore');
  return 'OK';
}

export const DUMP_COMMANDS: Executors = { dump, restore };
