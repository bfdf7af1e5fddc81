/** The card that lists the events, guards and actions of a clicked state or arrow. */
import type { Excerpt } from '../model/chart-code.js';
import { sourceLink } from './chart-code-view.js';
import type { Drawing, Label } from './chart-drawings.js';
import { button, h } from './dom.js';

interface Line {
  readonly text: string;
  readonly note: string;
  readonly source: readonly Excerpt[];
}

export interface Details {
  readonly title: string;
  readonly description: string;
  /** One transition, timer or action list per line. */
  readonly lines: readonly Line[];
  /** The source of a state. An arrow has one for each line instead. */
  readonly source?: readonly Excerpt[];
}

export function detailsOfState({ overview, code }: Drawing, path: string): Details {
  const root = { ...overview, key: overview.name };
  const state = overview.states.find((it) => it.path === path) ?? root;
  // A click on an arrow may send its event, so the state has the arrow's description too.
  const own = overview.arrows.flatMap((it) => (it.from === path ? it.transitions : []));
  const described = [...own, ...(state.events ?? [])].filter(
    (it) => !it.line.startsWith(it.phrase),
  );
  const lines = state.details.map((text) => ({
    text,
    note: described.find(({ line }) => line === text)?.phrase ?? '',
    source: code.ofDetail(path, text),
  }));
  return { title: state.key, description: state.description, lines, source: code.ofState(path) };
}

export function detailsOfLabel({ overview, code }: Drawing, label: Label): Details {
  const keyOf = (path = '') => overview.states.find((it) => it.path === path)?.key ?? overview.name;
  const all = label.transitions;
  const byLine = new Map(all.map((it) => [it.line, it]));
  const lines = [...byLine].map(([text, transition]) => ({
    text,
    note: transition.phrase === text ? '' : transition.phrase,
    source: code.ofTransitions(all.filter(({ line }) => line === text)),
  }));
  const sources = new Set(label.from).size;
  const from = sources > 1 ? `${sources} states` : keyOf(label.from[0]);
  const { to } = label.element.dataset;
  return { title: to === undefined ? from : `${from} → ${keyOf(to)}`, description: '', lines };
}

export class DetailsCard {
  readonly element = h('section', {
    class: 'chart-details',
    'aria-label': 'Transitions',
    hidden: true,
  });
  #marked: SVGElement | undefined;

  /** Shows the card below the chart, and marks the clicked element. */
  show(details: Details, clicked: SVGElement, action?: HTMLElement): void {
    const { title, description, lines } = details;
    this.hide();
    this.#marked = clicked;
    clicked.classList.add('inspected');
    const close = button('×', () => this.hide(), { 'aria-label': 'Close the transitions' });
    const items = lines.map(({ text, note, source }) =>
      h(
        'li',
        {},
        sourceLink(text, source),
        h('code', {}, text),
        note !== '' && h('span', {}, note),
      ),
    );
    const link = sourceLink(title, details.source ?? []);
    this.element.replaceChildren(
      h('div', { class: 'head' }, h('h3', {}, title), link, h('p', {}, description), action, close),
      h('ul', { tabindex: 0, hidden: items.length === 0 }, ...items),
    );
    this.element.hidden = false;
  }

  /** Moves the keyboard focus to the card's action, if the card is open. `hide` moves it back. */
  focus(): void {
    this.element.querySelector<HTMLElement>('.head > p + button')?.focus();
  }

  hide(): void {
    if (this.element.querySelector(':focus-visible') !== null) this.#marked?.focus();
    this.element.hidden = true;
    this.#marked?.classList.remove('inspected');
  }
}
