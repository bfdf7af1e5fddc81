/** Shows the problems of a user's system: the state of each check, a stuck run, an exception. */
import type { CheckState } from '../model/system-controls.js';
import type { App, View } from './app.js';
import { h, oneShotButton, setText } from './dom.js';
import { askSystem } from './system-actions.js';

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
    draw({ player: { recording, position }, selection, broken, reader }: App): void {
      const actor = selection.type === 'actor' ? selection.actor : '';
      const state = recording.stateOf(actor, position);
      // The list of dead letters has their exceptions, and the pane has no space for both.
      const isListed =
        state.status === 'up' &&
        !state.members?.failed &&
        actor !== '' &&
        reader?.lettersOf(actor).length;
      // In a simulation, an exception is a violation, which has its own banner.
      const exception = broken === undefined && !isListed ? (state.exception ?? '') : '';
      banner.hidden = exception === '';
      setText(text, exception);
    },
  };
}

/** Lists the dead letters of the selected actor under `conclave run`, each with a retry button. */
export function lettersView(cluster: HTMLElement): View {
  const list = h('ul', {
    id: 'letters',
    class: 'letters',
    'aria-label': 'Dead letters',
    hidden: true,
  });
  cluster.append(list);
  let drawn = '';
  return {
    drawThrottled(app: App): void {
      const { selection, reader } = app;
      const actor = selection.type === 'actor' ? selection.actor : '';
      const letters = (actor !== '' && reader?.lettersOf(actor)) || [];
      const key = JSON.stringify(letters);
      if (key === drawn) return;
      drawn = key;
      list.hidden = letters.length === 0;
      const rows = letters.map(({ id, text }) => {
        const request = askSystem({ type: 'retry', actor, letter: id });
        const retry = oneShotButton('retry', () => app.act(request));
        return h('li', {}, retry, h('span', { title: text }, h('b', {}, 'Dead letter '), text));
      });
      list.replaceChildren(...rows);
    },
  };
}
