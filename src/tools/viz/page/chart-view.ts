/**
 * Shows the statechart of the selection next to the charts that the user has pinned. For a user's
 * system, shows the charts of all machines if they fit, and otherwise that of the selected actor.
 */

import { machineTitle, type Subject } from '../model/chart-scene.js';
import { actorsByChart } from '../model/chart-source.js';
import type { App, View } from './app.js';
import { ChartSheet } from './chart-sheet.js';
import { subjectOf } from './chart-subject.js';
import { ChildrenView } from './children-view.js';
import { button, byId, h, set } from './dom.js';
import { presentationOf } from './presentation.js';

/** The pane has no space for more pinned charts. */
const PINNED_MAX = 3;

/** More charts than this never fit next to each other. */
const MACHINES_MAX = 4;

export class ChartView implements View {
  readonly #element = h('div', { class: 'charts' });
  readonly #sheet: ChartSheet;
  readonly #pinned = new Map<ChartSheet, Subject>();
  /** One sheet for each machine of a user's system. The first is `#sheet`. */
  readonly #machines: ChartSheet[];
  readonly #children: ChildrenView;
  /** Chooses the machine while only one chart is shown. */
  readonly #choices = h('nav', {
    class: 'topics machines',
    'aria-label': 'Machines',
    hidden: true,
  });
  /** Set once a chart did not fit next to the others, until the pane's width changes. */
  #isCrowded = false;
  /** The index of the last selected actor's machine. */
  #chosen = 0;

  constructor(app: App, parent: HTMLElement) {
    this.#sheet = new ChartSheet(app);
    this.#machines = [this.#sheet];
    this.#children = new ChildrenView(app);
    const find = (): void => {
      byId('tab-chart').click();
      for (const sheet of [...this.#userSheets, ...this.#pinned.keys()]) sheet.showTools();
    };
    const title = 'Pin this chart, then select another actor or shard';
    byId('menu-chart').append(
      button('Find and zoom', find),
      button('Details', () => {
        for (const sheet of this.#userSheets) sheet.toggleDetails();
      }),
      button('Compare', () => this.#pin(app), { title, class: 'built-in' }),
    );
    this.#element.append(this.#sheet.element);
    parent.append(this.#choices, this.#element);
    let width = 0;
    new ResizeObserver(() => {
      if (parent.clientWidth === 0 || parent.clientWidth === width) return;
      width = parent.clientWidth;
      this.#isCrowded = false;
      app.changed();
    }).observe(parent);
  }

  get #userSheets(): ChartSheet[] {
    return [...this.#machines, this.#children.sheet];
  }

  reset(): void {
    document.querySelector<HTMLDialogElement>('dialog.chart-code')?.close();
    for (const sheet of this.#userSheets) sheet.reset();
    for (const sheet of this.#pinned.keys()) this.#unpin(sheet);
  }

  drawThrottled(app: App): void {
    if (this.#element.closest('[hidden]') !== null) return;
    const subjects = this.#fitting(app, presentationOf(app).chartSubjects(app));
    const owner = this.#children.ownerAmong(actorsOf(subjects));
    const section = this.#children.element;
    if (
      subjects.length !== this.#machines.length ||
      section.isConnected !== (owner !== undefined)
    ) {
      for (const it of this.#machines) it.invalidate();
    }
    if (owner === undefined) section.remove();
    else if (!section.isConnected) this.#element.after(section);
    for (const sheet of this.#machines.splice(subjects.length)) sheet.element.remove();
    // Add all sheets before any is drawn, because a chart's layout depends on its sheet's size.
    while (this.#machines.length < subjects.length) {
      const sheet = new ChartSheet(app);
      this.#machines.push(sheet);
      this.#element.append(sheet.element);
    }
    for (const [at, subject] of subjects.entries()) this.#machines[at]?.draw(subject);
    for (const [sheet, subject] of this.#pinned) sheet.draw(subject);
    if (owner !== undefined) this.#children.draw(owner);
  }

  /** Returns all subjects if their charts fit, and otherwise the chosen one. */
  #fitting(app: App, all: readonly Subject[]): readonly Subject[] {
    const selected = all.findIndex((it) => it.type === 'actor' && it.isSelected);
    this.#chosen = Math.min(selected < 0 ? this.#chosen : selected, all.length - 1);
    const { scrollWidth, clientWidth } = this.#element;
    const isCropped = scrollWidth > clientWidth || this.#machines.some((it) => it.isCropped);
    this.#isCrowded ||= this.#machines.length > 1 && isCropped;
    this.#choices.hidden = all.length === 1 || (all.length <= MACHINES_MAX && !this.#isCrowded);
    if (this.#choices.hidden) return all;
    const { recording } = app.player;
    const groups = actorsByChart(recording);
    if (this.#choices.dataset['groups'] !== groups.join('|')) {
      this.#choices.dataset['groups'] = groups.join('|');
      const titles = groups.map((actors) => machineTitle(recording, actors));
      const choices = groups.map((actors, at) => {
        const title = titles[at] as string;
        const isShared = titles.indexOf(title) !== titles.lastIndexOf(title);
        const choose = () => app.select({ type: 'actor', actor: actors[0] as string });
        return button(isShared ? `${title} (${actors[0]})` : title, choose);
      });
      this.#choices.replaceChildren(...choices);
    }
    for (const [at, choice] of [...this.#choices.children].entries()) {
      set(choice, 'aria-pressed', String(at === this.#chosen));
    }
    return all.slice(this.#chosen, this.#chosen + 1);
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

/** The actors of the subjects, beginning with the selected one. */
function actorsOf(subjects: readonly Subject[]): string[] {
  return subjects
    .filter((it) => it.type === 'actor')
    .sort((a, b) => Number(b.isSelected) - Number(a.isSelected))
    .map(({ actor }) => actor);
}
