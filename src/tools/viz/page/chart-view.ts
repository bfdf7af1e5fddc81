/** Shows the statechart of the selection next to the charts that the user has pinned. */
import type { Subject } from '../model/chart-scene.js';
import type { App, View } from './app.js';
import { ChartSheet } from './chart-sheet.js';
import { subjectOf } from './chart-subject.js';
import { button, byId, h } from './dom.js';

/** The pane has no space for more pinned charts. */
const PINNED_MAX = 3;

export class ChartView implements View {
  readonly #element = h('div', { class: 'charts' });
  readonly #sheet: ChartSheet;
  readonly #pinned = new Map<ChartSheet, Subject>();

  constructor(app: App, parent: HTMLElement) {
    this.#sheet = new ChartSheet(app);
    const find = (): void => {
      byId('tab-chart').click();
      for (const sheet of [this.#sheet, ...this.#pinned.keys()]) sheet.showTools();
    };
    const title = 'Pin this chart, then select another actor or shard';
    byId('menu-chart').append(
      button('Find and zoom', find),
      button('Details', () => this.#sheet.toggleDetails()),
      button('Compare', () => this.#pin(app), { title }),
    );
    this.#element.append(this.#sheet.element);
    parent.append(this.#element);
  }

  reset(): void {
    document.querySelector<HTMLDialogElement>('dialog.chart-code')?.close();
    this.#sheet.reset();
    for (const sheet of this.#pinned.keys()) this.#unpin(sheet);
  }

  drawThrottled(app: App): void {
    if (this.#element.closest('[hidden]') !== null) return;
    this.#sheet.draw(subjectOf(app));
    for (const [sheet, subject] of this.#pinned) sheet.draw(subject);
  }

  #pin(app: App): void {
    byId('tab-chart').click();
    if (this.#pinned.size >= PINNED_MAX) {
      app.notify(`At most ${PINNED_MAX + 1} charts fit. Close one first.`);
      return;
    }
    const close = button('×', () => this.#unpin(sheet), { 'aria-label': 'Close this chart' });
    const sheet = new ChartSheet(app, close);
    this.#pinned.set(sheet, subjectOf(app));
    this.#element.append(sheet.element);
    app.changed();
  }

  #unpin(sheet: ChartSheet): void {
    sheet.element.remove();
    this.#pinned.delete(sheet);
  }
}
