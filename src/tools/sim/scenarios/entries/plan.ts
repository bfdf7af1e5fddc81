/** The keys of the `entries` scenario, and the random parameters of one run. */
import { lockKey } from '../../../../../actors/kv/key-order.js';
import type { World } from '../../scenario.js';
import { withSleep } from '../raft/sleep.js';
import { randomStorePlan, type StorePlan } from '../shards/sharded-store.js';

export const MILLI = 1000;
export const SECOND = 1_000_000;

/** The keys that each activity writes. Some are prefixes of others, to test the ends of pages. */
export const KEYS = {
  write: ['a/1', 'a/10', 'a/100', 'a/2', 'a/20', 'a/3', 'b/1', 'b/10', 'b/2'],
  transact: ['{reg}1', '{reg}2', '{reg}3'],
  transfer: ['{bank}1', '{bank}2', '{bank}3'],
  expire: ['ttl/1', 'ttl/2', 'ttl/3', '{ttl}1', '{ttl}2', '{ttl}3', '{ttl}4'],
  keepAlive: ['live/1', 'live/2'],
} as const;
export const ALL_KEYS: readonly string[] = Object.values(KEYS).flat();
export const LOCK = 'leader';
export const LOCK_KEY = lockKey(LOCK);
export const PREFIXES = ['', '', 'a/', 'a/1', 'b/', '{', '{bank}', '{ttl}', 'live/', 'unused/'];

const ACTIVITIES = [
  'write',
  'transact',
  'transfer',
  'expire',
  'keepAlive',
  'list',
  'lock',
] as const;
export type Activity = (typeof ACTIVITIES)[number];

export interface EntriesPlan {
  readonly store: StorePlan;
  readonly isSharded: boolean;
  /** Every client runs a loop for each of these. */
  readonly activities: readonly Activity[];
  /** The mean pause in a loop. */
  readonly thinkMicros: number;
  /** The timeout of an operation, and of each of its network requests. */
  readonly timeoutMs: number;
  readonly requestTimeoutMs: number;
  /** The mean time between the crashes of a client. */
  readonly uptimeMicros: number;
}

export function randomPlan(world: World): EntriesPlan {
  const { random, nodes } = world;
  const store = randomStorePlan(world);
  const isSharded = random.bernoulli(1, 2);
  const layout = isSharded ? { groups: 2 } : { shards: 1, replicas: nodes };
  const activities = random.shuffle(ACTIVITIES).slice(0, random.uniform(2, 4));
  return {
    store: { ...store, ...layout, options: withSleep(store, world) },
    isSharded,
    activities,
    thinkMicros: random.pick([200, 600, 1500]) * MILLI,
    timeoutMs: random.pick([1000, 10_000]),
    requestTimeoutMs: random.pick([100, 500, 2000]),
    uptimeMicros: random.pick([3, 10, 100]) * SECOND,
  };
}
