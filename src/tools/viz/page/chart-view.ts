/**
 * Shows the statechart of the selection next to the charts that the user has pinned. For a user's
 * system, shows the charts of all machines.
 */

import type { Subject } from '../model/chart-scene.js';
import type { App, View } from './app.js';
import { ChartSheet } from './chart-sheet.js';
import { subjectOf } from './chart-subject.js';
import { button, byId, h } from './dom.js';
import { presentationOf } from './presentation.js';

/** The pane has no space for more pinned charts. */
const PINNED_MAX = 3;

export class ChartView implements View {
  readonly #element = h('div', { class: 'charts' });
  readonly #sheet: ChartSheet;
  readonly #pinned = new Map<ChartSheet, Subject>();
  /** One sheet for each machine of a user's system. The first is `#sheet`. */
  readonly #machines: ChartSheet[];

  constructor(app: App, parent: HTMLElement) {
    this.#sheet = new ChartSheet(app);
    this.#machines = [this.#sheet];
    const find = (): void => {
      byId('tab-chart').click();
      for (const sheet of [...this.#machines, ...this.#pinned.keys()]) sheet.showTools();
    };
    const title = 'Pin this chart, then select another actor or shard';
    byId('menu-chart').append(
      button('Find and zoom', find),
      button('Details', () => {
        for (const sheet of this.#machines) sheet.toggleDetails();
      }),
      button('Compare', () => this.#pin(app), { title, class: 'built-in' }),
    );
    this.#element.append(this.#sheet.element);
    parent.append(this.#element);
  }

  reset(): void {
    document.querySelector<HTMLDialogElement>('dialog.chart-code')?.close();
    for (const sheet of this.#machines) sheet.reset();
    for (const sheet of this.#pinned.keys()) this.#unpin(sheet);
  }

  drawThrottled(app: App): void {
    if (this.#element.closest('[hidden]') !== null) return;
    const subjects = presentationOf(app).chartSubjects(app);
    for (const sheet of this.#machines.splice(subjects.length)) sheet.element.remove();
    // Add all sheets before any is drawn, because a chart's layout depends on its sheet's size.
    while (this.#machines.length < subjects.length) {
      const sheet = new ChartSheet(app);
      this.#machines.push(sheet);
      this.#element.append(sheet.element);
    }
    for (const [at, subject] of subjects.entries()) this.#machines[at]?.draw(subject);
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
