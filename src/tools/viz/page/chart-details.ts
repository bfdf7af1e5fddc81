/** The card that lists the events, guards and actions of a clicked state or arrow. */
import type { Overview } from '../../charts/overview.js';
import type { Excerpt } from '../model/chart-code.js';
import { sourceLink } from './chart-code-view.js';
import type { Drawing } from './chart-drawings.js';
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

export function detailsOfState({ overview, code }: Drawing, path: string): Details | undefined {
  const state = overview.states.find((it) => it.path === path);
  if (state === undefined) return undefined;
  const lines = state.details.map((text) => ({
    text,
    note: '',
    source: code.ofDetail(path, text),
  }));
  return { title: state.key, description: state.description, lines, source: code.ofState(path) };
}

/** Lists the transitions of arrows that are drawn as one. */
export function detailsOfArrows(
  { overview: { states }, code }: Drawing,
  arrows: Overview['arrows'],
): Details | undefined {
  const [first] = arrows;
  if (first === undefined) return undefined;
  const keyOf = (path: string) => states.find((it) => it.path === path)?.key ?? path;
  const all = arrows.flatMap(({ transitions }) => transitions);
  const byLine = new Map(all.map((it) => [it.line, it]));
  const lines = [...byLine].map(([text, transition]) => ({
    text,
    note: transition.phrase === text ? '' : transition.phrase,
    source: code.ofTransitions(all.filter(({ line }) => line === text)),
  }));
  const sources = new Set(arrows.map(({ from }) => from)).size;
  const from = sources === 1 ? keyOf(first.from) : `${sources} states`;
  return { title: `${from} → ${keyOf(first.to)}`, description: '', lines };
}

export class DetailsCard {
  readonly element = h('section', {
    class: 'chart-details',
    'aria-label': 'Transitions',
    hidden: true,
  });
  #marked: Element | undefined;

  /** Shows the card below the chart, and marks the clicked element. */
  show(details: Details, clicked: Element, action?: HTMLElement): void {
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

  hide(): void {
    this.element.hidden = true;
    this.#marked?.classList.remove('inspected');
  }
}
