/** The legend of the cluster. It lists the kinds of messages that have occurred so far. */

import { SeenFamilies } from '../model/seen-families.js';
import type { App, View } from './app.js';
import { FAMILIES, familyColour, HOLLOW, LOST_SHAPE, SHAPES } from './colours.js';
import { h, s } from './dom.js';

export function legendView(parent: HTMLElement): View {
  const items = FAMILIES.map(([family, words]) => {
    const shape = s('path', { d: SHAPES[family], style: `--c: ${familyColour(family)}` });
    return itemOf(
      family,
      words,
      s('g', { class: `message ${HOLLOW.has(family) ? 'hollow' : ''}` }, shape),
    );
  });
  items.push(
    itemOf('lost', 'lost', s('g', { class: 'message lost' }, s('path', { d: LOST_SHAPE }))),
  );
  parent.append(
    h('p', { class: 'legend', role: 'group', 'aria-label': 'Kinds of messages' }, ...items),
  );
  const families = new SeenFamilies();
  return {
    drawThrottled({ player }: App): void {
      const seen = families.upTo(player.recording.flights.all, player.time);
      for (const item of items) {
        item.toggleAttribute('hidden', !seen.some((it) => it === item.dataset['family']));
      }
    },
  };
}

function itemOf(family: string, words: string, symbol: SVGElement): HTMLElement {
  const box = { viewBox: '-9 -9 18 18', width: 13, height: 13, 'aria-hidden': 'true' };
  return h(
    'span',
    { class: 'item', 'data-family': family, hidden: true },
    s('svg', box, symbol),
    words,
  );
}
