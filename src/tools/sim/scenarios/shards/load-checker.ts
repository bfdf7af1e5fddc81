/**
 * Checks load balancing. Shards move only if every group has reported often enough, one group's
 * load is 25% above the mean, and a move would help. The busiest group must then have less load.
 */
import type { ControllerCommand } from '../../../../../actors/shards/controller-commands.js';
import type { GroupId, ShardConfiguration } from '../../../../../machines/shards/configuration.js';

/** Stated here again, so that a slip in the controller's own constants is seen. */
const REPORTS = 3;
const TOO_BUSY = 1.25;
const STILL_BUSY = 1.1;
const MOVES_MAX = 8;
const WORTH_WHILE = 0.05;

export class LoadChecker {
  #number = 0;
  readonly #counts = new Map<GroupId, number>();
  /** By shard; each report counts for as much as all before it. */
  #rates: readonly number[] = [];

  /** While no shard moves. What is wrong, or undefined. */
  reported(
    { gid, number, rates }: Extract<ControllerCommand, { type: 'load' }>,
    before: ShardConfiguration,
    after: ShardConfiguration,
  ): string | undefined {
    const hasMoved = after !== before;
    if (number !== before.number) return hasMoved ? 'the report is old' : undefined;
    if (number !== this.#number) this.#counts.clear();
    this.#number = number;
    const count = 1 + (this.#counts.get(gid) ?? 0);
    this.#counts.set(gid, count);
    const told = new Map(rates);
    if (rates.some(([shard, rate]) => before.owners[shard] !== gid || rate === 0)) {
      return 'the group has not served all of these';
    }
    this.#rates = before.owners.map((owner, shard) => {
      const [known, rate] = [this.#rates[shard] ?? 0, told.get(shard) ?? 0];
      if (owner !== gid) return known;
      return count === 1 ? rate : Math.round((known + rate) / 2);
    });
    const isKnown = before.groups.every((it) => (this.#counts.get(it.gid) ?? 0) >= REPORTS);
    const wanted = isKnown ? this.#relieved(before) : before.owners;
    const isRight = `${after.owners}` === `${wanted}` && this.#isRelief(before, after);
    return isRight
      ? undefined
      : `at the rates [${this.#rates}], [${before.owners}] became [${after.owners}]`;
  }

  /** In the order of the groups. */
  #loadsIn({ groups }: ShardConfiguration, owners: readonly GroupId[]): readonly number[] {
    return groups.map(
      ({ gid, weight }) => sumOf(this.#rates.filter((_, shard) => owners[shard] === gid)) / weight,
    );
  }

  /** Again and again the shard goes that evens out the busiest and the idlest group the most. */
  #relieved(configuration: ShardConfiguration): readonly GroupId[] {
    let { groups, owners } = configuration;
    const mean = sumOf(this.#rates) / sumOf(groups.map(({ weight }) => weight));
    for (let moves = 0; moves < MOVES_MAX; moves++) {
      const loads = this.#loadsIn(configuration, owners);
      const most = Math.max(...loads);
      if (most <= (moves === 0 ? TOO_BUSY : STILL_BUSY) * mean) break;
      const [busiest, idlest] = [loads.indexOf(most), loads.indexOf(Math.min(...loads))];
      const moved = (shard: number) => owners.with(shard, groups[idlest]?.gid ?? 0);
      const peaks = owners.map((owner, shard) => {
        if (owner !== groups[busiest]?.gid) return most;
        const next = this.#loadsIn(configuration, moved(shard));
        return Math.max(next[busiest] ?? 0, next[idlest] ?? 0);
      });
      if (Math.min(...peaks) > most - WORTH_WHILE * mean) break;
      owners = moved(peaks.indexOf(Math.min(...peaks)));
    }
    return owners;
  }

  /** No idle shard has moved, and the highest load that has changed is lower. */
  #isRelief(before: ShardConfiguration, after: ShardConfiguration): boolean {
    if (before === after) return true;
    if (this.#rates.some((rate, at) => rate === 0 && before.owners[at] !== after.owners[at]))
      return false;
    const ranked = (it: ShardConfiguration) =>
      this.#loadsIn(it, it.owners).toSorted((a, b) => b - a);
    const was = ranked(before);
    const gains = ranked(after).map((load, at) => (was[at] as number) - load);
    return (gains.find((gain) => gain !== 0) ?? 0) > 0;
  }
}

function sumOf(numbers: readonly number[]): number {
  return numbers.reduce((sum, it) => sum + it, 0);
}
