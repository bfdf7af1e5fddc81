/** Switches the page to the layout for a user's system, and lists each actor's context. */

import { chartColourOf } from '../model/chart-source.js';
import { fieldsOf, statusText } from '../model/system-text.js';
import type { App, View } from './app.js';
import { termColour } from './colours.js';
import { button, byId, h } from './dom.js';
import { presentationOf } from './presentation.js';

export class SystemView implements View {
  readonly #rows = h('tbody');
  #drawn = '';
  #bodyClass: string | undefined;

  constructor(app: App, pane: HTMLElement) {
    const replay = (): void => {
      app.seek(app.player.recording.stepScale.timeAt(0));
      app.play(true);
    };
    const title = 'Play the run slowly from its first recorded step';
    byId('run').append(button('Replay', replay, { id: 'replay', class: 'of-system', title }));
    const region = { tabindex: 0, role: 'region', 'aria-label': 'State and context of each actor' };
    pane.querySelector('.pane-head')?.prepend(h('h2', { class: 'of-system' }, 'Context'));
    pane.append(h('div', { class: 'contexts of-system', ...region }, h('table', {}, this.#rows)));
  }

  reset(app: App): void {
    const { speed } = presentationOf(app);
    if (speed !== undefined) app.setSpeed(speed);
    this.draw(app);
  }

  draw(app: App): void {
    const { bodyClass, dataLabel } = presentationOf(app);
    if (bodyClass === this.#bodyClass) return;
    if (this.#bodyClass !== undefined) document.body.classList.remove(this.#bodyClass);
    document.body.classList.add(bodyClass);
    this.#bodyClass = bodyClass;
    byId('logs').ariaLabel = dataLabel;
  }

  drawThrottled({ player: { recording, position } }: App): void {
    // The built-in protocols show their logs instead.
    if (recording.builtInActors.length > 0) return;
    const rows = recording.actors.map((actor) => {
      const state = recording.stateOf(actor, position);
      const { context } = Object(state.snapshot ?? state.remains);
      const style = `--c: ${termColour(chartColourOf(recording, actor))}`;
      const fields = context === null ? [['context', 'too large to show']] : fieldsOf(context);
      return { actor, style, status: state.status, text: statusText(state), fields };
    });
    const key = JSON.stringify(rows);
    if (key === this.#drawn) return;
    this.#drawn = key;
    const lines = rows.map(({ actor, style, status, text, fields }) =>
      h(
        'tr',
        { class: status, style },
        h('th', { scope: 'row' }, actor),
        h('td', {}, h('b', {}, text), ...fields.map(fieldElement)),
      ),
    );
    this.#rows.replaceChildren(...lines);
  }
}

function fieldElement([name, value = '']: readonly string[]): HTMLElement {
  return h('span', {}, `${name} `, h('code', {}, value));
}
