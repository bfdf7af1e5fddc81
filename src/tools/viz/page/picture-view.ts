/**
 * Draws a MapReduce job or a sharded store instead of the nodes. The picture is HTML, and its
 * parts name each other in attributes: `data-id` names a part, `data-to` draws arrows to the
 * parts in a comma-separated list, and a new part with `data-from` flies in from there.
 */

import type { App, View } from './app.js';
import { h, s } from './dom.js';
import { liveTabOf } from './focus.js';
import { jobPicture } from './job-picture.js';
import { liveJobPicture, liveStorePicture } from './live-pictures.js';
import { storePicture } from './store-picture.js';

/** All sizes in the picture follow its font size, which is the largest at which it fits. */
const FONT_PIXELS = { min: 8, max: 17, step: 0.5 };
const FLIGHT_MS = 700;
const TIP = 5;

export class PictureView implements View {
  readonly #board = h('div', { class: 'board' });
  readonly #arrows = s('svg', { class: 'arrows', 'aria-hidden': 'true' });
  readonly #element: HTMLElement;
  readonly #isMotionReduced = matchMedia('(prefers-reduced-motion: reduce)').matches;
  #drawn = '';
  /** A redraw while the pointer is down would replace the button and lose the click. */
  #isPressed = false;
  #fontPixels = FONT_PIXELS.max;

  constructor(app: App, cluster: HTMLElement) {
    const onclick = ({ target }: Event): void => {
      const choice = (target as Element).closest<HTMLElement>('[data-select]')?.dataset['select'];
      if (!app.isLesson) app.select(choice === undefined ? { type: 'none' } : JSON.parse(choice));
    };
    this.#element = h('div', { class: 'picture', onclick }, this.#arrows, this.#board);
    cluster.prepend(this.#element);
    for (const type of ['pointerdown', 'pointerup', 'pointercancel', 'contextmenu']) {
      document.addEventListener(type, ({ target }) => {
        this.#isPressed = type === 'pointerdown' && this.#board.contains(target as Node);
        app.changed();
      });
    }
    this.#board.addEventListener('scroll', () => this.#layOut());
    new ResizeObserver(() => {
      this.#fontPixels = FONT_PIXELS.max;
      this.#layOut();
    }).observe(this.#element);
  }

  reset(app: App): void {
    const type = pictureTypeOf(app);
    if (type === undefined) delete document.body.dataset['picture'];
    else document.body.dataset['picture'] = type;
    this.#drawn = '';
    this.#fontPixels = FONT_PIXELS.max;
    this.#board.replaceChildren();
    this.#arrows.replaceChildren();
  }

  drawThrottled(app: App): void {
    const type = pictureTypeOf(app);
    if (type !== document.body.dataset['picture']) this.reset(app);
    if (type === undefined || this.#isPressed) return;
    this.#element.classList.toggle('playing', app.isPlaying);
    const next = pictureOf(app);
    if (next.outerHTML === this.#drawn) return;
    this.#drawn = next.outerHTML;
    const known = new Set(this.#partsWith('id').map(({ dataset }) => dataset['id']));
    const focused = this.#board.querySelector<HTMLElement>(':focus')?.dataset['id'];
    this.#board.replaceChildren(next);
    this.#partNamed(focused)?.focus({ preventScroll: true });
    this.#layOut();
    if (this.#isMotionReduced || !app.isPlaying) return;
    for (const part of this.#partsWith('from')) if (!known.has(part.dataset['id'])) this.#fly(part);
  }

  /** The font only shrinks during a run, so that the picture does not change size all the time. */
  #layOut(): void {
    const board = this.#board;
    if (board.clientHeight === 0) return;
    const overflows = () =>
      board.scrollHeight > board.clientHeight || board.scrollWidth > board.clientWidth;
    board.style.fontSize = `${this.#fontPixels}px`;
    while (overflows() && this.#fontPixels > FONT_PIXELS.min) {
      this.#fontPixels -= FONT_PIXELS.step;
      board.style.fontSize = `${this.#fontPixels}px`;
    }
    const arrows = this.#partsWith('to').flatMap((part) => {
      return (part.dataset['to'] ?? '').split(',').flatMap((id) => this.#arrowOf(part, id));
    });
    this.#arrows.replaceChildren(...arrows);
  }

  #arrowOf(part: HTMLElement, targetId: string): SVGElement[] {
    const target = this.#partNamed(targetId);
    const isShown = (it: HTMLElement) =>
      it.offsetWidth > 0 && getComputedStyle(it).visibility === 'visible';
    if (target === undefined || !isShown(part) || !isShown(target)) return [];
    const { x, y } = this.#element.getBoundingClientRect();
    const d = arrowPath(part.getBoundingClientRect(), target.getBoundingClientRect());
    const attributes = { class: part.dataset['arrow'], transform: `translate(${-x} ${-y})` };
    return [s('g', attributes, s('path', { d: d.line, class: 'line' }), s('path', { d: d.tip }))];
  }

  #fly(part: HTMLElement): void {
    const from = this.#partNamed(part.dataset['from'])?.getBoundingClientRect();
    if (from === undefined) return;
    const to = part.getBoundingClientRect();
    const start = { translate: `${from.x - to.x}px ${from.y - to.y}px`, opacity: 0.4, offset: 0 };
    part.animate([start], { duration: FLIGHT_MS, easing: 'ease-in-out' });
  }

  #partsWith(name: string): HTMLElement[] {
    return [...this.#board.querySelectorAll<HTMLElement>(`[data-${name}]`)];
  }

  #partNamed(id: string | undefined): HTMLElement | undefined {
    return this.#partsWith('id').find(({ dataset }) => dataset['id'] === id);
  }
}

/** Undefined if the cluster pane shows nodes and messages instead of a picture. */
export function pictureTypeOf(app: App): 'job' | 'store' | undefined {
  const type = app.picture?.type ?? liveTabOf(app);
  return type === 'raft' ? undefined : type;
}

function pictureOf(app: App): HTMLElement {
  const { picture } = app;
  if (picture === undefined)
    return liveTabOf(app) === 'job' ? liveJobPicture(app) : liveStorePicture(app);
  return picture.type === 'job' ? jobPicture(app, picture) : storePicture(app, picture);
}

/** The arrow points down if the target is below, and otherwise sideways. */
function arrowPath(from: DOMRect, to: DOMRect): { line: string; tip: string } {
  if (to.top >= from.bottom) {
    const x = from.x + from.width / 2;
    // Arrows from several parts spread over the target's upper edge.
    const middle = to.x + to.width / 2;
    const spread = middle + Math.max(-to.width / 3, Math.min(to.width / 3, (x - middle) / 5));
    const end = Math.abs(x - middle) < to.width / 5 ? x : spread;
    const bend = (from.bottom + to.top) / 2;
    return {
      line: `M${x} ${from.bottom}C${x} ${bend} ${end} ${bend - TIP} ${end} ${to.top - TIP}`,
      tip: `M${end} ${to.top}l${-TIP * 0.8} ${-TIP * 1.2}h${TIP * 1.6}z`,
    };
  }
  const y = from.y + from.height / 2;
  const [start, end, back] = to.x > from.x ? [from.right, to.x, -TIP] : [from.x, to.right, TIP];
  return {
    line: `M${start} ${y}H${end + back}`,
    tip: `M${end} ${y}l${back * 1.6} ${-TIP}v${2 * TIP}z`,
  };
}
