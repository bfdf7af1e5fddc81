/** Toolbar actions for links: cut one or both directions, add delay, or drop messages. */
import type { SimAction } from '../../sim/index.js';
import { actionButton } from './action-button.js';
import type { App, Selection } from './app.js';
import { h } from './dom.js';
import { actorsShown } from './focus.js';

type LinkSelection = Extract<Selection, { type: 'link' }>;

const DELAYS_MILLIS = [0, 50, 150, 500];
const LOSSES_PERCENT = [0, 10, 30, 60, 90];

export function linkActions(app: App, { from, to }: LinkSelection): HTMLElement[] {
  const links = app.player.recording.linksAt(app.player.position);
  const now = links.find((link) => link.from === from && link.to === to);
  const cutButton = (from: string, to: string): HTMLElement =>
    actionButton(`cut ${from} → ${to}`, undefined, () => app.act({ type: 'cut', from, to }));
  const loss = lossChoice(now?.dropPpm ?? 0, (ppm) =>
    actBothWays(app, { type: 'lose', from, to, ppm }),
  );
  return [
    h('b', { class: 'subject' }, `${from} – ${to}`),
    actionButton('cut', 'X', () => actBothWays(app, { type: 'cut', from, to })),
    cutButton(from, to),
    cutButton(to, from),
    choice('delay', DELAYS_MILLIS, ' ms', (now?.delayMicros ?? 0) / 1000, (millis) =>
      actBothWays(app, { type: 'slow', from, to, micros: millis * 1000 }),
    ),
    ...(app.player.recording.flights.isReliable({ from, to }) ? [] : [loss]),
    actionButton('restore', undefined, () => actBothWays(app, { type: 'mend', from, to })),
  ];
}

/** Applies an action to both directions of a link. */
export function actBothWays(app: App, action: Extract<SimAction, { from: string }>): void {
  app.act(action);
  app.act({ ...action, from: action.to, to: action.from });
}

/** Creates the control that sets packet loss on every link, unless all links are reliable. */
export function lossOfAll(app: App): HTMLElement[] {
  const { recording, position } = app.player;
  const { reliableActors } = recording.flights;
  if (reliableActors.size > 0 && recording.actors.every((it) => reliableActors.has(it))) return [];
  const links = recording.linksAt(position);
  const { length } = actorsShown(app);
  const losses = new Set(links.map(({ dropPpm }) => dropPpm));
  const [one = 0] = losses.size === 1 && links.length >= length * (length - 1) ? losses : [];
  return [lossChoice(one, (ppm) => app.act({ type: 'lose', from: '*', to: '*', ppm }))];
}

function lossChoice(ppm: number, choose: (ppm: number) => void): HTMLElement {
  return choice('loss', LOSSES_PERCENT, '%', ppm / 10_000, (chosen) => choose(chosen * 10_000));
}

function choice(
  name: string,
  values: readonly number[],
  unit: string,
  now: number,
  choose: (value: number) => void,
): HTMLElement {
  const all = values.includes(now) ? values : [...values, now];
  const select = h(
    'select',
    { 'aria-label': name, 'data-do': name, onchange: () => choose(Number(select.value)) },
    ...all.map((value) =>
      h('option', { value, selected: value === now }, `${name} ${value}${unit}`),
    ),
  );
  return select;
}
