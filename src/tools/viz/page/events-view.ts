/** Lists the events around the moment shown, filtered by category and search words. */

import { EVENT_GROUPS, type EventGroup } from '../model/describe.js';
import { type EventRow, type RowFilter, rowsAround } from '../model/event-rows.js';
import { timeText } from '../model/words.js';
import type { App, View } from './app.js';
import { checkbox, h } from './dom.js';
import { presentationOf } from './presentation.js';

const ROWS = { before: 70, after: 30 };
const DEFAULT_GROUPS: readonly EventGroup[] = ['steps', 'messages', 'faults', 'remarks'];

export class EventsView implements View {
  readonly #search = h('input', {
    type: 'search',
    'aria-label': 'Search the events',
  });
  readonly #groups = new Map(EVENT_GROUPS.map((it) => [it, checkbox(DEFAULT_GROUPS.includes(it))]));
  readonly #list = h('ol', {
    class: 'events',
    tabindex: 0,
    'aria-label': 'Events; the current one is marked',
  });
  readonly #onlySelected = checkbox(false);
  readonly #heartbeats = checkbox(false);
  #drawn = '';

  constructor(app: App, parent: HTMLElement) {
    const oninput = () => {
      this.#drawn = '';
      app.changed();
    };
    const boxes = [
      ...this.#groups,
      ['heartbeats', this.#heartbeats],
      ['selected node only', this.#onlySelected],
    ] as const;
    const labels = boxes.map(([text, box]) => {
      return h('label', { class: /heartbeats|every step/.test(text) && 'built-in' }, box, text);
    });
    parent.append(h('div', { class: 'filter', oninput }, this.#search, ...labels), this.#list);
  }

  reset(): void {
    this.#drawn = '';
  }

  drawThrottled(app: App): void {
    if (this.#list.closest('[hidden]') !== null) return;
    const { recording, position } = app.player;
    const { selection } = app;
    const actor = selection.type === 'actor' ? selection.actor : '';
    const key = `${position} ${recording.length} ${actor}`;
    if (key === this.#drawn) return;
    this.#drawn = key;
    this.#search.placeholder = `search: ${presentationOf(app).searchExamples}, lost …`;
    const all = rowsAround({ recording, position }, this.#filter(actor), ROWS);
    // The current row is the last one before the position.
    const now = all.findLastIndex(({ at }) => at < position);
    const rows = all.map((row, at) => this.#row(app, row, at - now));
    this.#list.replaceChildren(...rows);
    const current = rows[now];
    if (current !== undefined) {
      this.#list.scrollTop = current.offsetTop - this.#list.clientHeight * 0.6;
    }
  }

  #filter(actor: string): RowFilter {
    const words = this.#search.value.toLowerCase().split(/\s+/);
    return {
      groups: new Set(EVENT_GROUPS.filter((it) => this.#groups.get(it)?.checked)),
      actor: this.#onlySelected.checked && actor !== '' ? actor : undefined,
      words: words.filter((word) => word !== ''),
      areHeartbeatsShown: this.#heartbeats.checked,
    };
  }

  /** `ahead` is the row's offset from the current row. */
  #row(app: App, { at, group, actorName, text, count }: EventRow, ahead: number): HTMLElement {
    const mood = ahead === 0 ? ' current' : ahead > 0 ? ' ahead' : '';
    const event = app.player.recording.events[at];
    return h(
      'li',
      {
        class: `${group.replace(' ', '-')}${mood}${count > 1 ? ' fold' : ''}`,
        'aria-current': ahead === 0 ? 'true' : undefined,
        onclick: () => app.seekPosition(at + 1),
      },
      h('span', { class: 'at' }, timeText(event?.at ?? 0)),
      h('b', {}, actorName),
      h('span', { class: 'what' }, count > 1 ? `${text} (${count} events)` : text),
    );
  }
}
