/**
 * Checks the controller against the groups' actual progress. Configuration numbers increase by one,
 * each configuration is identical on all replicas, only necessary moves happen, and every
 * acknowledged change takes effect.
 */

import {
  decodeChanged,
  decodeControllerCommand,
} from '../../../../actors/shards/controller-commands.js';
import type { Change } from '../../../../machines/shards/changes.js';
import {
  type GroupId,
  groupIn,
  type ShardConfiguration,
} from '../../../../machines/shards/configuration.js';
import { fewestMoves, isBalanced } from './balance.js';

/** A command that a controller has executed, with the controller's state before and after it. */
interface ControllerStep {
  readonly bytes: Uint8Array;
  readonly result: Uint8Array;
  readonly before: { readonly newest: ShardConfiguration };
  readonly after: { readonly newest: ShardConfiguration; readonly complete: number };
}

export interface ControllerWorld {
  readonly sometimes: (what: string) => void;
  readonly fail: (invariant: string, detail: string) => void;
  /** The highest configuration whose moves the group has finished. */
  readonly settledBy: (gid: GroupId) => number;
  readonly progressed: (newest: ShardConfiguration, complete: number) => void;
}

export class ControllerChecker {
  readonly #world: ControllerWorld;
  readonly #made = new Map<number, ShardConfiguration>();
  readonly #texts = new Map<number, string>();
  /** The highest configuration that any controller considers complete. */
  #complete = 0;

  constructor(world: ControllerWorld) {
    this.#world = world;
  }

  /** The number of configurations that are not complete yet. */
  get backlog(): number {
    return this.#texts.size - this.#complete;
  }

  executed(name: string, { bytes, result, before, after }: ControllerStep): void {
    const { newest, complete } = after;
    const command = decodeControllerCommand(bytes);
    this.#world.progressed(newest, complete);
    if (
      command.type === 'change' &&
      decodeChanged(result).ok &&
      !hasEffect(command.change, newest)
    ) {
      const change = JSON.stringify(command.change);
      this.#world.fail(
        'S50',
        `${name} acknowledged ${change}, but the owners are ${newest.owners}`,
      );
    }
    if (newest.number !== before.newest.number) {
      const type = command.type === 'change' ? command.change.type : command.type;
      this.#checkNew(name, before.newest, newest, type === 'join' || type === 'leave');
    }
    for (; this.#complete < complete; this.#complete++) this.#checkComplete(this.#complete + 1);
  }

  #checkNew(
    name: string,
    before: ShardConfiguration,
    made: ShardConfiguration,
    isBalancing: boolean,
  ): void {
    const { number, owners, groups } = made;
    const { fail } = this.#world;
    if (number !== before.number + 1)
      fail('S23', `${name} created configuration ${number} instead of ${before.number + 1}`);
    const text = JSON.stringify(made);
    const known = this.#texts.get(number);
    if (known !== undefined) {
      if (known !== text) fail('S23', `${name} computed ${text}, but a peer computed ${known}`);
      return;
    }
    this.#texts.set(number, text);
    this.#made.set(number, made);
    if (!isBalancing) return;
    if (!isBalanced(owners, groups))
      fail('S23', `configuration ${number} has the unbalanced owners ${owners}`);
    const moved = owners.filter((owner, shard) => owner !== before.owners[shard]).length;
    const fewest = fewestMoves(before.owners, groups);
    if (moved > fewest)
      fail('S23', `configuration ${number} moves ${moved} shards instead of ${fewest}`);
  }

  /**
   * S21: a configuration is complete only when all old and new owners have finished their moves.
   */
  #checkComplete(number: number): void {
    const [before, made] = [this.#made.get(number - 1), this.#made.get(number)];
    for (const { gid } of [...(before?.groups ?? []), ...(made?.groups ?? [])]) {
      if (this.#world.settledBy(gid) >= number) continue;
      this.#world.fail(
        'S21',
        `configuration ${number} is reported complete, but group ${gid} is still moving shards`,
      );
    }
  }
}

function hasEffect(change: Change, configuration: ShardConfiguration): boolean {
  const { owners } = configuration;
  if (change.type === 'join') return change.groups.every(({ gid }) => groupIn(configuration, gid));
  if (change.type === 'leave') return change.gids.every((gid) => !owners.includes(gid));
  if (change.type === 'move') return change.shards.every((shard) => owners[shard] === change.gid);
  return change.type !== 'set' || `${owners}` === `${change.configuration.owners}`;
}
