/** Shows the state, the failures and the context of one member or child above its chart. */
import type { InstanceState } from '../live/system-requests.js';
import { fieldsOf, statesText } from '../model/system-text.js';
import { backoffText } from '../model/timers.js';
import { fieldElement, h } from './dom.js';

export class InstanceLine {
  readonly element = h('output');
  #drawn = '';

  /** A string says why there is no state. */
  draw(state: InstanceState | string): void {
    const isKnown = typeof state !== 'string';
    const { value, context = {}, timers = [], exception } = isKnown ? state : ({} as InstanceState);
    const failures = timers.flatMap((it) => backoffText(it) ?? []);
    if (exception !== undefined) failures.unshift(`failed: ${exception}`);
    const drawn = JSON.stringify(isKnown ? [value, context, failures] : state);
    if (drawn === this.#drawn) return;
    this.#drawn = drawn;
    this.element.replaceChildren(
      isKnown ? h('b', {}, value === undefined ? '' : statesText(value)) : state,
      ...failures.map((it) => h('span', { class: 'failed' }, it)),
      ...fieldsOf(context).map(fieldElement),
    );
  }
}
