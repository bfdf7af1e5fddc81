/**
 * The history of state changes of everything that runs a statechart: actors, tasks, and each
 * group's copy of a shard. The chart pane uses it to highlight the arrow that was taken last.
 */

import { getOrAdd } from '../../../../actors/get-or-add.js';
import type { Address } from '../../../../actors/ports.js';
import type { ShardsOverview } from '../../../../machines/shards/overview.js';
import type { StateValue } from '../../../runtime/trace/record.js';
import type { ShardMove } from '../../sim/kernel.js';
import type { Move } from './step-moves.js';
import { isCoordinator, type Task, tasksOf } from './tasks.js';
import { Track } from './track.js';

export class Moves {
  readonly #tracks = new Map<string, Track<Move>>();
  #tasks: readonly Task[] = [];

  /** Records a transition of an actor or a task. */
  noteStep(name: string, position: number, move: Move): void {
    const { from, to, isReentered, isIgnored, taken } = move;
    const isShown = isReentered || isIgnored || taken || !isSameValue(from, to);
    if (isShown) this.#trackOf(name).append(position, move);
  }

  /** Records an actor's snapshot. On threads, the steps that led to it may have been dropped. */
  noteSnapshot(actor: Address, position: number, snapshot: { readonly value: StateValue }): void {
    this.#note(actor, position, snapshot.value);
    if (!isCoordinator(actor)) return;
    this.#tasks = tasksOf(snapshot);
    for (const { name, value } of this.#tasks) this.#note(name, position, value);
  }

  /** Records that an actor has ended. A later coordinator has new tasks with the same names. */
  noteExit(actor: Address, position: number): void {
    this.#note(actor, position, null);
    if (isCoordinator(actor)) for (const { name } of this.#tasks) this.#note(name, position, null);
  }

  /** `steps` are the transitions that led to this placement. Only a simulation reports them. */
  noteShards(
    position: number,
    { shards, groups }: ShardsOverview,
    steps: readonly ShardMove[],
  ): void {
    for (const { shard, gid, to, event } of steps)
      this.#note(copyName(shard, gid), position, to, event);
    for (const { shard, holders } of shards) {
      for (const { gid } of groups) {
        const { value = 'absent', context } = holders.find((it) => it.gid === gid) ?? {};
        // A sample may skip states. A shard with a peer came from that group, so it is not new.
        const arrival = context?.peer === 0 ? 'gained' : 'sourceDeleted';
        const departure = value === 'absent' ? 'configurationEnded' : undefined;
        const event = value === 'serving' ? arrival : departure;
        this.#note(copyName(shard, gid), position, value, event);
      }
    }
  }

  /** Yields the instance's changes up to and including the position, newest first. */
  before(name: string, position: number): Iterable<readonly [position: number, move: Move]> {
    return this.#tracks.get(name)?.backFrom(position) ?? [];
  }

  drop(count: number): void {
    for (const track of this.#tracks.values()) track.drop(count);
  }

  truncate(length: number): void {
    for (const track of this.#tracks.values()) track.truncate(length);
  }

  #note(name: string, position: number, to: StateValue | null, event?: string): void {
    const track = this.#trackOf(name);
    const from = track.last?.to ?? null;
    if (!isSameValue(from, to)) track.append(position, { from, to, event });
  }

  #trackOf(name: string): Track<Move> {
    return getOrAdd(this.#tracks, name, () => new Track());
  }
}

/** Returns the name under which a group's copy of a shard is recorded. */
export function copyName(shard: number, gid: number): string {
  return `shard ${shard} in group ${gid}`;
}

export function isSameValue(a: StateValue | null, b: StateValue | null): boolean {
  return a === b || JSON.stringify(a) === JSON.stringify(b);
}
