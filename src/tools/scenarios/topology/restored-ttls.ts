/** Locks with a long TTL. In a restored store, they must end neither early (S95) nor late (S46). */
import {
  decodeHolder,
  decodeShortageResult,
  encodeAcquire,
  encodeHolder,
} from '../../../../actors/kv/commands.js';
import type { Micros } from '../../../../actors/ports.js';
import type { Replicated } from '../../../../actors/rsm/replicated.js';
import { TimeKeeper } from '../../../../actors/rsm/time-keeper.js';
import { encodeTime, stamp } from '../../../../actors/rsm/wire.js';
import type { GroupMachine } from '../../../../actors/shards/group-machine.js';
import { timeIn, unixMicrosAt } from '../../../../actors/shards/shard-time.js';
import { EPOCH_MICROS } from '../kv/options.js';
import type { Cluster } from './cluster.js';
import type { Process } from './server.js';

const SECOND = 1_000_000;
const TTL_MICROS = 3_600 * SECOND;
/** The time between a backup and the first leader of the restored store. */
const DOWNTIME_MICROS = 600 * SECOND;
/** The documented allowance for clock drift. */
const DRIFT = 0.001;
/** Downtime counts only beyond the recorded lag of log time, which stays below this. */
const LAG_MICROS_MAX = 2 * SECOND;
/** The longest pause of a shard's clock up to cluster version 2. */
const PAUSE_MICROS_MAX = 60 * SECOND;
const TIMEOUT_MS = 3_000;

interface Grant {
  readonly name: string;
  readonly shard: number;
  readonly sentAt: Micros;
  readonly grantedAt: Micros;
}

export class RestoredTtls {
  readonly #cluster: Cluster;
  readonly #grants: Grant[] = [];

  constructor(cluster: Cluster) {
    this.#cluster = cluster;
  }

  acquire({ client }: Process, shard: number): void {
    const { sim } = this.#cluster;
    const [name, sentAt] = [`lock-${sim.now}`, sim.now];
    if (!sim.allowsOperation('lock', 'client', `acquires ${name} in shard ${shard}`)) return;
    const command = encodeAcquire(name, '', TTL_MICROS);
    client.shard(shard).requestWithin('once', command, TIMEOUT_MS, (outcome) => {
      if (!outcome.ok || decodeShortageResult(outcome.result) !== undefined) return;
      this.#grants.push({ name, shard, sentAt, grantedAt: sim.now });
    });
  }

  /** Checks the locks that were granted before the backup began at `startedAt`. */
  check(restored: Replicated, { slots, times }: GroupMachine, startedAt: Micros): void {
    const { sim, replicas } = this.#cluster;
    // The fault class `clock` causes more drift than the guarantee covers.
    if ([...replicas.keys()].some((name) => sim.actor(name).clock.now() !== sim.now)) return;
    // Up to cluster version 2, a group with all shards pauses those whose clocks are ahead
    // (`ShardTimes.align`). The remainder of such a pause takes up a part of the downtime.
    const pauses = slots.map(({ serving }) => {
      if (serving === undefined || times.areSeparate) return 0;
      const aheadMicros = unixMicrosAt(serving) - unixMicrosAt(restored);
      return Math.min(PAUSE_MICROS_MAX, Math.max(0, aheadMicros));
    });
    applyFirstEntry(restored, EPOCH_MICROS + sim.now + DOWNTIME_MICROS);
    const { timeMicros, offsetMicros } = restored;
    for (const { name, shard, sentAt, grantedAt } of this.#grants) {
      const content = slots[shard]?.serving;
      if (content === undefined || grantedAt >= startedAt) continue;
      const time = timeIn(content, { index: 2, timeMicros, offsetMicros });
      const reply = content.machine.read(encodeHolder(name), { ...time, nowMicros: 0 });
      const holder = decodeHolder(reply as Uint8Array);
      const left = holder === null ? 0 : holder.untilMicros - time.timeMicros;
      const least = TTL_MICROS - DOWNTIME_MICROS - Math.ceil((1 + DRIFT) * (sim.now - sentAt));
      // A TTL pauses while its shard moves, so only the downtime is certain to count.
      const most = TTL_MICROS - DOWNTIME_MICROS + LAG_MICROS_MAX + (pauses[shard] ?? 0);
      const found = `after a restore, ${name} has ${left} µs left`;
      if (left < least) sim.violate('topology.S95', `${found}, not at least ${least} µs`);
      else if (left > most) sim.violate('topology.S46', `${found}, not at most ${most} µs`);
      sim.sometimes('topology: a lock was restored');
    }
  }
}

/** Applies the first time entry of a leader that is elected at the Unix time `epochMicros`. */
function applyFirstEntry(restored: Replicated, epochMicros: number): void {
  const time = new TimeKeeper(restored, { epochMicros });
  time.elected();
  time.caughtUp();
  const entry = time.prepare({ log: () => {} }) ?? encodeTime();
  stamp(entry, 0, time.now());
  restored.apply(2, entry, false);
}
