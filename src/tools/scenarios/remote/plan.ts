/** The random parameters of one run of the `remote` scenario. */
import type { Micros } from '../../../../actors/ports.js';
import type { World } from '../../sim/scenario.js';
import { randomStorePlan, type StorePlan } from '../shards/sharded-store.js';

export const MILLI = 1000;
export const SECOND = 1_000_000;

export interface RemotePlan {
  readonly store: StorePlan;
  readonly isSharded: boolean;
  readonly relays: number;
  /** A connection has a fault at one in this many writes. 0 disables these faults. */
  readonly writesPerFault: number;
  /** The mean time between two faults of a relay or a client. 0 disables them. */
  readonly faultMicros: Micros;
  /** Whether the faults of relays include a full disk. */
  readonly hasShortages: boolean;
  /** The full disk belongs to another server, so the relay reports that server's shards. */
  readonly isPeerFull?: boolean;
  /**
   * A fault that is never repaired. The last relay goes `silent`, or is `cutOff` from all replicas.
   * After a `split`, each relay is cut off from one group, so that a client needs two relays.
   */
  readonly permanentFault: 'none' | 'silent' | 'cutOff' | 'split';
}

export function randomRemotePlan(
  world: World,
  isSharded = world.random.bernoulli(1, 3),
): RemotePlan {
  const { random, isCalm } = world;
  const plan: RemotePlan = {
    // A relay that is cut off from the only data group would accept no clients after a `split`.
    store: { ...randomStorePlan(world), groups: 2 },
    isSharded,
    relays: random.uniform(2, 3),
    writesPerFault: random.pick([0, 30, 300]),
    faultMicros: random.pick([0, 4, 15]) * SECOND,
    hasShortages: true,
    permanentFault: random.pick(['none', 'silent', isSharded ? 'split' : 'cutOff'] as const),
  };
  return isCalm ? { ...plan, writesPerFault: 0, faultMicros: 0, permanentFault: 'none' } : plan;
}
