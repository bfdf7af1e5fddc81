/**
 * Pans and zooms a drawing. Panning is native scrolling, so the wheel, one finger and the arrow
 * keys need no code, and a swipe over a chart that fits still scrolls the page.
 */
import { boundsOf, type Point, type Rect } from '../../charts/geometry.js';
import { h } from './dom.js';

export const ZOOM_STEP = 1.3;
const ZOOM_MAX = 3;
/** Until the user zooms, the scale stays in this range, which keeps the text readable. */
const AUTO_SCALE = { min: 0.7, overflowing: 0.92, max: 1.35 } as const;
/** At the lower limit, the labels of an overview have 10 pixels. */
const WINDOW_SCALE = { min: 0.84, max: 1.7 } as const;
/** A mouse that moves fewer pixels than this clicks instead of dragging. */
const DRAG_PIXELS_MIN = 4;
const WHEEL_PIXELS_PER_STEP = 40;
const MARGIN = 16;

export interface Camera {
  /** `auto` and `window` fit the drawing within their range of scales, and `whole` at any scale. */
  readonly zoom: number | 'auto' | 'window' | 'whole';
  readonly left: number;
  readonly top: number;
}

export class ChartViewport {
  readonly element = h('div', {
    class: 'chart-sheet',
    tabindex: 0,
    role: 'region',
    'aria-label': 'Statechart',
  });
  /** Whether the whole drawing is readable in the pane. */
  fits = true;
  #zoom: Camera['zoom'] = 'auto';
  #scale = 1;
  /** The largest scale at which the parts of the last `revealAll` fit together. */
  #autoScaleMax = Infinity;

  constructor() {
    this.#listenToMouse();
    this.#listenToPinch();
    new ResizeObserver(() => this.rescale()).observe(this.element, { box: 'border-box' });
  }

  get camera(): Camera {
    return { zoom: this.#zoom, left: this.element.scrollLeft, top: this.element.scrollTop };
  }

  set camera({ zoom, left, top }: Camera) {
    this.rescale(zoom);
    this.element.scrollTo(left, top);
  }

  rescale(zoom = this.#zoom): void {
    this.#zoom = zoom;
    const svg = this.element.querySelector('svg');
    const pane = this.element.getBoundingClientRect();
    if (svg === null || pane.width === 0) return;
    const { width, height } = svg.viewBox.baseVal;
    const exact = Math.min((pane.width - 2) / width, (pane.height - 2) / height);
    const whole = Math.min(exact, AUTO_SCALE.max);
    // The parent includes the details card. Opening the card must not enlarge the drawing.
    const frameHeight = (this.element.parentElement as HTMLElement).clientHeight;
    this.fits = Math.min(pane.width / width, frameHeight / height) >= AUTO_SCALE.min;
    const readable = this.fits ? Math.max(whole, AUTO_SCALE.min) : AUTO_SCALE.overflowing;
    const auto = Math.min(readable, Math.max(whole, this.#autoScaleMax));
    const window =
      exact >= WINDOW_SCALE.min ? Math.min(exact, WINDOW_SCALE.max) : AUTO_SCALE.overflowing;
    this.#scale =
      typeof zoom === 'number' ? clamp(zoom, whole / 2, ZOOM_MAX) : { auto, window, whole }[zoom];
    svg.style.width = `${width * this.#scale}px`;
    svg.style.height = `${height * this.#scale}px`;
  }

  /** Keeps the part of the drawing at this point of the window in place. */
  zoomBy(factor: number, { x, y } = centreOf(this.element.getBoundingClientRect())): void {
    const svg = this.element.querySelector('svg');
    if (svg === null) return;
    const before = svg.getBoundingClientRect();
    this.rescale(this.#scale * factor);
    const after = svg.getBoundingClientRect();
    const growth = after.width / before.width;
    this.element.scrollBy(
      after.x + (x - before.x) * growth - x,
      after.y + (y - before.y) * growth - y,
    );
  }

  /** Pans to a part that is not wholly visible. Unlike `scrollIntoView`, never moves the page. */
  reveal(part: Element | undefined): void {
    if (part !== undefined) this.#panTo(part.getBoundingClientRect());
  }

  /** Like `reveal`. Unless the user has zoomed, this zooms out until the parts fit together. */
  revealAll(parts: readonly Element[]): void {
    const bounds = (): Rect => boundsOf(parts.map((it) => it.getBoundingClientRect()));
    if (parts.length === 0 || this.element.clientWidth === 0) return;
    this.#autoScaleMax = Infinity;
    this.rescale();
    const { width, height } = bounds();
    const { clientWidth, clientHeight } = this.element;
    const factor = Math.min(
      (clientWidth - 2 * MARGIN) / width,
      (clientHeight - 2 * MARGIN) / height,
    );
    if (factor < 1 && this.#zoom === 'auto') this.#autoScaleMax = this.#scale * factor;
    this.rescale();
    this.#panTo(bounds());
  }

  #panTo({ x, y, width, height }: Rect): void {
    const pane = this.element.getBoundingClientRect();
    this.element.scrollBy(
      distanceToReveal(x - pane.x, width, this.element.clientWidth),
      distanceToReveal(y - pane.y, height, this.element.clientHeight),
    );
  }

  #listenToMouse(): void {
    const { element } = this;
    let grip: (Point & Camera) | undefined;
    element.addEventListener('pointerdown', ({ pointerType, target, x, y }) => {
      // The element itself is the target when the user drags a scroll bar.
      grip = pointerType === 'mouse' && target !== element ? { x, y, ...this.camera } : undefined;
    });
    element.addEventListener('pointermove', ({ buttons, pointerId, x, y }) => {
      if (buttons === 0) grip = undefined;
      if (grip === undefined || Math.hypot(x - grip.x, y - grip.y) < DRAG_PIXELS_MIN) return;
      // The capture also keeps the final click from reaching a state or an arrow.
      element.setPointerCapture(pointerId);
      element.scrollTo(grip.left + grip.x - x, grip.top + grip.y - y);
    });
    element.addEventListener('wheel', (event) => {
      // Browsers report a pinch on a trackpad as the wheel with Ctrl.
      if (!event.ctrlKey && !event.metaKey) return;
      event.preventDefault();
      this.zoomBy(ZOOM_STEP ** clamp(-event.deltaY / WHEEL_PIXELS_PER_STEP, -1, 1), event);
    });
  }

  #listenToPinch(): void {
    let lastSpan = 0;
    const pinch = (event: TouchEvent): void => {
      const [a, b] = event.touches;
      if (a === undefined || b === undefined) return;
      if (event.cancelable) event.preventDefault();
      const between = new DOMRect(
        a.clientX,
        a.clientY,
        b.clientX - a.clientX,
        b.clientY - a.clientY,
      );
      const span = Math.hypot(between.width, between.height);
      if (event.type === 'touchmove' && lastSpan > 0)
        this.zoomBy(span / lastSpan, centreOf(between));
      lastSpan = span;
    };
    this.element.addEventListener('touchstart', pinch);
    this.element.addEventListener('touchmove', pinch);
  }
}

/** Centres a part along one axis, or shows its start if it is longer than the pane. */
function distanceToReveal(start: number, length: number, paneLength: number): number {
  if (start >= 0 && start + length <= paneLength) return 0;
  return start - Math.max(MARGIN, (paneLength - length) / 2);
}

function centreOf({ x, y, width, height }: DOMRect): Point {
  return { x: x + width / 2, y: y + height / 2 };
}

function clamp(value: number, min: number, max: number): number {
  return Math.min(max, Math.max(min, value));
}
