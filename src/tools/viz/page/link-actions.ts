/** Toolbar actions for links: cut one or both directions, add delay, or drop messages. */
import type { SimAction } from '../../sim/index.js';
import { actionButton } from './action-button.js';
import type { App, Selection } from './app.js';
import { h } from './dom.js';

type LinkSelection = Extract<Selection, { type: 'link' }>;

const DELAYS_MILLIS = [0, 50, 150, 500];
const LOSSES_PERCENT = [0, 10, 30, 60, 90];

export function linkActions(app: App, { from, to }: LinkSelection): HTMLElement[] {
  const links = app.player.recording.linksAt(app.player.position);
  const now = links.find((link) => link.from === from && link.to === to);
  const both = (make: (from: string, to: string) => SimAction): void => {
    app.act(make(from, to));
    app.act(make(to, from));
  };
  return [
    h('b', { class: 'subject' }, `${from} – ${to}`),
    actionButton('cut', 'X', () => both((a, b) => ({ type: 'cut', from: a, to: b }))),
    actionButton(`cut ${from} → ${to}`, undefined, () => app.act({ type: 'cut', from, to })),
    actionButton(`cut ${to} → ${from}`, undefined, () =>
      app.act({ type: 'cut', from: to, to: from }),
    ),
    choice('delay', DELAYS_MILLIS, ' ms', (now?.delayMicros ?? 0) / 1000, (millis) =>
      both((a, b) => ({ type: 'slow', from: a, to: b, micros: millis * 1000 })),
    ),
    lossChoice((now?.dropPpm ?? 0) / 10_000, (ppm) =>
      both((a, b) => ({ type: 'lose', from: a, to: b, ppm })),
    ),
    actionButton('restore', undefined, () => both((a, b) => ({ type: 'mend', from: a, to: b }))),
  ];
}

/** Creates the control that sets packet loss on every link. */
export function lossOfAll(app: App): HTMLElement {
  const { recording, position } = app.player;
  const losses = new Set(recording.linksAt(position).map(({ dropPpm }) => dropPpm));
  const [one = 0] = losses.size === 1 ? losses : [];
  return lossChoice(one / 10_000, (ppm) => app.act({ type: 'lose', from: '*', to: '*', ppm }));
}

function lossChoice(percent: number, choose: (ppm: number) => void): HTMLElement {
  return choice('loss', LOSSES_PERCENT, '%', percent, (chosen) => choose(chosen * 10_000));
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
