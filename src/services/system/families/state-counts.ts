/** Keeps the number of a partition's members in each state, so that a count reads no member. */
import type { AnyStateNode } from 'xstate';
import { pathOf } from '../../../runtime/chart-model/paths.js';
import type { MemberCounts } from '../../../runtime/trace/samples.js';
import { activeStatesOf } from '../../../runtime/xstate/snapshots.js';
import type { MachineInstance } from '../instance.js';

type Counted = NonNullable<MachineInstance['countedIn']>;

const FAILED: Counted = ['failed'];

export class StateCounts {
  readonly #counts = new Map<AnyStateNode | 'failed', number>();

  /** Call this after each step of a member, and after its load, its crash and its removal. */
  update(member: MachineInstance): void {
    const states = statesOf(member);
    if (states === member.countedIn) return;
    this.#add(member.countedIn, -1);
    this.#add(states, 1);
    member.countedIn = states;
  }

  read(total: number): MemberCounts {
    const states = [...this.#counts].flatMap(([state, count]) => {
      return state === 'failed' || count === 0 ? [] : [[pathOf(state.path), count] as const];
    });
    return { total, failed: this.#counts.get('failed') ?? 0, states: Object.fromEntries(states) };
  }

  #add(states: Counted | undefined, change: number): void {
    for (const state of states ?? [])
      this.#counts.set(state, (this.#counts.get(state) ?? 0) + change);
  }
}

function statesOf({ stage, lastSnapshot }: MachineInstance): Counted | undefined {
  if (stage.name === 'failed') return FAILED;
  return stage.name === 'stopped' ? undefined : lastSnapshot && activeStatesOf(lastSnapshot);
}
