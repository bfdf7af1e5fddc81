/** Short names for the leaf states of a user's machine, for places too small for their paths. */
import type { StateModel } from '../../../runtime/chart-model/model.js';
import { activePaths } from '../../../runtime/chart-model/paths.js';
import type { StateValue } from '../../../runtime/trace/record.js';
import type { ChartSource } from './chart-events.js';
import { statesOfChart } from './chart-events.js';

export class LeafNames {
  /** By path. A name is the shortest end of its path that no other leaf has. */
  readonly #names = new Map<string, string>();
  readonly #root: StateModel | undefined;

  constructor(chart: ChartSource | undefined) {
    const states = statesOfChart(chart);
    const paths = states.slice(1).flatMap((it) => (it.states.length === 0 ? it.path : []));
    this.#root = states[0];
    for (const path of paths) {
      const ends = path.split('.').map((_, at, keys) => keys.slice(-at - 1).join('.'));
      const isShared = (end: string) =>
        paths.some((it) => it !== path && `.${it}`.endsWith(`.${end}`));
      this.#names.set(path, ends.find((it) => !isShared(it)) ?? path);
    }
  }

  get all(): string[] {
    return [...this.#names.values()];
  }

  /** The names of the states that can be active together, and have the most letters. */
  get longest(): string[] {
    const longestIn = ({ path, type, states }: StateModel): string[] => {
      if (states.length === 0) return [this.#names.get(path) ?? ''];
      const parts = states.map(longestIn);
      if (type === 'parallel') return parts.flat();
      return parts.reduce((a, b) => (b.join().length > a.join().length ? b : a));
    };
    return this.#root === undefined ? [] : longestIn(this.#root);
  }

  /** Empty if the chart is unknown. */
  of(value: StateValue): string[] {
    return activePaths(value).flatMap((it) => this.#names.get(it) ?? []);
  }
}
