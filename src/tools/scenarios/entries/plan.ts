/** The keys of the `entries` scenario, and the random parameters of one run. */
import type { World } from '../../sim/scenario.js';
import { withSleep } from '../raft/sleep.js';
import { randomStorePlan, type StorePlan } from '../shards/sharded-store.js';

export const MILLI = 1000;
export const SECOND = 1_000_000;
/** At time 0, a read also returns the keys that are overdue. */
export const TIME_ZERO = { index: 0, timeMicros: 0, nowMicros: 0 };

/**
 * The keys that each activity writes. Some are prefixes of others, to test the ends of pages. Some
 * are not ASCII, and two of those sort differently in UTF-8 and in UTF-16.
 */
export const KEYS = {
  write: ['a/1', 'a/1.', 'a/10', 'a/2', 'a/2.', 'a/3', 'é/1', 'é/\uff5e', 'é/\u{1d11e}'],
  transact: ['{reg}1', '{reg}2', '{reg}é'],
  transfer: ['{bänk}1', '{bänk}2', '{bänk}3'],
  expire: ['ttl/1', 'ttl/2', 'ttl/é', '{ttl}1', '{ttl}2', '{ttl}3', '{ttl}4'],
  keepAlive: ['live/1', 'live/é'],
  /** Its hash tag is the name of the lock. */
  lock: ['{clé}1'],
} as const;
export const ALL_KEYS: readonly string[] = Object.values(KEYS).flat();
export const LOCK = 'clé';
/** The timeline has the lock's holder under this key. */
export const LOCK_KEY = `lock ${LOCK}`;
export const PREFIXES = ['', '', 'a/', 'a/1', 'é/', '{', '{bänk}', '{ttl}', 'live/', 'unused/'];
export const TTLS_MS = [50, 300, 1500];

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
  readonly isCalm: boolean;
  /** In a cluster, a clerk limits the size of the values that it appends to. */
  readonly isCluster: boolean;
  /** Whether replies to commands are lost or late, and whether full servers refuse writes. */
  readonly disturbsReplies: boolean;
  readonly hasShortages: boolean;
  /** Every client runs a loop for each of these. */
  readonly activities: readonly Activity[];
  /** The mean pause in a loop. */
  readonly thinkMicros: number;
  /** The timeout of an operation, and of each of its network requests. */
  readonly timeoutMs: number;
  readonly requestTimeoutMs: number;
  /** The mean time between the restarts of a client. */
  readonly uptimeMicros: number;
  /** Whether watchers start the change log with the entry of cluster version 4. */
  readonly hasOldWatchers: boolean;
}

export function randomPlan(world: World): EntriesPlan {
  const { random, nodes } = world;
  const store = randomStorePlan(world);
  const isSharded = random.bernoulli(1, 2);
  const layout = isSharded ? { groups: 2 } : { shards: 1, replicas: nodes };
  const activities = new Set(random.shuffle(ACTIVITIES).slice(0, random.uniform(2, 5)));
  // A list needs enough keys to fill several pages.
  if (activities.has('list')) activities.add('write');
  return {
    store: { ...store, ...layout, options: withSleep(store, world) },
    isSharded,
    isCalm: world.isCalm === true,
    isCluster: random.bernoulli(1, 2),
    disturbsReplies: random.bernoulli(2, 3),
    hasShortages: random.bernoulli(1, 2),
    activities: [...activities],
    thinkMicros: random.pick([200, 600, 1500]) * MILLI,
    timeoutMs: random.pick([1000, 10_000]),
    requestTimeoutMs: random.pick([100, 500, 2000]),
    uptimeMicros: random.pick([3, 10, 100]) * SECOND,
    hasOldWatchers: world.sim.stream('watchers').bernoulli(1, 3),
  };
}
