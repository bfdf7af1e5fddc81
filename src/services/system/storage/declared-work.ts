/**
 * The delays and invokes of an actor's active states, and the states that are final. These take
 * effect only when a state is entered, so after an edit, a restored actor could wait forever. Each
 * record therefore lists them, as one string.
 */
import type { AnyMachineSnapshot, AnyStateNode } from 'xstate';
import { activeStatesOf } from '../../../runtime/xstate/snapshots.js';

const SEPARATOR = /, (?=(?:after|invoke|final) )/;
const AFTER = 'after ';

type DeclaredInvoke = Pick<AnyStateNode['invoke'][number], 'id' | 'src'>;

export function declaredWork(snapshot: AnyMachineSnapshot): string {
  const work = new Set<string>();
  for (const state of activeStatesOf(snapshot)) {
    for (const { delay } of state.after) work.add(`${AFTER}${delay} in ${state.id}`);
    for (const invoke of state.invoke) work.add(entryOf(invoke));
    if (state.type === 'final') work.add(`final ${state.id}`);
  }
  return [...work].sort().join(', ');
}

function entryOf({ id, src }: DeclaredInvoke): string {
  return `invoke ${src} as ${id}`;
}

/** Reads the list of a record. */
export class DeclaredWork {
  readonly #entries: readonly string[];

  constructor(declared: string) {
    this.#entries = declared === '' ? [] : declared.split(SEPARATOR);
  }

  /** The keys in the state's `after`, including those whose timers have fired. */
  delaysOf({ id }: Pick<AnyStateNode, 'id'>): string[] {
    const end = ` in ${id}`;
    const own = this.#entries.filter((it) => it.startsWith(AFTER) && it.endsWith(end));
    return own.map((it) => it.slice(AFTER.length, -end.length));
  }

  /** Returns the list with its delays moved to other states. `ids` maps old ids to new ones. */
  withDelaysMoved(ids: ReadonlyMap<string, string>): string {
    const moved = new Map<string, string>();
    for (const [id, newId] of ids) {
      for (const key of this.delaysOf({ id })) {
        moved.set(`${AFTER}${key} in ${id}`, `${AFTER}${key} in ${newId}`);
      }
    }
    return this.#entries.map((it) => moved.get(it) ?? it).join(', ');
  }

  /** Whether an invoke had this id and this logic. It may have ended. */
  hasInvoke(invoke: DeclaredInvoke): boolean {
    return this.#entries.includes(entryOf(invoke));
  }

  hasFinal(stateId: string): boolean {
    return this.#entries.includes(`final ${stateId}`);
  }

  /** Whether the snapshot declares the same work, apart from the keys in its states' `after`. */
  differsOnlyInDelays(snapshot: AnyMachineSnapshot): boolean {
    const others = (entries: readonly string[]) => entries.filter((it) => !it.startsWith(AFTER));
    const stored = others(this.#entries);
    const declared = others(new DeclaredWork(declaredWork(snapshot)).#entries);
    const delays = activeStatesOf(snapshot).flatMap((it) => this.delaysOf(it));
    // A delay that belongs to none of the states means that its state has another id now.
    const hasAllDelays = stored.length + delays.length === this.#entries.length;
    return hasAllDelays && stored.join() === declared.join();
  }
}
