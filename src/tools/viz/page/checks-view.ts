/** Shows the problems of a user's system: the state of each check, a stuck run, an exception. */
import type { CheckState } from '../model/system-controls.js';
import type { App, View } from './app.js';
import { h, setText } from './dom.js';

const WORDS: Readonly<Record<CheckState['status'], string>> = {
  holds: 'holds',
  pending: 'not yet',
  violated: 'violated',
  stuck: 'false',
};

export function checksView(cluster: HTMLElement): View {
  const list = h('ul', { id: 'checks', class: 'checks', 'aria-label': 'Checks', hidden: true });
  const banner = h('section', { id: 'stuck', class: 'broken', role: 'alert', hidden: true });
  cluster.prepend(list);
  cluster.append(banner);
  let drawn: readonly CheckState[] | undefined;
  return {
    draw({ player: { recording, position } }: App): void {
      // The first states belong to the end of the actors' start.
      const [first] = recording.checks.between(-1, recording.length);
      const states = recording.checks.at(position) ?? first?.[1].map(beforeStart);
      if (states === drawn) return;
      drawn = states;
      list.hidden = !states?.length;
      list.replaceChildren(...(states ?? []).map(itemOf));
      const stuck = states?.find(({ status }) => status === 'stuck');
      banner.hidden = stuck === undefined;
      const reason = 'No message, timer or invoke is left:';
      const words = [
        h('b', {}, 'The run is stuck.'),
        reason,
        h('span', { class: 'happened' }, stuck?.problem),
      ];
      banner.replaceChildren(...(stuck ? words : []));
    },
  };
}

function beforeStart({ name }: CheckState): CheckState {
  return { name, status: 'pending' };
}

function itemOf({ name, status, problem }: CheckState): HTMLElement {
  return h('li', { class: status, title: problem }, `${name}: `, h('b', {}, WORDS[status]));
}

/** Shows the last exception of the selected actor, with its file and line. */
export function exceptionView(cluster: HTMLElement): View {
  const text = h('span', { class: 'happened' });
  const attributes = { id: 'exception', class: 'broken', tabindex: 0, hidden: true };
  const banner = cluster.appendChild(h('section', attributes, h('b', {}, 'Last exception'), text));
  return {
    draw({ player: { recording, position }, selection, broken }: App): void {
      const state = selection.type === 'actor' && recording.stateOf(selection.actor, position);
      // In a simulation, an exception is a violation, which has its own banner.
      const exception = state && broken === undefined ? (state.exception ?? '') : '';
      banner.hidden = exception === '';
      setText(text, exception);
    },
  };
}
