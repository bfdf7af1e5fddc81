/** Draws an actor or a family of a user's system as a card with its name and its state. */

import { formatCount, plural } from '../../../runtime/support/counts.js';
import type { Size } from '../../charts/geometry.js';
import type { ActorState } from '../model/actor-state.js';
import { chartColourOf } from '../model/chart-source.js';
import { LeafNames } from '../model/leaf-names.js';
import type { Recording } from '../model/recording.js';
import { abbreviateAmong, statusText } from '../model/system-text.js';
import type { App } from './app.js';
import { cardWidthMax } from './card-layout.js';
import type { Place } from './cluster-layout.js';
import { termColour } from './colours.js';
import { asButton, s, set, setText } from './dom.js';
import { textWidth } from './text-width.js';

/** A card is taller by `line` if its longest state needs a second line. */
const HEIGHT = { min: 36, line: 12 };
/** A longer name or state is cut. */
const WIDTH = { min: 72, max: 200, padding: 14 };
const STATE_PIXELS = 11;
const LEAF_CHARS_MIN = 4;

/** Returns the size at which a card holds any name and any state, so that it never changes. */
export function cardSizeOf(recording: Recording, pane: Size): Size {
  const { actors, endpoints, length } = recording;
  const charts = new Set(actors.map((it) => recording.chartOf(it)));
  const states = [...charts].map((it) => new LeafNames(it).longest.join(' + '));
  if (actors.some((it) => recording.stateOf(it, length).members)) states.push('10,000 members');
  const stateWidth = Math.max(0, ...states.map((it) => textWidth(it, STATE_PIXELS)));
  const nameWidths = [...actors, ...endpoints].map((it) => textWidth(it));
  const wanted = Math.ceil(Math.max(stateWidth, ...nameWidths) + WIDTH.padding);
  const width = Math.min(WIDTH.max, cardWidthMax(pane), Math.max(WIDTH.min, wanted));
  const isWrapped = stateWidth > width - WIDTH.padding / 2;
  return { width, height: HEIGHT.min + (isWrapped ? HEIGHT.line : 0) };
}

export class ActorCard {
  readonly element: SVGGElement;
  readonly #actor: string;
  readonly #textWidth: number;
  readonly #names: LeafNames;
  /** One or two lines for the state. */
  readonly #lines: readonly SVGElement[];
  readonly #title = s('title');
  readonly #backlog: SVGElement;
  #status = '';

  constructor(app: App, actor: string, digit: number, { x, y, card }: Place) {
    const size = card as Size;
    this.#actor = actor;
    this.#textWidth = size.width - WIDTH.padding / 2;
    this.#names = new LeafNames(app.player.recording.chartOf(actor));
    const top = (HEIGHT.min - size.height) / 2;
    const lines = size.height > HEIGHT.min ? [12, 12 + HEIGHT.line] : [12];
    this.#lines = lines.map((y) => s('text', { y: top + y, class: 'term' }));
    const frame = (name: string, margin: number): SVGElement => {
      const [width, height] = [size.width + 2 * margin, size.height + 2 * margin];
      const corner = { x: -width / 2, y: -height / 2, rx: 9 + margin };
      return s('rect', { class: name, width, height, ...corner });
    };
    this.#backlog = s('text', { y: 1 - size.height / 2, class: 'backlog' });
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
      s('text', { y: top - 3, class: 'name' }, this.#fit(actor, 12, app.player.recording.actors)),
      ...this.#lines,
      this.#backlog,
      s(
        'g',
        { class: 'alarm', transform: corner },
        s('circle', { r: 8 }),
        s('path', { d: 'M0-4V1M0 3V5' }),
      ),
    );
  }

  draw({ selection, player, broken, reader }: App, state: ActorState): void {
    const actor = this.#actor;
    const isSelected = selection.type === 'actor' && selection.actor === actor;
    const marks = [
      isSelected && 'selected',
      broken?.nodes.includes(actor) && 'broken',
      (state.exception || state.members?.failed) && 'threw',
    ];
    set(this.element, 'class', ['node card', state.status, ...marks.filter(Boolean)].join(' '));
    set(this.element, 'aria-pressed', String(isSelected));
    set(this.element, 'style', `--c: ${termColour(chartColourOf(player.recording, actor))}`);
    setText(this.#title, `${actor}: ${statusText(state)}\n${state.exception ?? ''}`.trim());
    const { held = 0, deadLetters = 0 } = reader?.backlogOf(actor) ?? {};
    const backlog = [
      held > 0 && `${formatCount(held)} held`,
      deadLetters > 0 && plural(deadLetters, 'dead letter'),
    ];
    setText(this.#backlog, backlog.filter(Boolean).join(' · '));
    if (this.#status === '') this.drawState(state);
  }

  /** The chart and the contexts show the state too, so all three are drawn in the same frames. */
  drawState(state: ActorState): void {
    const status = state.status === 'paused' ? 'paused' : statusText(state);
    if (status === this.#status) return;
    this.#status = status;
    const hasLeaves = state.value !== null && !state.members && state.status !== 'paused';
    const leaves = hasLeaves && !this.#fits(status) ? this.#names.of(state.value) : [];
    const lines = leaves.length > 0 ? this.#linesOf(leaves) : [this.#fit(status, STATE_PIXELS)];
    for (const [at, line] of this.#lines.entries()) setText(line, lines[at] ?? '');
  }

  /** Cuts each name by itself, so that every parallel region stays visible. */
  #linesOf(leaves: readonly string[]): string[] {
    const isOneLine = this.#lines.length === 1 || this.#fits(leaves.join(' + '));
    const half = Math.ceil(leaves.length / 2);
    const rows = isOneLine ? [leaves] : [leaves.slice(0, half), leaves.slice(half)];
    const { all } = this.#names;
    return rows.map((row, at) => {
      const start = at > 0 && row.length > 0 ? '+ ' : '';
      const cut = (length: number) =>
        start + row.map((it) => abbreviateAmong(it, length, all)).join(' + ');
      let length = Math.max(0, ...row.map((it) => it.length));
      while (length > LEAF_CHARS_MIN && !this.#fits(cut(length))) length--;
      return this.#fit(cut(length), STATE_PIXELS);
    });
  }

  #fits(state: string): boolean {
    return textWidth(state, STATE_PIXELS) <= this.#textWidth;
  }

  #fit(text: string, pixels: number, others: readonly string[] = []): string {
    const cut = (length: number): string => abbreviateAmong(text, length, others);
    let length = Math.min(text.length, WIDTH.max);
    while (length > 2 && textWidth(cut(length), pixels) > this.#textWidth) length--;
    return cut(length);
  }
}
