/** The states of the members of families, in a simulation or in a recording of one. */
import type { AnyMachineSnapshot } from 'xstate';
import { getOrAdd } from '../../../../actors/get-or-add.js';
import type { Address } from '../../../../actors/ports.js';
import { activePaths } from '../../../runtime/chart-model/paths.js';
import type { StateValue } from '../../../runtime/trace/record.js';
import { type MemberCounts, NO_MEMBERS } from '../../../runtime/trace/samples.js';
import { memberOf } from '../../../services/system/messaging/addresses.js';
import type { ActorState } from './actor-state.js';
import { Track } from './track.js';

export interface MemberState {
  readonly value: StateValue;
  readonly context: unknown;
  /** Only a simulation has the whole snapshot, with the member's children. */
  readonly snapshot?: AnyMachineSnapshot | undefined;
}

/** A restart of the family ends its members, and those with `persist` then start again. */
type Noted = MemberState & { readonly incarnation: number };

export class Members {
  readonly #tracks = new Map<Address, Track<Noted | undefined>>();

  /** Records a member's new state, or its removal. Returns the new counts of its family. */
  note(
    member: Address,
    position: number,
    state: MemberState | undefined,
    family: ActorState,
  ): MemberCounts {
    const before = this.at(member, position, family);
    const { incarnation } = family;
    const track = getOrAdd(this.#tracks, member, () => new Track());
    track.set(position, state && { ...state, incarnation });
    const counts = family.members ?? NO_MEMBERS;
    if (before?.value === state?.value) return counts;
    const states = new Map(Object.entries(counts.states));
    const count = (of: MemberState | undefined, change: number): void => {
      for (const path of of === undefined ? [] : ['', ...activePaths(of.value)])
        states.set(path, (states.get(path) ?? 0) + change);
    };
    count(before, -1);
    count(state, 1);
    return { ...counts, total: states.get('') ?? 0, states: Object.fromEntries(states) };
  }

  /** `family` is the family's state at the position. Returns undefined if it has no such member. */
  at(member: Address, position: number, family: ActorState): MemberState | undefined {
    const state = this.#tracks.get(member)?.at(position);
    return state?.incarnation === family.incarnation ? state : undefined;
  }

  /** Yields the key and the state of each member that the family has at the position. */
  *of(name: Address, position: number, family: ActorState): Generator<[string, MemberState]> {
    for (const address of this.#tracks.keys()) {
      const member = memberOf(address);
      const state = member?.family === name && this.at(address, position, family);
      if (state) yield [member.key, state];
    }
  }

  drop(count: number): void {
    for (const track of this.#tracks.values()) track.drop(count);
  }

  truncate(length: number): void {
    for (const track of this.#tracks.values()) track.truncate(length);
  }
}
