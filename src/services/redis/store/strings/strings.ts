/** Commands that read or write whole string values. */
import { bulk, bulkBefore, type Call, type Executors } from '../call.js';
import { BATCH_BYTES_MAX, SYNTAX_ERROR, VALUES_TOO_LONG, wrongArity } from '../errors.js';
import { EVENT } from '../key-events.js';
import { futureTime, type TimeUnit, UNITS } from '../keys/expire-time.js';
import { type Item, NEVER } from '../keyspace/item.js';
import type { Reply } from '../reply.js';
import { extend } from './ranges.js';

/** Sets a key, and deletes it again at once if its expiry time is in the past. */
function store(call: Call, at: number, value: Uint8Array, expiresMs = NEVER, before?: Item): void {
  const item = call.space.put(call.word(at), value, expiresMs, before);
  call.emit(EVENT.string, 'set', at);
  if (expiresMs < call.nowMs) call.space.remove(item);
}

function set(call: Call): Reply {
  const options = parseOptions(call, 3, 'set');
  if (options === undefined) return SYNTAX_ERROR;
  const { has, time } = options;
  const expiresMs = time === undefined ? NEVER : futureTime(call, time.at, time.unit, 'set');
  if (typeof expiresMs !== 'number') return expiresMs;
  const item = call.find(1);
  const before = has.has('get') ? bulkBefore(item) : undefined;
  if (item === undefined ? has.has('xx') : has.has('nx')) return before ?? null;
  const keptMs = has.has('keepttl') && item ? call.space.expiryOf(item) : undefined;
  store(call, 1, call.word(2), keptMs ?? expiresMs, item);
  if (time !== undefined) call.emit(EVENT.generic, 'expire');
  return before === undefined ? 'OK' : before;
}

function setNx(call: Call): Reply {
  if (call.find(1) !== undefined) return 0;
  store(call, 1, call.word(2));
  return 1;
}

function setWithTime(name: string, unit: TimeUnit) {
  return (call: Call): Reply => {
    const expiresMs = futureTime(call, 2, unit, name);
    if (typeof expiresMs !== 'number') return expiresMs;
    store(call, 1, call.word(3), expiresMs);
    call.emit(EVENT.generic, 'expire');
    return 'OK';
  };
}

function getSet(call: Call): Reply {
  const before = bulkBefore(call.find(1));
  store(call, 1, call.word(2));
  return before;
}

function getDel(call: Call): Reply {
  const item = call.find(1);
  if (item === undefined) return null;
  const value = bulk(item);
  call.space.remove(item);
  call.emit(EVENT.generic, 'del');
  return value;
}

function getEx(call: Call): Reply {
  const options = parseOptions(call, 2, 'getex');
  if (options === undefined) return SYNTAX_ERROR;
  const item = call.find(1);
  if (item === undefined) return null;
  const { has, time } = options;
  const value = bulk(item);
  if (time !== undefined) {
    const expiresMs = futureTime(call, time.at, time.unit, 'getex');
    if (typeof expiresMs !== 'number') return expiresMs;
    call.space.expire(item, expiresMs);
    const isOver = expiresMs <= call.nowMs;
    if (isOver) call.space.remove(item);
    call.emit(EVENT.generic, isOver ? 'del' : 'expire');
  } else if (has.has('persist') && item.expiresMs !== NEVER) {
    call.space.expire(item, NEVER);
    call.emit(EVENT.generic, 'persist');
  }
  return value;
}

function mGet(call: Call): Reply {
  const values: Reply[] = [];
  let sizeBytes = 0;
  for (let at = 1; at < call.argv.length; at++) {
    const item = call.find(at);
    sizeBytes += item?.length ?? 0;
    if (sizeBytes > BATCH_BYTES_MAX) return VALUES_TOO_LONG;
    values.push(bulk(item));
  }
  return values;
}

function mSet(call: Call): Reply {
  if (call.argv.length % 2 === 0) return wrongArity('mset');
  setAll(call);
  return 'OK';
}

function mSetNx(call: Call): Reply {
  if (call.argv.length % 2 === 0) return wrongArity('msetnx');
  for (let at = 1; at < call.argv.length; at += 2) if (call.find(at) !== undefined) return 0;
  setAll(call);
  return 1;
}

function setAll(call: Call): void {
  for (let at = 1; at < call.argv.length; at += 2) store(call, at, call.word(at + 1));
}

function append(call: Call): Reply {
  return extend(call, call.find(1)?.length ?? 0, call.word(2), 'append');
}

export const STRING_COMMANDS: Executors = {
  get: (call) => bulk(call.find(1)),
  set,
  setnx: setNx,
  setex: setWithTime('setex', UNITS.ex),
  psetex: setWithTime('psetex', UNITS.px),
  getset: getSet,
  getdel: getDel,
  getex: getEx,
  mget: mGet,
  mset: mSet,
  msetnx: mSetNx,
  append,
  strlen: (call) => call.find(1)?.length ?? 0,
};

// Parses the options of `SET` and `GETEX`. As in Redis, if an option is repeated, the last
// occurrence applies.

interface SetOptions {
  /** The options that were given, in lower case, such as `nx` or `keepttl`. */
  readonly has: ReadonlySet<string>;
  /** The position of the expiry argument, and its unit. */
  readonly time: { readonly at: number; readonly unit: TimeUnit } | undefined;
}

/** For each option, the options that conflict with it. Repeating an option is allowed. */
const EXCLUDES: Readonly<Record<'set' | 'getex', ReadonlyMap<string, readonly string[]>>> = {
  set: new Map([
    ['nx', ['xx']],
    ['xx', ['nx']],
    ['get', []],
    ['keepttl', ['ex', 'px', 'exat', 'pxat']],
    ...timesExcept('keepttl'),
  ]),
  getex: new Map([['persist', ['ex', 'px', 'exat', 'pxat']], ...timesExcept('persist')]),
};

const NO_OPTIONS: SetOptions = { has: new Set(), time: undefined };

/** Parses the arguments from position `first`. Returns undefined on a syntax error. */
function parseOptions(call: Call, first: number, command: 'set' | 'getex'): SetOptions | undefined {
  if (call.argv.length === first) return NO_OPTIONS;
  const has = new Set<string>();
  let time: SetOptions['time'];
  for (let at = first; at < call.argv.length; at++) {
    const option = call.option(at);
    const excluded = EXCLUDES[command].get(option);
    if (excluded === undefined || excluded.some((it) => has.has(it))) return undefined;
    has.add(option);
    if (!isUnit(option)) continue;
    if (++at >= call.argv.length) return undefined;
    time = { at, unit: UNITS[option] };
  }
  return { has, time };
}

function timesExcept(other: string): (readonly [string, readonly string[]])[] {
  const all = [...Object.keys(UNITS), other];
  return Object.keys(UNITS).map((unit) => [unit, all.filter((it) => it !== unit)] as const);
}

function isUnit(option: string): option is keyof typeof UNITS {
  return Object.hasOwn(UNITS, option);
}
