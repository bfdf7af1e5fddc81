/** The chart of a durable machine, with the number of instances in each state. */
import {
  isActiveIn,
  type ShownStep,
  type StateCounts,
  type SuspendedState,
} from '../live/durable-protocol.js';
import { h, s, set, setText } from './dom.js';

/** A chart that does not fit at this scale scrolls, so that its text stays readable. */
const SCALE_MIN = 0.75;
const SCALE_MAX = 1.35;

export class DurableChart {
  readonly element = h('div', { class: 'durable-chart' });
  #states: { readonly path: string; readonly group: Element; readonly count: Element }[] = [];
  #marked = '';

  /** `choose` receives the path of a state that the user has selected. */
  constructor(choose: (path: string) => void) {
    const chooseAt = ({ target }: Event): void => {
      const path = (target as Element).closest('[data-state]')?.getAttribute('data-state');
      if (typeof path === 'string') choose(path);
    };
    this.element.addEventListener('click', chooseAt);
    this.element.addEventListener('keydown', (event) => {
      if (event.key === 'Enter' || event.key === ' ') chooseAt(event);
    });
  }

  /** Shows a drawing of `overviewSvg`, which has escaped the names in the machine. */
  draw(text: string): void {
    const parsed = new DOMParser().parseFromString(text, 'text/html');
    const svg = parsed.querySelector('svg') as SVGSVGElement;
    this.element.replaceChildren(svg);
    this.#marked = '';
    const width = Number(svg.getAttribute('width'));
    const height = Number(svg.getAttribute('height'));
    svg.style.minWidth = `${SCALE_MIN * width}px`;
    svg.style.minHeight = `${SCALE_MIN * height}px`;
    svg.style.maxWidth = `${SCALE_MAX * width}px`;
    for (const arrow of svg.querySelectorAll('.arrow')) arrow.removeAttribute('tabindex');
    this.#states = [...svg.querySelectorAll('.state:not(.history)')].map((group) => {
      const count = s('text', { class: 'instances', ...placeOfCount(group) });
      group.append(count);
      return { path: group.getAttribute('data-state') ?? '', group, count };
    });
  }

  /** `chosen` is the state that filters the list, and `leaves` are those of the open instance. */
  show({ total, states }: StateCounts, chosen: string, leaves: readonly string[]): void {
    const counts = new Map([...Object.entries(states), ['', total]]);
    for (const { path, group, count } of this.#states) {
      const instances = counts.get(path) ?? 0;
      setText(count, instances.toLocaleString('en-US'));
      set(group, 'aria-label', `${path || 'all states'}: ${instances}`);
      set(group, 'aria-pressed', String(path === chosen && path !== ''));
      group.classList.toggle('occupied', instances > 0);
      group.classList.toggle('active', isActiveIn(leaves, path));
    }
  }

  markArrows(arrows: ShownStep['arrows']): void {
    const drawn = [...this.element.querySelectorAll<SVGElement>('.arrow')];
    const find = (id: string) => drawn.find(({ dataset }) => dataset['arrow'] === id);
    const taken = new Set(arrows.map(({ id, sharedId }) => find(id) ?? find(sharedId)));
    for (const arrow of drawn) arrow.classList.toggle('taken', taken.has(arrow));
  }

  scrollToStep(): void {
    for (const selector of ['.active[data-badges]', '.taken .label']) {
      this.element.querySelector(selector)?.scrollIntoView({ block: 'nearest', inline: 'nearest' });
    }
  }

  /** Labels each state that has suspended instances. The label's tooltip has one of the errors. */
  markSuspended(states: readonly SuspendedState[]): void {
    const marked = JSON.stringify(states);
    if (marked === this.#marked) return;
    this.#marked = marked;
    for (const { path, group } of this.#states) {
      const found = states.find((it) => it.path === path);
      group.querySelector(':scope > .suspension')?.remove();
      group.classList.toggle('suspended', found !== undefined);
      if (found !== undefined) group.append(suspensionLabel(group, found));
    }
  }
}

/** The label sits on the bottom edge of the state. */
function suspensionLabel(group: Element, { count, isPartial, error }: SuspendedState): Element {
  const { x, y, width, height } = (group.firstElementChild as SVGGraphicsElement).getBBox();
  const text = `${count.toLocaleString('en-US')}${isPartial ? '+' : ''} suspended`;
  const half = 4 + 3 * text.length;
  return s(
    'g',
    { class: 'suspension', transform: `translate(${x + width / 2} ${y + height})` },
    s('title', {}, error),
    s('rect', { x: -half, y: -4, width: 2 * half, height: 15, rx: 7 }),
    s('text', { y: 7 }, text),
  );
}

/** A state with children has no space for badges, so its count goes in its top right corner. */
function placeOfCount(group: Element): Record<string, string | number> {
  const badges = group.getAttribute('data-badges')?.split(' ').map(Number);
  const frame = ['x', 'y', 'width'].map((it) => Number(group.firstElementChild?.getAttribute(it)));
  const [x = 0, y = 0, width = 0] = badges ?? frame;
  if (badges === undefined) return { x: x + width - 10, y: y + 19, 'text-anchor': 'end' };
  return { x: x + width / 2, y: y + 14, 'text-anchor': 'middle' };
}
