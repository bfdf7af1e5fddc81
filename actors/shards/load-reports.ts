/**
 * Collects the load reports in a controller's log of cluster version 6 or below. This state is
 * replicated, so its rules must never change. `actors/mover/balancer.ts` has replaced them.
 *
 * Rebalancing waits for several reports from every group, so a short burst moves nothing. Reports
 * are cleared at each new configuration, so the effect of one move is measured before the next.
 */

import type { GroupId, Shard, ShardConfiguration } from '../../machines/shards/configuration.js';
import { relieve } from '../../machines/shards/load.js';
import type { ByteReader, ByteWriter } from '../codec/bytes.js';
import { count, list, pair, struct, u32 } from '../codec/schema.js';

/** Operations per second of each shard, as integers. */
export type ShardRates = readonly (readonly [shard: Shard, rate: number])[];

export const RATES = list(pair(u32, count));

const STORED = struct({ number: count, groups: list(struct({ gid: u32, count, rates: RATES })) });

const REPORTS_MIN = 3;

interface Report {
  count: number;
  /** An exponential moving average, in which the latest report has weight 1/2. */
  readonly rates: Map<Shard, number>;
}

export class LoadReports {
  #number = 0;
  readonly #groups = new Map<GroupId, Report>();

  /** Adds a report. Returns new owners, or undefined if balanced or there are too few reports. */
  take(
    { number, owners, groups }: ShardConfiguration,
    gid: GroupId,
    rates: ShardRates,
  ): readonly GroupId[] | undefined {
    if (this.#number !== number) this.#groups.clear();
    this.#number = number;
    this.#add(gid, rates);
    const reports = groups.map((it) => this.#groups.get(it.gid)?.count ?? 0);
    if (Math.min(...reports) < REPORTS_MIN) return undefined;
    const known = owners.map((owner, shard) => this.#groups.get(owner)?.rates.get(shard) ?? 0);
    const next = relieve(owners, groups, known);
    return next === owners ? undefined : next;
  }

  #add(gid: GroupId, rates: ShardRates): void {
    const known = this.#groups.get(gid);
    if (known === undefined) {
      this.#groups.set(gid, { count: 1, rates: new Map(rates) });
      return;
    }
    known.count++;
    const now = new Map(rates);
    for (const shard of new Set([...known.rates.keys(), ...now.keys()])) {
      const rate = ((known.rates.get(shard) ?? 0) + (now.get(shard) ?? 0)) / 2;
      known.rates.set(shard, Math.round(rate));
    }
  }

  write(writer: ByteWriter): void {
    const groups = sorted(this.#groups).map(([gid, it]) => ({
      ...it,
      gid,
      rates: sorted(it.rates),
    }));
    STORED.write(writer, { number: this.#number, groups });
  }

  read(reader: ByteReader): void {
    const { number, groups } = STORED.read(reader);
    this.#number = number;
    this.#groups.clear();
    for (const it of groups)
      this.#groups.set(it.gid, { count: it.count, rates: new Map(it.rates) });
  }
}

/** Sorts by key, so that equal states serialize to equal bytes. */
export function sorted<T>(map: ReadonlyMap<number, T>): (readonly [number, T])[] {
  return [...map].sort(([a], [b]) => a - b);
}
