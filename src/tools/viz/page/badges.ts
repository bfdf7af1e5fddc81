/** Draws each instance of a statechart as a badge in its active state. */
import { type Instance, pathsOf } from '../model/chart-scene.js';
import { BADGE_HEIGHT, layoutBadges } from './badge-layout.js';
import { termColour } from './colours.js';
import { asButton, s, set, setText } from './dom.js';

/**
 * Updates the badges in the drawing. A badge that stays in its state keeps its element, so that a
 * change of its count does not swallow a click, or lose the keyboard focus.
 */
export function placeBadges(
  drawing: SVGSVGElement,
  instances: readonly Instance[],
  select: (instance: Instance) => void,
): void {
  const layer =
    drawing.querySelector('.badges') ?? drawing.appendChild(s('g', { class: 'badges' }));
  const unused = new Set(layer.children as Iterable<SVGElement>);
  const paths = new Map(instances.map((it) => [it, pathsOf(it)]));
  for (const { dataset } of drawing.querySelectorAll<SVGGElement>('g.state[data-badges]')) {
    const { state = '', badges = '' } = dataset;
    const [left = 0, top = 0, width = 0, height = 0] = badges.split(' ').map(Number);
    const here = instances.filter((it) => paths.get(it)?.includes(state));
    for (const { of, text, x, y, width: wide } of layoutBadges(here, { width, height })) {
      const isSame = (it: SVGElement) =>
        it.dataset['in'] === state && it.dataset['name'] === of?.name;
      const badge = [...unused].find(isSame) ?? layer.appendChild(newBadge(of, state, select));
      unused.delete(badge);
      const [title, frame, label] = badge.children as unknown as [Element, Element, Element];
      set(badge, 'class', of === undefined ? 'more' : `badge${of.isSelected ? ' chosen' : ''}`);
      set(badge, 'transform', `translate(${left + x} ${top + y})`);
      set(badge, 'style', `--c: ${termColour(of?.colour ?? 0)}`);
      const name = of?.path === undefined ? of?.name : `List the members in ${state}`;
      setText(title, name ?? here.map((it) => it.label).join(', '));
      set(frame, 'width', wide);
      set(label, 'x', wide / 2);
      setText(label, text);
    }
  }
  for (const badge of unused) badge.remove();
}

/** Only a count takes the keyboard focus, because other instances are selectable elsewhere. */
function newBadge(
  of: Instance | undefined,
  state: string,
  select: (it: Instance) => void,
): SVGElement {
  const onclick = () => of && select(of);
  const action = of?.path === undefined ? { onclick } : asButton(onclick);
  return s(
    'g',
    { 'data-name': of?.name, 'data-in': state, ...action },
    s('title'),
    s('rect', { height: BADGE_HEIGHT, rx: BADGE_HEIGHT / 2 }),
    s('text', { y: 12.2 }),
  );
}
