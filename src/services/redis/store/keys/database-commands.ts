/** Commands on whole databases, and commands that move or copy keys between databases. */
import { type Call, databaseIn, type Executors, isRefusal } from '../call.js';
import type { Space } from '../databases.js';
import {
  INT32_OUT_OF_RANGE,
  NO_FIRST_DATABASE,
  NO_SECOND_DATABASE,
  NOT_AN_INTEGER,
  SAME_OBJECT,
  SYNTAX_ERROR,
} from '../errors.js';
import { EVENT } from '../key-events.js';
import type { ErrorReply, Reply } from '../reply.js';
import { DATABASES } from '../request.js';
import { STEPS_OF_FLUSH, STEPS_OF_KEY, stepsOfKey } from '../work.js';
import { replace } from './keys.js';

function flush(isAll: boolean) {
  return (call: Call): Reply => {
    const { length } = call.argv;
    const isPlain = length === 1;
    if (!isPlain && (length > 2 || !['sync', 'async'].includes(call.option(1)))) {
      return SYNTAX_ERROR;
    }
    const flushed = isAll ? call.databases : call.space;
    const tables = call.databases.shardCount * (isAll ? DATABASES : 1);
    call.charge?.(STEPS_OF_FLUSH * tables + STEPS_OF_KEY * flushed.size);
    flushed.flush();
    call.emit(EVENT.flushed, 'flushed', 0);
    return 'OK';
  };
}

function swapDatabases(call: Call): Reply {
  const [a, b] = [call.database(1), call.database(2)];
  if (isNoNumber(a)) return NO_FIRST_DATABASE;
  if (isNoNumber(b)) return NO_SECOND_DATABASE;
  if (isRefusal(a)) return a;
  if (isRefusal(b)) return b;
  for (const index of [a, b]) chargeSwap(call, index);
  call.databases.swap(a, b, call.nowMs);
  call.emit(EVENT.flushed, 'flushed', 0);
  return 'OK';
}

/** A swap hashes every key, to record the version that the key had. */
function chargeSwap({ charge, databases }: Call, index: number): void {
  if (charge === undefined) return;
  charge(STEPS_OF_FLUSH * databases.shardCount);
  for (const item of databases.at(index).items()) charge(STEPS_OF_KEY + stepsOfKey(item.keyLength));
}

function isNoNumber(index: number | ErrorReply): boolean {
  return index === NOT_AN_INTEGER || index === INT32_OUT_OF_RANGE;
}

/** `MOVE`: moves a key to another database. */
function move(call: Call): Reply {
  const index = call.database(2);
  if (isRefusal(index)) return index;
  if (index === call.index) return SAME_OBJECT;
  const space = call.databases.at(index);
  const isTaken = call.find(1, space) !== undefined;
  const item = call.find(1);
  if (item === undefined || isTaken) return 0;
  space.put(call.word(1), item.value, space.expiryOf(item));
  call.space.remove(item);
  call.emit(EVENT.generic, 'move_from');
  call.emit(EVENT.generic, 'move_to', 1, index);
  return 1;
}

function copy(call: Call): Reply {
  let isReplacing = false;
  let index = call.index;
  for (let at = 3; at < call.argv.length; at++) {
    const option = call.option(at);
    if (option === 'replace') isReplacing = true;
    else if (option === 'db' && at + 1 < call.argv.length) {
      const given = databaseIn(call.word(++at));
      if (isRefusal(given)) return given;
      index = given;
    } else return SYNTAX_ERROR;
  }
  if (index === call.index && call.hasOneKey) return SAME_OBJECT;
  const space: Space = call.databases.at(index);
  // Look up the target first: deleting it if it has expired may relocate the source item.
  const isTaken = call.find(2, space) !== undefined;
  const item = call.find(1);
  if (item === undefined || (isTaken && !isReplacing)) return 0;
  replace(call, item, index);
  call.emit(EVENT.generic, 'copy_to', 2, index);
  return 1;
}

export const DATABASE_COMMANDS: Executors = {
  copy,
  move,
  swapdb: swapDatabases,
  flushdb: flush(false),
  flushall: flush(true),
};
