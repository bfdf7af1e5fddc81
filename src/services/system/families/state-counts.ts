/** Keeps the number of a partition's members in each state, so that a count reads no member. */
import type { AnyStateNode } from 'xstate';
import { activePaths, pathOf } from '../../../runtime/chart-model/paths.js';
import type { MemberCounts } from '../../../runtime/trace/samples.js';
import { activeStatesOf } from '../../../runtime/xstate/snapshots.js';
import type { MachineInstance } from '../instance.js';
import { addToCount } from './stored-members.js';
import { valueOfLabel } from './summaries.js';

type Counted = NonNullable<MachineInstance['countedIn']>;

const FAILED: Counted = ['failed'];

export class StateCounts {
  readonly #counts = new Map<AnyStateNode | 'failed', number>();

  /** Call this after each step of a member, and after its load, crash, eviction and removal. */
  update(member: MachineInstance): void {
    const states = statesOf(member);
    if (states === member.countedIn) return;
    this.#add(member.countedIn, -1);
    this.#add(states, 1);
    member.countedIn = states;
  }

  /** Adds the idle members, which have the given counts by their labels. */
  read(total: number, idle: ReadonlyMap<string, number>): MemberCounts {
    const states = new Map<string, number>();
    for (const [state, count] of this.#counts) {
      if (state !== 'failed') addToCount(states, pathOf(state.path), count);
    }
    for (const [label, count] of idle) {
      if (label === '') continue;
      for (const path of ['', ...activePaths(valueOfLabel(label))]) addToCount(states, path, count);
    }
    return { total, failed: this.#counts.get('failed') ?? 0, states: Object.fromEntries(states) };
  }

  #add(states: Counted | undefined, change: number): void {
    for (const state of states ?? [])
      this.#counts.set(state, (this.#counts.get(state) ?? 0) + change);
  }
}

function statesOf({ stage, lastSnapshot }: MachineInstance): Counted | undefined {
  if (stage.name === 'failed') return FAILED;
  if (stage.name === 'stopped' || stage.name === 'evicted') return undefined;
  return lastSnapshot && activeStatesOf(lastSnapshot);
}
