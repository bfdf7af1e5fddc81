/** The states of the members of families, in a simulation or in a recording of one. */
import { getOrAdd } from '../../../../actors/get-or-add.js';
import type { Address } from '../../../../actors/ports.js';
import { activePaths } from '../../../runtime/chart-model/paths.js';
import type { StateValue } from '../../../runtime/trace/record.js';
import { type MemberCounts, NO_MEMBERS } from '../../../runtime/trace/samples.js';
import type { ActorState } from './actor-state.js';
import { Track } from './track.js';

export interface MemberState {
  readonly value: StateValue;
  readonly context: unknown;
}

/** A restart of the family ends its members, and those with `persist` then start again. */
type Noted = MemberState & { readonly incarnation: number };

export class Members {
  readonly #tracks = new Map<Address, Track<Noted>>();

  /** Records a member's new state, and returns the new counts of its family. */
  note(member: Address, position: number, state: MemberState, family: ActorState): MemberCounts {
    const before = this.at(member, position, family);
    const { value, context } = state;
    const track = getOrAdd(this.#tracks, member, () => new Track());
    track.set(position, { value, context, incarnation: family.incarnation });
    const counts = family.members ?? NO_MEMBERS;
    if (before?.value === value) return counts;
    const states = new Map(Object.entries(counts.states));
    const count = (of: StateValue, change: number): void => {
      for (const path of ['', ...activePaths(of)])
        states.set(path, (states.get(path) ?? 0) + change);
    };
    if (before !== undefined) count(before.value, -1);
    count(value, 1);
    return { ...counts, total: states.get('') ?? 0, states: Object.fromEntries(states) };
  }

  /** `family` is the family's state at the position. Returns undefined if it has no such member. */
  at(member: Address, position: number, family: ActorState): MemberState | undefined {
    const state = this.#tracks.get(member)?.at(position);
    return state?.incarnation === family.incarnation ? state : undefined;
  }

  drop(count: number): void {
    for (const track of this.#tracks.values()) track.drop(count);
  }

  truncate(length: number): void {
    for (const track of this.#tracks.values()) track.truncate(length);
  }
}
