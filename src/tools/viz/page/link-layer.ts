/** Draws the links of the cluster, and their faults. */
import type { Point, Size } from '../../charts/geometry.js';
import { hasEffect, type LinkView } from '../model/links.js';
import type { App } from './app.js';
import type { Place } from './cluster-layout.js';
import { LOST_SHAPE } from './colours.js';
import { s, set } from './dom.js';

/** A quadratic curve. */
export type Route = readonly [start: Point, control: Point, end: Point];

/** How far the link between two cards bends toward the middle, to pass the cards between them. */
const BEND = 0.55;

export function routeOf(from: Place, to: Place, { width, height }: Size): Route {
  const [start, end] = [from.port ?? from, to.port ?? to];
  const bend = from.port === undefined ? 0 : BEND;
  const toward = (a: number, b: number, middle: number) =>
    ((a + b) / 2) * (1 - bend) + middle * bend;
  return [
    start,
    { x: toward(start.x, end.x, width / 2), y: toward(start.y, end.y, height / 2) },
    end,
  ];
}

/** `share` is 0 at the start, and 1 at the end. */
export function pointOn([a, b, c]: Route, share: number): Point {
  const mix = (axis: 'x' | 'y') =>
    (1 - share) ** 2 * a[axis] + 2 * share * (1 - share) * b[axis] + share ** 2 * c[axis];
  return { x: mix('x'), y: mix('y') };
}

export function routePath(route: Route): string {
  const [start, control, end] = route.map(({ x, y }) => `${x.toFixed(1)} ${y.toFixed(1)}`);
  return `M${start}Q${control} ${end}`;
}

interface Link {
  readonly a: string;
  readonly b: string;
  readonly route: Route;
  /** True if the ends are in different groups. */
  readonly isAcross: boolean;
  element?: SVGGElement | undefined;
}

/** Identifies one direction of a link. A name may contain spaces. */
export function linkKey(from: string, to: string): string {
  return `${from}\n${to}`;
}

export class LinkLayer {
  readonly element = s('g', { class: 'links' });
  #links: Link[] = [];

  arrange(
    actors: readonly string[],
    describe: (a: string, b: string) => Omit<Link, 'a' | 'b'>,
  ): void {
    this.element.replaceChildren();
    this.#links = actors.flatMap((a, at) =>
      actors.slice(at + 1).map((b) => ({ a, b, ...describe(a, b) })),
    );
  }

  /** If `used` is given, a link without a fault is drawn only if it is in that set, or selected. */
  draw(app: App, views: readonly LinkView[], used: ReadonlySet<string> | undefined): void {
    const { selection } = app;
    const effective = views.filter((it) => hasEffect(it, app.player.recording.flights));
    const wrong = new Map(effective.map((view) => [linkKey(view.from, view.to), view]));
    // Loss on all links would bring the whole mesh back. The toolbar shows that setting.
    const isEverywhere =
      views.filter(({ dropPpm }) => dropPpm > 0).length >= 2 * this.#links.length;
    for (const link of this.#links) {
      const { a, b, route } = link;
      const keys = [linkKey(a, b), linkKey(b, a)];
      const [there, back] = keys.map((it) => wrong.get(it));
      const isSelected =
        selection.type === 'link' && keys.includes(linkKey(selection.from, selection.to));
      const cuts = [there, back].filter((it) => it?.isCut === true).length;
      const kind = cuts === 2 ? 'cut' : cuts === 1 ? 'half' : there || back ? 'poor' : 'fine';
      const isFaulty = cuts > 0 || (kind === 'poor' && !isEverywhere);
      if (!(isFaulty || isSelected || keys.some((it) => used?.has(it) ?? true))) {
        link.element?.remove();
        link.element = undefined;
        continue;
      }
      link.element ??= this.element.appendChild(lineOf(app, link));
      set(link.element, 'class', `link ${kind}${isSelected ? ' selected' : ''}`);
      const arrow =
        kind === 'half' ? arrowOf(route[back?.isCut ? 0 : 2], route[back?.isCut ? 2 : 0]) : '';
      set(link.element.lastElementChild as Element, 'd', kind === 'cut' ? LOST_SHAPE : arrow);
    }
  }
}

function lineOf(app: App, { a, b, route, isAcross }: Link): SVGGElement {
  const d = routePath(route);
  const { x, y } = pointOn(route, 0.5);
  const onclick = (event: MouseEvent) => {
    event.stopPropagation();
    app.select({ type: 'link', from: a, to: b });
  };
  return s(
    'g',
    { onclick, 'data-across': isAcross },
    s('title', {}, `Link ${a} – ${b}`),
    s('path', { d, class: 'hit' }),
    s('path', { d, class: 'line' }),
    s('path', { class: 'sign', transform: `translate(${x} ${y})` }),
  );
}

/** Returns an arrow that points in the direction that still works. */
function arrowOf(from: Point, to: Point): string {
  const angle = Math.atan2(to.y - from.y, to.x - from.x);
  const at = (turn: number, length: number) => {
    const [dx, dy] = [Math.cos(angle + turn) * length, Math.sin(angle + turn) * length];
    return `${dx.toFixed(1)} ${dy.toFixed(1)}`;
  };
  return `M${at(2.5, 9)}L${at(0, 7)}L${at(-2.5, 9)}`;
}
