/** `CONCLAVE.GET` and `CONCLAVE.PUT`: compare-and-set on key versions. */
import { type Call, type Executors, isRefusal } from '../call.js';
import { NO_KEY, NOT_AN_INTEGER, wrongVersion } from '../errors.js';
import { EVENT } from '../key-events.js';
import { NEVER } from '../keyspace/item.js';
import type { Reply } from '../reply.js';

function get(call: Call): Reply {
  const item = call.find(1);
  return item === undefined ? null : [item.value, call.space.versionOf(item)];
}

/** The version is checked when the entry is applied (I15). Version 0 means a missing key. */
function put(call: Call): Reply {
  const expected = call.integer(3);
  if (isRefusal(expected)) return expected;
  if (expected < 0) return NOT_AN_INTEGER;
  const item = call.find(1);
  if (item === undefined && expected !== 0) return NO_KEY;
  const version = item === undefined ? 0 : call.space.versionOf(item);
  if (version !== expected) return wrongVersion(version);
  const written = call.space.put(call.word(1), call.word(2), NEVER);
  call.emit(EVENT.string, 'set');
  return call.space.versionOf(written);
}

export const VERSION_COMMANDS: Executors = { 'conclave.get': get, 'conclave.put': put };
