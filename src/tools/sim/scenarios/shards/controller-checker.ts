/**
 * Checks the controller against the groups' actual progress. Configuration numbers increase by one,
 * each configuration is identical on all replicas, only necessary moves happen, and no
 * configuration is discarded while a group still needs it.
 */
import {
  decodeControllerCommand,
  decodeControllerQuery,
} from '../../../../../actors/shards/controller-commands.js';
import {
  type GroupId,
  groupIn,
  type ShardConfiguration,
} from '../../../../../machines/shards/configuration.js';
import { fewestMoves, isBalanced } from './balance.js';
import {
  ControllerAnswers,
  type ControllerState,
  type ControllerStep,
} from './controller-answers.js';

export interface ControllerWorld {
  readonly sometimes: (what: string) => void;
  readonly fail: (invariant: string, detail: string) => void;
  /** The highest configuration that a group has made true. */
  readonly settledBy: (gid: GroupId) => number;
  /** The one that it follows. */
  readonly configurationOf: (gid: GroupId) => number;
  readonly progressed: (newest: ShardConfiguration, complete: number) => void;
}

export class ControllerChecker {
  readonly #world: ControllerWorld;
  readonly #made = new Map<number, ShardConfiguration>();
  readonly #texts = new Map<number, string>();
  readonly #answers = new ControllerAnswers();
  /** The latest entry with a command, and who was the first to execute it. */
  #ahead: { readonly index: number; readonly replica?: ControllerState } = { index: 0 };
  /** As far as any controller has come. */
  #complete = 0;
  #oldest = 0;

  constructor(world: ControllerWorld) {
    this.#world = world;
  }

  /** How many configurations are not true yet. */
  get backlog(): number {
    return this.#texts.size - this.#complete;
  }

  /** A controller has answered a query, after that entry. */
  answered(index: number, bytes: Uint8Array, result: Uint8Array, state: ControllerState): void {
    if (index < this.#ahead.index || this.#answers.isTrue(bytes, result, state)) return;
    this.#world.fail(
      'S50',
      `the answer to ${JSON.stringify(decodeControllerQuery(bytes))} is false`,
    );
  }

  /** A controller has executed a command of that entry. */
  executed(name: string, index: number, step: ControllerStep): void {
    this.#check(name, step);
    if (index > this.#ahead.index) this.#ahead = { index, replica: step.after };
    if (step.after !== this.#ahead.replica) return;
    const wrong = this.#answers.executed(step);
    if (wrong !== undefined) this.#world.fail('S50', wrong);
  }

  #check(name: string, { bytes, before, after }: ControllerStep): void {
    const { newest, complete, oldest } = after;
    const command = decodeControllerCommand(bytes);
    this.#world.progressed(newest, complete);
    if (command.type === 'settled' && this.#world.settledBy(command.gid) < command.number) {
      const { gid, number } = command;
      this.#world.fail('S21', `group ${gid} said too early that ${number} is settled`);
    }
    if (newest.number !== before.newest.number) {
      if (command.type === 'load') this.#judgeLoad(before);
      const type = command.type === 'change' ? command.change.type : command.type;
      const isBalancing = type === 'join' || type === 'leave';
      this.#checkNew(name, before.newest, newest, isBalancing);
    }
    for (; this.#complete < complete; this.#complete++) this.#checkComplete(this.#complete + 1);
    if (oldest > this.#oldest) this.#checkDiscarded(oldest);
  }

  #judgeLoad({ newest, complete }: ControllerState): void {
    this.#world.sometimes('shards: moved by load');
    if (complete === newest.number) return;
    this.#world.fail('S23', `shards moved by load while those of ${newest.number} were moving`);
  }

  /** S23. */
  #checkNew(
    name: string,
    before: ShardConfiguration,
    made: ShardConfiguration,
    isBalancing: boolean,
  ): void {
    const { number, owners, groups } = made;
    const { fail } = this.#world;
    if (number !== before.number + 1) fail('S23', `${name} made ${number} after ${before.number}`);
    const text = JSON.stringify(made);
    const known = this.#texts.get(number);
    if (known !== undefined) {
      if (known !== text) fail('S23', `${name} has another configuration ${number}`);
      return;
    }
    this.#texts.set(number, text);
    this.#made.set(number, made);
    if (!isBalancing) return;
    if (!isBalanced(owners, groups)) fail('S23', `${number} is not balanced: ${owners}`);
    const moved = owners.filter((owner, shard) => owner !== before.owners[shard]).length;
    const fewest = fewestMoves(before.owners, groups);
    if (moved > fewest) fail('S23', `${moved} shards move in ${number}, ${fewest} would do`);
  }

  /** S21: all that had shards, or are to have some, have done their part. */
  #checkComplete(number: number): void {
    const [before, made] = [this.#made.get(number - 1), this.#made.get(number)];
    for (const { gid } of [...(before?.groups ?? []), ...(made?.groups ?? [])]) {
      if (this.#world.settledBy(gid) >= number) continue;
      this.#world.fail('S21', `configuration ${number} is complete without group ${gid}`);
    }
  }

  /** S21: whoever takes part finds the next configuration. */
  #checkDiscarded(oldest: number): void {
    this.#oldest = oldest;
    this.#world.sometimes('shards: configurations forgotten');
    for (const { gid } of this.#made.get(oldest)?.groups ?? []) {
      const number = this.#world.configurationOf(gid);
      const follows = this.#made.get(number);
      if (follows === undefined || groupIn(follows, gid) === undefined) continue;
      if (oldest > number + 1) {
        this.#world.fail('S21', `${number + 1} is forgotten, and group ${gid} has to follow it`);
      }
    }
  }
}
