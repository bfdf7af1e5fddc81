/** The search box of a chart. It searches the model, so it also finds what the drawing hides. */
import { transitionLabel } from '../../../runtime/chart-model/labels.js';
import { type ChartModel, statesOf } from '../../../runtime/chart-model/model.js';
import type { Drawing } from './chart-drawings.js';
import { h, setText } from './dom.js';

/** A state, or the transition of that state with this label. */
export interface Match {
  readonly path: string;
  readonly line?: string;
}

export class ChartSearch {
  readonly input = h('input', {
    type: 'search',
    placeholder: 'Find a state or event',
    'aria-label': 'Find in the chart',
    title: 'Enter goes to the next match (/)',
  });
  readonly count = h('output');
  #matches: readonly Match[] = [];
  /** The index of the match that the user went to last, or -1. */
  #current = -1;

  constructor(goTo: (match: Match) => void) {
    this.input.addEventListener('keydown', ({ key, shiftKey }) => {
      const { length } = this.#matches;
      if (key !== 'Enter' || length === 0) return;
      const next = shiftKey ? Math.max(0, this.#current) + length - 1 : this.#current + 1;
      this.#current = next % length;
      setText(this.count, `${this.#current + 1} of ${length}`);
      goTo(this.#matches[this.#current] as Match);
    });
  }

  /** Finds the box's text in names, events, guards and actions. States come first. */
  search(model: ChartModel | undefined): void {
    const query = this.input.value.trim().toLowerCase();
    const has = (...texts: string[]) => texts.some((it) => it.toLowerCase().includes(query));
    const states = model === undefined || query === '' ? [] : statesOf(model.root);
    this.#current = -1;
    this.#matches = [
      ...states.filter(({ key, entry, exit }) => has(key, ...entry, ...exit)),
      ...states.flatMap(({ path, transitions }) =>
        transitions
          .filter((it) => has(transitionLabel(it), it.description ?? ''))
          .map((it) => ({ path, line: transitionLabel(it) })),
      ),
    ];
    setText(this.count, query === '' ? '' : `${this.#matches.length} found`);
  }

  /** Marks the matches that are drawn, and returns the first. */
  highlight(drawing: Drawing): Element | undefined {
    for (const old of drawing.svg.querySelectorAll('.found')) old.classList.remove('found');
    const found = elementsOf(drawing, this.#matches);
    for (const element of found) element.classList.add('found');
    return found[0];
  }
}

export function elementsOf({ states, labels }: Drawing, matches: readonly Match[]): SVGElement[] {
  const keys = new Set(matches.map(({ path, line }) => `${path}\n${line}`));
  return [
    ...matches.flatMap(({ path, line }) => (line === undefined && states.get(path)) || []),
    ...labels
      .filter(({ transitions }) => transitions.some((it) => keys.has(`${it.source}\n${it.line}`)))
      .map(({ element }) => element),
  ];
}
