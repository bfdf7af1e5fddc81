/** The card that lists the events, guards and actions of a clicked state or arrow. */
import type { Overview } from '../../charts/overview.js';
import { button, h } from './dom.js';

export interface Details {
  readonly title: string;
  readonly description: string;
  /** One transition, timer or action list per line. */
  readonly lines: readonly { readonly code: string; readonly note: string }[];
}

export function detailsOfState({ states }: Overview, path: string): Details | undefined {
  const state = states.find((it) => it.path === path);
  if (state === undefined) return undefined;
  const lines = state.details.map((code) => ({ code, note: '' }));
  return { title: state.key, description: state.description, lines };
}

/** Lists the transitions of arrows that are drawn as one. */
export function detailsOfArrows(
  { states }: Overview,
  arrows: Overview['arrows'],
): Details | undefined {
  const [first] = arrows;
  if (first === undefined) return undefined;
  const keyOf = (path: string) => states.find((it) => it.path === path)?.key ?? path;
  const all = arrows.flatMap(({ transitions }) => transitions);
  const byLine = new Map(all.map(({ line, phrase }) => [line, phrase]));
  const lines = [...byLine].map(([code, phrase]) => ({
    code,
    note: phrase === code ? '' : phrase,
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
  show({ title, description, lines }: Details, clicked: Element, action?: HTMLElement): void {
    this.hide();
    this.#marked = clicked;
    clicked.classList.add('inspected');
    const close = button('×', () => this.hide(), { 'aria-label': 'Close the transitions' });
    const items = lines.map(({ code, note }) =>
      h('li', {}, h('code', {}, code), note !== '' && h('span', {}, note)),
    );
    this.element.replaceChildren(
      h('div', { class: 'head' }, h('h3', {}, title), h('p', {}, description), action, close),
      h('ul', { tabindex: 0, hidden: items.length === 0 }, ...items),
    );
    this.element.hidden = false;
  }

  hide(): void {
    this.element.hidden = true;
    this.#marked?.classList.remove('inspected');
  }
}
