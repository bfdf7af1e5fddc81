/** The shard placement for the visualizer. It is rebuilt only after a change. */
import type {
  GroupId,
  GroupSpec,
  Shard,
  ShardConfiguration,
} from '../../../../machines/shards/configuration.js';
import type { ShardHolder, ShardsOverview } from '../../../../machines/shards/overview.js';
import type { ShardState } from '../../../../machines/shards/shard.js';

export class Overview {
  readonly #groups: Pick<GroupSpec, 'gid' | 'servers'>[];
  readonly #configurations = new Map<GroupId, number>();
  readonly #holders = new Map<Shard, Map<GroupId, ShardState>>();
  readonly #writes = new Map<Shard, number>();
  #newest: ShardConfiguration;
  #complete = 0;
  #view: ShardsOverview | undefined;

  constructor(groups: readonly Pick<GroupSpec, 'gid' | 'servers'>[], first: ShardConfiguration) {
    this.#groups = [...groups];
    this.#newest = first;
  }

  addGroup(group: Pick<GroupSpec, 'gid' | 'servers'>): void {
    this.#groups.push(group);
    this.#view = undefined;
  }

  controlled(newest: ShardConfiguration, complete: number): void {
    const isOld = newest.number <= this.#newest.number && complete <= this.#complete;
    if (isOld) return;
    if (newest.number > this.#newest.number) this.#newest = newest;
    this.#complete = Math.max(complete, this.#complete);
    this.#view = undefined;
  }

  configured(gid: GroupId, number: number): void {
    this.#configurations.set(gid, number);
    this.#view = undefined;
  }

  stepped(gid: GroupId, shard: Shard, state: ShardState): void {
    const holders = this.#holders.get(shard) ?? new Map<GroupId, ShardState>();
    this.#holders.set(shard, holders);
    if (state.value === 'absent') holders.delete(gid);
    else holders.set(gid, state);
    this.#view = undefined;
  }

  wrote(shard: Shard): void {
    this.#writes.set(shard, 1 + (this.#writes.get(shard) ?? 0));
    this.#view = undefined;
  }

  get view(): ShardsOverview {
    this.#view ??= this.#make();
    return this.#view;
  }

  #make(): ShardsOverview {
    const { number, owners, groups } = this.#newest;
    return {
      newest: number,
      complete: this.#complete,
      groups: this.#groups.map(({ gid, servers }) => ({
        gid,
        servers,
        isMember: groups.some((it) => it.gid === gid),
        configuration: this.#configurations.get(gid) ?? 0,
      })),
      shards: owners.map((owner, shard) => ({
        shard,
        owner,
        holders: this.#holdersOf(shard),
        writes: this.#writes.get(shard) ?? 0,
      })),
    };
  }

  #holdersOf(shard: Shard): readonly ShardHolder[] {
    const holders = [...(this.#holders.get(shard) ?? [])];
    return holders
      .map(([gid, { value, context }]) => ({ gid, value, context }))
      .sort((a, b) => a.gid - b.gid);
  }
}
