/**
 * Shards move by load when every group has reported often enough, one has a quarter more than the
 * mean, and a move would relieve it; then the busiest has less. Never otherwise.
 */
import type { ControllerCommand } from '../../../../actors/shards/controller-commands.js';
import type { GroupId, ShardConfiguration } from '../../../../machines/shards/configuration.js';

/** Stated here again, so that a slip in the controller's own constants is seen. */
const REPORTS = 3;
const TOO_BUSY = 1.25;
const WORTH_WHILE = 0.05;

export class LoadJudge {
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
    const isRight =
      hasMoved === (isKnown && this.#isWorth(before)) && this.#isRelief(before, after);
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

  #isWorth(configuration: ShardConfiguration): boolean {
    const { groups, owners } = configuration;
    const loads = this.#loadsIn(configuration, owners);
    const mean = sumOf(this.#rates) / sumOf(groups.map(({ weight }) => weight));
    const most = Math.max(...loads);
    if (most <= TOO_BUSY * mean) return false;
    const [busiest, idlest] = [loads.indexOf(most), loads.indexOf(Math.min(...loads))];
    return owners.some((_, shard) => {
      const next = this.#loadsIn(configuration, owners.with(shard, groups[idlest]?.gid ?? 0));
      return Math.max(next[busiest] ?? 0, next[idlest] ?? 0) <= most - WORTH_WHILE * mean;
    });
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
