/** Draws each actor that runs a statechart as a badge in its active state. */
import type { StateValue } from '../../trace/record.js';
import { statePaths } from '../model/describe.js';
import { shortName } from '../model/groups.js';
import { badgesShown, badgeText, GAP, widthOf } from './badge-layout.js';
import { termColour } from './colours.js';
import { s } from './dom.js';

/** An actor that runs the chart, with its active states and its term. */
export interface Badge {
  readonly name: string;
  readonly value: StateValue | null;
  readonly term: number;
}

/** Replaces the badges in the chart. */
export function placeBadges(sheet: HTMLElement, all: readonly Badge[], chosen: string): void {
  for (const old of sheet.querySelectorAll('.badges')) old.remove();
  const byState = new Map<string, Badge[]>();
  for (const it of all) {
    for (const path of leafPaths(it.value)) {
      const there = byState.get(path);
      if (there === undefined) byState.set(path, [it]);
      else there.push(it);
    }
  }
  for (const [path, there] of byState) {
    const group = sheet.querySelector<SVGGElement>(`g.state[data-state="${path}"]`);
    const rect = group?.querySelector('rect');
    if (group == null || rect == null) continue;
    const y = Number(rect.getAttribute('height')) - 14;
    const names = there.map(({ name }) => name);
    const shown = badgesShown(names, chosen);
    let x = 10;
    const badges = shown.map((name) => {
      const { term = 0 } = there.find((it) => it.name === name) ?? {};
      const element = badge(name, term, { x, y }, name === chosen);
      x += widthOf(name) + GAP;
      return element;
    });
    const rest = names.filter((name) => !shown.includes(name));
    const more = s('text', { class: 'more', x, y: y + 4 }, `+${rest.length}`);
    const title = s('title', {}, names.map(shortName).join(', '));
    group.append(s('g', { class: 'badges' }, title, ...badges, rest.length > 0 && more));
  }
}

function leafPaths(value: StateValue | null): string[] {
  const paths = statePaths(value);
  return paths.filter((path) => !paths.some((other) => other.startsWith(`${path}.`)));
}

function badge(
  name: string,
  term: number,
  { x, y }: { x: number; y: number },
  isChosen: boolean,
): SVGGElement {
  return s(
    'g',
    {
      class: `badge${isChosen ? ' chosen' : ''}`,
      transform: `translate(${x} ${y})`,
      style: `--c: ${termColour(term)}`,
    },
    s('rect', { y: -9, width: widthOf(name), height: 18, rx: 9 }),
    s('text', { x: widthOf(name) / 2, y: 4, 'text-anchor': 'middle' }, badgeText(name)),
  );
}
