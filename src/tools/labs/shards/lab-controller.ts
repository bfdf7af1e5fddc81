/**
 * The controller of the 2025 labs: a client that creates configurations and waits for them to take
 * effect. Group leaders finish any interrupted moves. If two controllers propose the same
 * configuration number, one is rejected.
 */
import type { ShardConfiguration } from '../../../../machines/shards/configuration.js';
import { rebalance } from '../../../../machines/shards/rebalance.js';
import { type Script, sleep } from '../script.js';
import type { ControllerClerk } from './controller-clerk.js';
import type { ShardLab } from './shard-lab.js';

const POLL_MILLIS = 20;

export class LabController {
  readonly clerk: ControllerClerk;
  readonly #lab: ShardLab;

  constructor(lab: ShardLab) {
    this.#lab = lab;
    this.clerk = lab.controllerClerk();
  }

  /** Returns when what others have begun is done. */
  *init(): Script {
    yield* this.#complete((yield* this.clerk.find(-1)).newest);
  }

  /** The first configuration: one group has all. */
  *initConfig(gid: number): Script {
    const empty = yield* this.clerk.query();
    yield* this.changeTo(this.joined(empty, gid));
  }

  /** The newest that is true. */
  *query(): Script<ShardConfiguration> {
    const { complete } = yield* this.clerk.find(-1);
    return yield* this.clerk.query(complete);
  }

  /** The labs' `ChangeConfigTo`. Returns false, with no effect, if another controller was first. */
  *changeTo(configuration: ShardConfiguration): Script<boolean> {
    const result = yield* this.clerk.change({ type: 'set', configuration });
    if (!result.ok) return false;
    yield* this.#complete(configuration.number);
    return true;
  }

  joined({ number, owners, groups }: ShardConfiguration, gid: number): ShardConfiguration {
    const group = { gid, servers: this.#lab.group(gid).names, weight: 1 };
    const next = [...groups, group].sort((a, b) => a.gid - b.gid);
    return { number: number + 1, owners: rebalance(owners, next), groups: next };
  }

  left({ number, owners, groups }: ShardConfiguration, gid: number): ShardConfiguration {
    const next = groups.filter((group) => group.gid !== gid);
    return { number: number + 1, owners: rebalance(owners, next), groups: next };
  }

  /** Starts a group and lets it join. */
  *join(gid: number): Script<boolean> {
    return yield* this.changeTo(this.joined(yield* this.query(), gid));
  }

  *leave(gid: number): Script<boolean> {
    return yield* this.changeTo(this.left(yield* this.query(), gid));
  }

  *#complete(number: number): Script {
    while ((yield* this.clerk.find(-1)).complete < number) yield* sleep(POLL_MILLIS);
  }
}

export function isMember({ owners }: ShardConfiguration, gid: number): boolean {
  return owners.includes(gid);
}
