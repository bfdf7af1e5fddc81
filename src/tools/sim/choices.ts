/**
 * The faults and operations of a run, which the shrinker can remove one by one. Each has a source,
 * such as `crash`, and a number that counts from 1 within that source.
 */
import { getOrAdd } from '../../../actors/get-or-add.js';
import type { Address } from '../../../actors/ports.js';

export interface Choice {
  /** A `wait` is a long pause between two operations. */
  readonly kind: 'fault' | 'operation' | 'group' | 'wait';
  readonly source: string;
  readonly number: number;
  /** The affected actor or the calling client. Empty for a fault of the whole system. */
  readonly actor: Address;
  readonly text: string;
}

/** Decides whether a fault or an operation happens. */
export type ChoiceFilter = (choice: Choice) => boolean;

const SOURCE = /^[\w.-]+$/;
const NUMBERS = /^(\d{1,9})(?:-(\d{1,9}))?$/;

/** @internal */
export class Choices {
  /** Undefined allows everything. */
  filter: ChoiceFilter | undefined;
  /** Called for each fault and operation that happens. */
  watcher: ((choice: Choice) => void) | undefined;
  readonly #counts = new Map<string, number>();

  /** The sources that have occurred since a filter or a watcher was set, allowed or not. */
  get sources(): string[] {
    return [...this.#counts.keys()];
  }

  /** `position` replaces the count, for a source that numbers its choices itself. */
  allows(
    kind: Choice['kind'],
    source: string,
    actor: Address,
    text: string,
    position?: number,
  ): boolean {
    if (this.filter === undefined && this.watcher === undefined) return true;
    const number = position ?? (this.#counts.get(source) ?? 0) + 1;
    if (number === 1 && !SOURCE.test(source)) {
      throw new RangeError(`the source '${source}' must consist of letters, digits and hyphens`);
    }
    this.#counts.set(source, number);
    const choice = { kind, source, number, actor, text };
    if (this.filter?.(choice) === false) return false;
    this.watcher?.(choice);
    return true;
  }

  /**
   * Decides on steps that make sense only together, such as the commands of a transaction. The
   * group itself does not count, so call `require` for each of its faults and operations.
   */
  allowsGroup(source: string): boolean {
    return this.allows('group', source, '', '');
  }

  /** Counts a fault or an operation that the scenario cannot run without. Its number is 0. */
  require(kind: Choice['kind'], actor: Address, text: string): void {
    this.watcher?.({ kind, source: 'required', number: 0, actor, text });
  }
}

/** Returns the value of `--keep` for these choices, such as `crash:2,propose:1-3+7`. */
export function formatKeep(choices: readonly Choice[]): string {
  const sources = new Map<string, [first: number, last: number][]>();
  for (const { source, number } of choices) {
    if (number === 0) continue;
    const ranges = getOrAdd(sources, source, () => []);
    const last = ranges.at(-1);
    if (last?.[1] === number - 1) last[1] = number;
    else ranges.push([number, number]);
  }
  const parts = [...sources].map(([source, ranges]) => {
    return `${source}:${ranges.map(([a, b]) => (a === b ? a : `${a}-${b}`)).join('+')}`;
  });
  return parts.join(',') || 'none';
}

/** The inverse of `formatKeep`. Returns undefined if the text is malformed. */
export function parseKeep(text: string): ChoiceFilter | undefined {
  const sources = new Map<string, [first: number, last: number][]>();
  for (const part of text === 'none' ? [] : text.split(',')) {
    const [source = '', numbers = '', extra] = part.split(':');
    if (!SOURCE.test(source) || extra !== undefined) return undefined;
    for (const range of numbers.split('+')) {
      const [, first, last = first] = NUMBERS.exec(range) ?? [];
      if (!(Number(first) <= Number(last))) return undefined;
      getOrAdd(sources, source, () => []).push([Number(first), Number(last)]);
    }
  }
  return ({ source, number }) => {
    return sources.get(source)?.some(([first, last]) => first <= number && number <= last) === true;
  };
}

/** Returns the sources that a valid value of `--keep` names. */
export function sourcesOfKeep(text: string): string[] {
  return text.match(/[^,:]+(?=:)/g) ?? [];
}

export class UnknownSourceError extends RangeError {
  constructor(source: string, known: readonly string[]) {
    super(
      `keep names '${source}', which never occurs in this run; correct the name, or shrink again ` +
        `if the code has changed. The run has: ${known.toSorted().join(', ') || 'none'}`,
    );
  }
}

/** Formats a duration for the text of a fault. */
export function millis(micros: number): string {
  return `${Math.floor(micros / 1000)} ms`;
}
