/** Generic key commands, such as `DEL`, `EXISTS` and `RENAME`. */
import type { Call, Executors } from '../call.js';
import { NO_SUCH_KEY } from '../errors.js';
import { EVENT } from '../key-events.js';
import type { Item } from '../keyspace/item.js';
import type { Reply } from '../reply.js';

function del(call: Call): Reply {
  let count = 0;
  for (let at = 1; at < call.argv.length; at++) {
    const item = call.find(at);
    if (item === undefined) continue;
    call.space.remove(item);
    call.emit(EVENT.generic, 'del', at);
    count++;
  }
  return count;
}

/** A key that is given twice is counted twice. */
function exists(call: Call): Reply {
  let count = 0;
  for (let at = 1; at < call.argv.length; at++) if (call.find(at) !== undefined) count++;
  return count;
}

function rename(call: Call): Reply {
  const item = call.find(1);
  if (item === undefined) return NO_SUCH_KEY;
  if (!call.hasOneKey) move(call, item);
  return 'OK';
}

function renameNx(call: Call): Reply {
  // Look up the target first: deleting it if it has expired may relocate the source item.
  const isTaken = call.find(2) !== undefined;
  const item = call.find(1);
  if (item === undefined) return NO_SUCH_KEY;
  if (isTaken) return 0;
  move(call, item);
  return 1;
}

function move(call: Call, item: Item): void {
  replace(call, item);
  call.space.remove(item);
  call.emit(EVENT.generic, 'rename_from');
  call.emit(EVENT.generic, 'rename_to', 2);
}

/** Copies an item to the key in argument 2. As in Redis, an overwrite also emits `new`. */
export function replace(call: Call, item: Item, index = call.index): void {
  const space = call.databases.at(index);
  if (space.get(call.word(2)) !== undefined) call.emit(EVENT.new, 'new', 2, index);
  space.put(call.word(2), item.value, space.expiryOf(item));
}

export const KEY_COMMANDS: Executors = {
  del,
  unlink: del,
  exists,
  touch: exists,
  type: (call) => (call.find(1) === undefined ? 'none' : 'string'),
  rename,
  renamenx: renameNx,
  dbsize: (call) => call.count(),
};
