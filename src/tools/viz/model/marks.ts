/** Marks are notable positions in a run that the user can jump to. */
import type { Address, Micros } from '../../../../actors/ports.js';
import { countWhile } from './search.js';

export type MarkKind = 'election' | 'commit' | 'violation' | 'fault' | 'answer';

export interface Mark {
  readonly kind: MarkKind;
  /** The position just after the event that caused the mark. */
  readonly position: number;
  readonly at: Micros;
  readonly actor: Address;
  readonly text: string;
  /** For a commit, the number of newly committed entries. */
  readonly entries?: number;
  /** For a commit, the index of the last of these entries. */
  readonly index?: number;
}

/** A list of marks, sorted by position. */
export class Marks {
  #all: Mark[] = [];

  get all(): readonly Mark[] {
    return this.#all;
  }

  add(mark: Mark): void {
    this.#all.push(mark);
  }

  /** Returns the first mark of this kind after the position. */
  after(position: number, kind: MarkKind): Mark | undefined {
    const first = countWhile(
      this.#all.length,
      (at) => (this.#all[at] as Mark).position <= position,
    );
    return this.#all.slice(first).find((it) => it.kind === kind);
  }

  /** Returns the last mark of this kind before the position. */
  before(position: number, kind: MarkKind): Mark | undefined {
    return this.#all.findLast((it) => it.kind === kind && it.position < position);
  }

  drop(count: number): void {
    const kept = this.#all.filter(({ position }) => position > count);
    this.#all = kept.map((mark) => ({ ...mark, position: mark.position - count }));
  }

  truncate(length: number): void {
    this.#all = this.#all.filter(({ position }) => position <= length);
  }
}
