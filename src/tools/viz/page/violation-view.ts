/** The banner for an invariant violation: the invariant's name, its rule and what happened. */

import type { Broken } from '../model/violation.js';
import type { App, View } from './app.js';
import { h } from './dom.js';
import { presentationOf } from './presentation.js';

export class BrokenView implements View {
  readonly #element = h('section', {
    id: 'broken',
    class: 'broken',
    role: 'alert',
    tabindex: 0,
    hidden: true,
  });
  #drawn: Broken | undefined;

  constructor(parent: HTMLElement) {
    parent.append(this.#element);
  }

  draw(app: App): void {
    const { broken } = app;
    this.#element.classList.toggle('ends-run', broken !== undefined && app.player.isOver);
    if (broken === this.#drawn) return;
    this.#drawn = broken;
    this.#element.hidden = broken === undefined;
    if (broken === undefined) return;
    const { rule, happened } = broken;
    this.#element.replaceChildren(
      h('b', {}, presentationOf(app).violationTitles.get(broken.name) ?? titleOf(broken)),
      h('span', {}, rule),
      h('span', { class: 'happened' }, happened),
    );
  }
}

function titleOf({ isLabCheck, isCodeError, isLimit, name }: Broken): string {
  if (isLabCheck) return 'The test failed.';
  if (isLimit) return 'Cannot run.';
  return isCodeError ? 'Error in the code.' : `Invariant violated: ${name}.`;
}
