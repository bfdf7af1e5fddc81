/** Draws one actor of a user's system in the cluster, as a card with its name and its state. */
import type { ActorState } from '../model/actor-state.js';
import { chartColourOf } from '../model/chart-source.js';
import { abbreviate, statusText } from '../model/system-text.js';
import type { App } from './app.js';
import { boxOf, type Place } from './cluster-layout.js';
import { termColour } from './colours.js';
import { asButton, s, set, setText } from './dom.js';

const HEIGHT = 40;
/** The average widths of a letter. */
const LETTER = { name: 7.6, state: 6.6 };

export class ActorCard {
  readonly element: SVGGElement;
  readonly #actor: string;
  readonly #width: number;
  readonly #state = s('text', { y: 13, class: 'term' });
  readonly #title = s('title');

  constructor(app: App, actor: string, digit: number, place: Place) {
    this.#actor = actor;
    this.#width = boxOf(place).width;
    const frame = (name: string, margin: number): SVGElement => {
      const [width, height] = [this.#width + 2 * margin, HEIGHT + 2 * margin];
      const corner = { x: -width / 2, y: -height / 2, rx: 10 + margin };
      return s('rect', { class: name, width, height, ...corner });
    };
    this.element = s(
      'g',
      {
        transform: `translate(${place.x.toFixed(1)} ${place.y.toFixed(1)})`,
        ...asButton(() => app.select({ type: 'actor', actor })),
        'data-actor': actor,
        'aria-keyshortcuts': digit <= 9 ? digit : undefined,
      },
      this.#title,
      frame('halo', 4),
      frame('disk', 0),
      s('text', { y: -3, class: 'name' }, abbreviate(actor, Math.floor(this.#width / LETTER.name))),
      this.#state,
    );
  }

  draw({ selection, player, broken }: App, state: ActorState): void {
    const actor = this.#actor;
    const isSelected = selection.type === 'actor' && selection.actor === actor;
    const marks = [isSelected && 'selected', broken?.nodes.includes(actor) && 'broken'];
    set(this.element, 'class', ['node card', state.status, ...marks.filter(Boolean)].join(' '));
    set(this.element, 'aria-pressed', String(isSelected));
    set(this.element, 'style', `--c: ${termColour(chartColourOf(player.recording, actor))}`);
    const text = state.status === 'paused' ? 'paused' : statusText(state);
    const letters = Math.floor(this.#width / LETTER.state);
    // The innermost state is at the end of the text.
    setText(this.#state, text.length > letters ? `…${text.slice(1 - letters)}` : text);
    setText(this.#title, `${actor}: ${statusText(state)}`);
  }
}
