/** Lists the events around the moment shown, filtered by category and search words. */
import { EVENT_GROUPS, type EventGroup } from '../model/describe.js';
import { type EventRow, type RowFilter, rowsAround } from '../model/event-rows.js';
import { timeText } from '../model/words.js';
import type { App, View } from './app.js';
import { h } from './dom.js';

const ROWS = { before: 70, after: 30 };

export class EventsView implements View {
  readonly #search: HTMLInputElement;
  readonly #shown = new Set<EventGroup>(['steps', 'messages', 'faults', 'remarks']);
  readonly #list = h('ol', {
    class: 'events',
    tabindex: 0,
    'aria-label': 'Events; the current one is marked',
  });
  readonly #onlySelected: HTMLInputElement;
  readonly #heartbeats: HTMLInputElement;
  #drawn = '';

  constructor(app: App, parent: HTMLElement) {
    const redraw = () => {
      this.#drawn = '';
      app.changed();
    };
    this.#search = h('input', {
      type: 'search',
      placeholder: 'search: n3, leader, vote, lost …',
      'aria-label': 'Search the events',
      oninput: redraw,
    });
    this.#onlySelected = h('input', { type: 'checkbox', onchange: redraw });
    this.#heartbeats = h('input', { type: 'checkbox', onchange: redraw });
    const groups = EVENT_GROUPS.map((group) => {
      const box = h('input', {
        type: 'checkbox',
        checked: this.#shown.has(group),
        onchange: () => {
          if (box.checked) this.#shown.add(group);
          else this.#shown.delete(group);
          redraw();
        },
      });
      return h('label', {}, box, group);
    });
    const beats = h('label', {}, this.#heartbeats, 'heartbeats');
    const only = h('label', {}, this.#onlySelected, 'selected node only');
    parent.append(h('div', { class: 'filter' }, this.#search, ...groups, beats, only), this.#list);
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
      groups: this.#shown,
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
        onclick: () => {
          app.isPlaying = false;
          app.player.seekPosition(at + 1);
          app.changed();
        },
      },
      h('span', { class: 'at' }, timeText(event?.at ?? 0)),
      h('b', {}, actorName),
      h('span', { class: 'what' }, count > 1 ? `${text} (${count} events)` : text),
    );
  }
}
