/** Switches the page to the layout for a user's system, and lists each actor's context. */

import { chartColourOf } from '../model/chart-source.js';
import {
  abbreviateAmong,
  contextData,
  fieldsOf,
  memberFieldsOf,
  statusText,
} from '../model/system-text.js';
import type { App, View } from './app.js';
import { isLargeChart } from './chart-inputs.js';
import { termColour } from './colours.js';
import { button, byId, fieldElement, h, set } from './dom.js';
import { presentationOf } from './presentation.js';

/** With more actors, the cluster takes the whole height of the window. */
const FEW_ACTORS_MAX = 5;
/** If so few actors have a large chart, the chart takes the whole height of the window. */
const STACKED_ACTORS_MAX = 4;
const NAME_CHARS_MAX = 16;

export class SystemView implements View {
  readonly #rows = h('tbody');
  #drawn = '';
  #selected: string | undefined;
  #bodyClass: string | undefined;

  constructor(app: App, pane: HTMLElement) {
    const replay = (): void => app.replay();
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
    const { recording } = app.player;
    const { length } = recording.actors;
    // The chart of a family shares its pane with the lists of members, and a parent's with a child.
    const isLarge = (actor: string) =>
      isLargeChart(recording.chartOf(actor)) ||
      recording.parents.has(actor) ||
      recording.stateOf(actor, recording.length).members;
    const isTall = length <= STACKED_ACTORS_MAX && recording.actors.some(isLarge);
    document.body.classList.toggle('large-chart', isTall);
    document.body.classList.toggle('many-actors', length > FEW_ACTORS_MAX);
    set(byId('cluster'), 'style', `--actors: ${length}`);
    if (bodyClass === this.#bodyClass) return;
    if (this.#bodyClass !== undefined) document.body.classList.remove(this.#bodyClass);
    document.body.classList.add(bodyClass);
    this.#bodyClass = bodyClass;
    byId('logs').ariaLabel = dataLabel;
  }

  drawThrottled({ player: { recording, position }, selection }: App): void {
    // The built-in protocols show their logs instead.
    if (recording.builtInActors.length > 0) return;
    const selected = selection.type === 'actor' ? selection.actor : undefined;
    const rows = recording.actors.map((actor) => {
      const state = recording.stateOf(actor, position);
      const { context = {} } = Object(state.snapshot ?? state.remains);
      const { members } = state;
      const style = `--c: ${termColour(chartColourOf(recording, actor))}`;
      const fields = members ? memberFieldsOf(members) : fieldsOf(contextData(context, recording));
      const mood = `${state.status}${actor === selected ? ' selected' : ''}`;
      return { actor, style, mood, text: statusText(state), fields };
    });
    const key = JSON.stringify(rows);
    if (key === this.#drawn) return;
    this.#drawn = key;
    const nameOf = (actor: string) => abbreviateAmong(actor, NAME_CHARS_MAX, recording.actors);
    const lines = rows.map(({ actor, style, mood, text, fields }) =>
      h(
        'tr',
        { class: mood, style },
        h('th', { scope: 'row', title: actor }, nameOf(actor)),
        h('td', {}, h('b', {}, text), ...fields.map(fieldElement)),
      ),
    );
    this.#rows.replaceChildren(...lines);
    // `scrollIntoView` would move the whole page on a phone.
    const row =
      selected === this.#selected ? undefined : lines[recording.actors.indexOf(selected ?? '')];
    if (row !== undefined) this.#rows.closest('.contexts')?.scrollTo(0, row.offsetTop);
    this.#selected = selected;
  }
}
