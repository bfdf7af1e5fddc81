/** Finds the source code of a built-in chart's states and transitions. */
import { transitionLabel } from '../../../runtime/chart-model/labels.js';
import { type ChartModel, type StateModel, statesOf } from '../../../runtime/chart-model/model.js';
import { isInside } from '../../../runtime/chart-model/paths.js';
import {
  hiddenLine,
  inheritedLine,
  type OverviewTransition,
  ownLines,
} from '../../charts/overview.js';

/** Consecutive lines of a source file. */
export interface Excerpt {
  readonly file: string;
  /** The number of the first line. */
  readonly line: number;
  readonly code: string;
}

/** Indexes of excerpts: the place in the chart, then the code of the guard and the actions. */
type Indexes = readonly number[];

interface StateCode {
  readonly definition: Indexes;
  readonly entry: Indexes;
  readonly exit: Indexes;
  /** In the order of the state's model. */
  readonly transitions: readonly Indexes[];
}

/** The data that `build/chart-code.mjs` puts into the page. */
export interface ChartCode {
  readonly excerpts: readonly Excerpt[];
  /** By path. */
  readonly states: Readonly<Record<string, StateCode>>;
}

/** A user's chart has no code in the page, so all its lookups return no excerpts. */
export class CodeIndex {
  readonly #states: readonly StateModel[];
  readonly #code: ChartCode | undefined;

  constructor(model: ChartModel, code: ChartCode | undefined) {
    this.#states = code === undefined ? [] : statesOf(model.root);
    this.#code = code;
  }

  ofState(path: string): Excerpt[] {
    return this.#excerpts(this.#code?.states[path]?.definition);
  }

  /** One arrow can stand for equal transitions of several states, each with its own source. */
  ofTransitions(merged: readonly OverviewTransition[]): Excerpt[] {
    const indexes = merged.flatMap(({ source, line }) => {
      const { transitions = [] } = this.#states.find(({ path }) => path === source) ?? {};
      const at = transitions.map(transitionLabel).indexOf(line);
      return this.#code?.states[source]?.transitions[at] ?? [];
    });
    return this.#excerpts([...new Set(indexes)]);
  }

  /** `detail` is a line of the overview's `details` for the state at `path`. */
  ofDetail(path: string, detail: string): Excerpt[] {
    for (const owner of this.#states) {
      const lines = ownLines(owner);
      const at = lines.findIndex((line) => listedAs(path, owner, line) === detail);
      if (at < 0) continue;
      const code = this.#code?.states[owner.path];
      const kind = (['entry', 'exit'] as const).find((it) => lines[at]?.startsWith(`${it} / `));
      // The transitions are the last lines.
      return this.#excerpts(code?.transitions.at(at - lines.length) ?? (kind && code?.[kind]));
    }
    return [];
  }

  #excerpts(indexes: Indexes = []): Excerpt[] {
    return indexes.flatMap((at) => this.#code?.excerpts[at] ?? []);
  }
}

/** Returns the form that one of the owner's lines has in the details of the state at `path`. */
function listedAs(path: string, owner: StateModel, line: string): string | undefined {
  if (owner.path === path) return line;
  if (isInside(owner.path, path)) return hiddenLine(owner, line);
  return isInside(path, owner.path) ? inheritedLine(owner, line) : undefined;
}
