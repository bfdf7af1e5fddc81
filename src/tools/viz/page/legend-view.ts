/** The legend of the cluster. It lists the kinds of messages that have occurred so far. */

import { isLostAtOnce } from '../model/flights.js';
import { familyOf } from '../model/message-text.js';
import { SeenFamilies } from '../model/seen-families.js';
import type { App, View } from './app.js';
import { FAMILIES, familyColour, HOLLOW, LOST_SHAPE, SHAPES } from './colours.js';
import { h, s } from './dom.js';
import { actorsShown, liveTabOf } from './focus.js';
import { trafficShown } from './traffic-layer.js';

const RECENT_MICROS = 3_000_000;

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
    drawThrottled(app: App): void {
      const { recording, time } = app.player;
      const seen = liveTabOf(app)
        ? recentFamilies(app)
        : families.upTo(recording.flights.all, time);
      for (const item of items) {
        item.toggleAttribute('hidden', !seen.some((it) => it === item.dataset['family']));
      }
    },
  };
}

/** A live group lists only its recent messages, and none while bands replace them. */
function recentFamilies(app: App): readonly string[] {
  if (trafficShown(app) !== undefined) return [];
  const { recording, time, position } = app.player;
  const names = actorsShown(app);
  return recording.flights
    .between(time - RECENT_MICROS, time, position)
    .filter(({ to }) => names.includes(to))
    .map((it) => (isLostAtOnce(it) ? 'lost' : familyOf(it)));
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
