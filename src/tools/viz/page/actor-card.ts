/** Draws an actor or a family of a user's system as a card with its name and its state. */

import { type ChartModel, statesOf } from '../../../runtime/chart-model/model.js';
import type { StateValue } from '../../../runtime/trace/record.js';
import type { Size } from '../../charts/geometry.js';
import type { ActorState } from '../model/actor-state.js';
import { chartColourOf } from '../model/chart-source.js';
import type { Recording } from '../model/recording.js';
import { abbreviateAmong, statusText } from '../model/system-text.js';
import type { App } from './app.js';
import type { Place } from './cluster-layout.js';
import { termColour } from './colours.js';
import { asButton, s, set, setText } from './dom.js';
import { textWidth } from './text-width.js';

const HEIGHT = 36;
/** A longer name or state is cut. */
const WIDTH = { min: 72, max: 200, padding: 14 };
const STATE_PIXELS = 11;

/** Returns the size at which a card holds any name and any state, so that it never changes. */
export function cardSizeOf(recording: Recording): Size {
  const { actors, endpoints, length } = recording;
  const charts = new Set(actors.flatMap((it) => recording.chartOf(it)?.text ?? []));
  const states = [...charts].flatMap(stateKeysOf);
  if (actors.some((it) => recording.stateOf(it, length).members)) states.push('10,000 members');
  const widths = [
    ...[...actors, ...endpoints].map((it) => textWidth(it)),
    ...states.map((it) => textWidth(it, STATE_PIXELS)),
  ];
  const width = Math.ceil(Math.max(...widths) + WIDTH.padding);
  return { width: Math.min(WIDTH.max, Math.max(WIDTH.min, width)), height: HEIGHT };
}

function stateKeysOf(chart: string): string[] {
  try {
    return statesOf((JSON.parse(chart) as ChartModel).root)
      .slice(1)
      .map(({ key }) => key);
  } catch {
    // A trace file may have a malformed chart, which the chart pane reports.
    return [];
  }
}

export class ActorCard {
  readonly element: SVGGElement;
  readonly #actor: string;
  readonly #textWidth: number;
  readonly #state = s('text', { y: 12, class: 'term' });
  readonly #title = s('title');
  #status = '';

  constructor(app: App, actor: string, digit: number, { x, y, card }: Place) {
    const size = card as Size;
    this.#actor = actor;
    this.#textWidth = size.width - WIDTH.padding / 2;
    const frame = (name: string, margin: number): SVGElement => {
      const [width, height] = [size.width + 2 * margin, size.height + 2 * margin];
      const corner = { x: -width / 2, y: -height / 2, rx: 9 + margin };
      return s('rect', { class: name, width, height, ...corner });
    };
    const corner = `translate(${size.width / 2 - 3} ${3 - size.height / 2})`;
    this.element = s(
      'g',
      {
        transform: `translate(${x.toFixed(1)} ${y.toFixed(1)})`,
        ...asButton(() => app.select({ type: 'actor', actor })),
        'data-actor': actor,
        'aria-keyshortcuts': digit <= 9 ? digit : undefined,
      },
      this.#title,
      frame('halo', 3),
      frame('disk', 0),
      s('text', { y: -3, class: 'name' }, this.#fit(actor, 12, app.player.recording.actors)),
      this.#state,
      s(
        'g',
        { class: 'alarm', transform: corner },
        s('circle', { r: 8 }),
        s('path', { d: 'M0-4V1M0 3V5' }),
      ),
    );
  }

  draw({ selection, player, broken }: App, state: ActorState): void {
    const actor = this.#actor;
    const isSelected = selection.type === 'actor' && selection.actor === actor;
    const marks = [
      isSelected && 'selected',
      broken?.nodes.includes(actor) && 'broken',
      state.exception && 'threw',
    ];
    set(this.element, 'class', ['node card', state.status, ...marks.filter(Boolean)].join(' '));
    set(this.element, 'aria-pressed', String(isSelected));
    set(this.element, 'style', `--c: ${termColour(chartColourOf(player.recording, actor))}`);
    setText(this.#title, `${actor}: ${statusText(state)}\n${state.exception ?? ''}`.trim());
    if (this.#status === '') this.drawState(state);
  }

  /** The chart and the contexts show the state too, so all three are drawn in the same frames. */
  drawState(state: ActorState): void {
    const status = state.status === 'paused' ? 'paused' : statusText(state);
    if (status === this.#status) return;
    this.#status = status;
    // Without space for the paths of the active states, their own keys say most.
    const fits = textWidth(status, STATE_PIXELS) <= this.#textWidth;
    const text =
      fits || state.members || !state.value ? status : leafKeysOf(state.value).join(' + ');
    setText(this.#state, this.#fit(text, STATE_PIXELS));
  }

  #fit(text: string, pixels: number, others: readonly string[] = []): string {
    const cut = (length: number): string => abbreviateAmong(text, length, others);
    let length = Math.min(text.length, WIDTH.max);
    while (length > 2 && textWidth(cut(length), pixels) > this.#textWidth) length--;
    return cut(length);
  }
}

function leafKeysOf(value: StateValue): string[] {
  if (typeof value === 'string') return [value];
  return Object.entries(value).flatMap(([key, child]) => {
    const keys = leafKeysOf(child);
    return keys.length > 0 ? keys : [key];
  });
}
