/** Commands that set or read the expiry time of a key. */
import { type Call, type Executors, isRefusal } from '../call.js';
import { GT_AND_LT, invalidExpireTime, NX_AND_OTHERS, unknownOption } from '../errors.js';
import { addIntegers, type Integer, smallest } from '../integers.js';
import { EVENT } from '../key-events.js';
import { NEVER } from '../keyspace/item.js';
import type { ErrorReply, Reply } from '../reply.js';
import { exactTime, type TimeUnit, timeOf, UNITS } from './expire-time.js';

const CONDITIONS: ReadonlySet<string> = new Set(['nx', 'xx', 'gt', 'lt']);

function expire(name: string, unit: TimeUnit) {
  return (call: Call): Reply => {
    const conditions = conditionsOf(call);
    if ('error' in conditions) return conditions;
    const given = call.integer(2);
    if (isRefusal(given)) return given;
    const time = timeOf(given, unit, call.unixMs);
    if (time === undefined) return invalidExpireTime(name);
    const item = call.find(1);
    const expiresMs = Number(time) - call.offsetMs;
    if (item === undefined || !isMet(conditions, expiresMs, call.space.expiryOf(item))) return 0;
    const isOver = expiresMs <= call.nowMs;
    if (isOver) call.space.remove(item);
    else call.space.expire(item, expiresMs);
    call.emit(EVENT.generic, isOver ? 'del' : 'expire');
    return 1;
  };
}

function conditionsOf(call: Call): ReadonlySet<string> | ErrorReply {
  const conditions = new Set<string>();
  for (let at = 3; at < call.argv.length; at++) {
    const option = call.option(at);
    if (!CONDITIONS.has(option)) return unknownOption(call.word(at));
    conditions.add(option);
  }
  if (conditions.has('nx') && conditions.size > 1) return NX_AND_OTHERS;
  return conditions.has('gt') && conditions.has('lt') ? GT_AND_LT : conditions;
}

/** Checks `NX`, `XX`, `GT` and `LT`. A key without an expiry has an infinite expiry time. */
function isMet(conditions: ReadonlySet<string>, atMs: number, beforeMs: number): boolean {
  if (conditions.has('nx') && beforeMs !== NEVER) return false;
  if (conditions.has('xx') && beforeMs === NEVER) return false;
  if (conditions.has('gt') && atMs <= beforeMs) return false;
  return !(conditions.has('lt') && atMs >= beforeMs);
}

function persist(call: Call): Reply {
  const item = call.find(1);
  if (item === undefined || item.expiresMs === NEVER) return 0;
  call.space.expire(item, NEVER);
  call.emit(EVENT.generic, 'persist');
  return 1;
}

/** Converts milliseconds to seconds, rounding to the nearest. */
function secondsOf(millis: Integer): Integer {
  if (typeof millis === 'number') return Math.floor((millis + 500) / 1000);
  return smallest((millis + 500n) / 1000n);
}

function timeToLive({ isSeconds, isRelative }: TimeUnit) {
  return (call: Call): Reply => {
    const item = call.find(1);
    if (item === undefined) return -2;
    if (item.expiresMs === NEVER) return -1;
    const at = exactTime(call.space.expiryOf(item) + call.offsetMs);
    const time = isRelative ? addIntegers(at, -call.unixMs) : at;
    return isSeconds ? secondsOf(time as Integer) : (time as Integer);
  };
}

export const EXPIRY_COMMANDS: Executors = {
  expire: expire('expire', UNITS.ex),
  pexpire: expire('pexpire', UNITS.px),
  expireat: expire('expireat', UNITS.exat),
  pexpireat: expire('pexpireat', UNITS.pxat),
  persist,
  ttl: timeToLive(UNITS.ex),
  pttl: timeToLive(UNITS.px),
  expiretime: timeToLive(UNITS.exat),
  pexpiretime: timeToLive(UNITS.pxat),
};
