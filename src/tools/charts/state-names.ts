/** Names states, and sets of states, in the text of a drawing. */
import type { StateType } from '../../runtime/chart-model/model.js';

/** A longer list ends with the number of remaining names. */
const NAMES_MAX = 40;
const ANCESTORS_MAX = 3;
/** Fewer consecutively numbered states are listed one by one. */
const RANGE_MIN = 4;

export interface NamedState {
  readonly path: string;
  readonly key: string;
  readonly parent: string;
  readonly type: StateType;
}

export class StateNames {
  readonly #byPath: ReadonlyMap<string, NamedState>;
  readonly #byKey: ReadonlyMap<string, readonly NamedState[]>;
  readonly #byParent: ReadonlyMap<string, readonly NamedState[]>;
  readonly #rootName: string;

  /** `states` does not include the root. */
  constructor(rootName: string, states: readonly NamedState[]) {
    this.#rootName = rootName;
    this.#byPath = new Map(states.map((it) => [it.path, it]));
    this.#byKey = Map.groupBy(states, ({ key }) => key);
    this.#byParent = Map.groupBy(states, ({ parent }) => parent);
  }

  /** Returns a state's key, after those of its ancestors if other states have the same key. */
  nameOf(path: string, ancestors: number = ANCESTORS_MAX): string {
    const state = this.#byPath.get(path);
    if (state === undefined) return this.#rootName;
    if (state.parent === '' || this.#byKey.get(state.key)?.length === 1) return state.key;
    if (ancestors === 0) return `…${state.key}`;
    return `${this.nameOf(state.parent, ancestors - 1)}.${state.key}`;
  }

  parentOf(path: string): string {
    return this.#byPath.get(path)?.parent ?? '';
  }

  /** Describes the sources of a transition, such as `any state except a` or `step1 … step9`. */
  describe(sources: readonly string[], target: string): string {
    const included = new Set(sources);
    const parts = [...Map.groupBy(sources, (it) => this.parentOf(it))].flatMap(
      ([parent, paths]) => {
        const missing = (this.#byParent.get(parent) ?? []).filter(({ path, type }) => {
          return !included.has(path) && path !== target && type !== 'final' && type !== 'history';
        });
        const names = withRanges(paths.map((path) => this.nameOf(path)));
        const exceptions = withRanges(missing.map(({ key }) => key));
        if (paths.length < 2 || 2 * exceptions.length >= names.length) return names;
        const other = parent === this.parentOf(target) ? ' other' : '';
        const scope = parent === '' && other ? '' : ` in ${this.nameOf(parent)}`;
        const except = missing.length === 0 ? '' : ` (except ${listed(exceptions)})`;
        return [`any${other} state${scope}${except}`];
      },
    );
    return listed(parts);
  }
}

function listed(names: readonly string[]): string {
  const rest = names.length > NAMES_MAX ? ` and ${names.length - NAMES_MAX} more` : '';
  return names.slice(0, NAMES_MAX).join(', ') + rest;
}

function withRanges(names: readonly string[]): string[] {
  const runs: string[][] = [];
  let expected: string | undefined;
  for (const name of names) {
    if (name === expected) runs.at(-1)?.push(name);
    else runs.push([name]);
    expected = name.replace(/\d{1,9}$/, (it) => String(Number(it) + 1).padStart(it.length, '0'));
  }
  return runs.flatMap((run) => (run.length < RANGE_MIN ? run : [`${run[0]} … ${run.at(-1)}`]));
}
