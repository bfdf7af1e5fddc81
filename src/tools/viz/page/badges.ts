/** Draws each instance of a statechart as a badge in its active state. */
import { type Instance, pathsOf } from '../model/chart-scene.js';
import { BADGE_HEIGHT, layoutBadges } from './badge-layout.js';
import { termColour } from './colours.js';
import { s } from './dom.js';

/** Replaces the badges in the drawing. */
export function placeBadges(drawing: SVGSVGElement, instances: readonly Instance[]): void {
  drawing.querySelector('.badges')?.remove();
  const layer = s('g', { class: 'badges' });
  const paths = new Map(instances.map((it) => [it, pathsOf(it)]));
  for (const { dataset } of drawing.querySelectorAll<SVGGElement>('g.state[data-badges]')) {
    const { state = '', badges = '' } = dataset;
    const [left = 0, top = 0, width = 0, height = 0] = badges.split(' ').map(Number);
    const here = instances.filter((it) => paths.get(it)?.includes(state));
    for (const { of, text, x, y, width: wide } of layoutBadges(here, { width, height })) {
      layer.append(
        s(
          'g',
          {
            class: of === undefined ? 'more' : `badge${of.isSelected ? ' chosen' : ''}`,
            transform: `translate(${left + x} ${top + y})`,
            style: `--c: ${termColour(of?.colour ?? 0)}`,
            'data-name': of?.name,
            'data-in': state,
          },
          s('title', {}, of?.name ?? here.map(({ label }) => label).join(', ')),
          s('rect', { width: wide, height: BADGE_HEIGHT, rx: BADGE_HEIGHT / 2 }),
          s('text', { x: wide / 2, y: 12.2 }, text),
        ),
      );
    }
  }
  drawing.append(layer);
}
