/** The key/value tab: each replica's data, a form for puts and gets, and the latest replies. */

import { plural } from '../../../runtime/support/counts.js';
import { checkedKeyRequest } from '../../scenarios/kv/manual-client.js';
import type { DataRow } from '../../sim/scenario.js';
import { timeText } from '../model/words.js';
import type { App, View } from './app.js';
import { dataTableOf } from './data-view.js';
import { button, byId, h } from './dom.js';
import { isKeyValueLab } from './focus.js';

const REPLIES_SHOWN = 5;

export class KeyValueView implements View {
  readonly #panel = byId('panel-data');
  readonly #tab = byId('tab-data');
  readonly #table = h('table');
  readonly #replies = h('ol', { class: 'replies' });
  #drawn = '';

  constructor(app: App) {
    const content = h(
      'div',
      { class: 'store', tabindex: 0, role: 'region', 'aria-label': 'Data and replies' },
      this.#table,
      h('h2', {}, 'Latest replies'),
      this.#replies,
    );
    this.#panel.append(requestForm(app), content);
  }

  reset(app: App): void {
    this.#tab.hidden = !isKeyValueLab(app);
    if (!this.#tab.hidden) this.#tab.click();
    else if (!this.#panel.hidden) byId('tab-chart').click();
  }

  drawThrottled(app: App): void {
    if (this.#panel.hidden) return;
    const { recording, position } = app.player;
    const { rows, newest } = dataTableOf(app);
    const heads = rows.map(({ name }) =>
      recording.stateOf(name, position).status === 'down' ? `${name} (down)` : name,
    );
    const replies = repliesOf(app);
    const drawn = JSON.stringify([rows, newest, heads, replies]);
    if (drawn === this.#drawn) return;
    this.#drawn = drawn;
    const keys = [...new Set(rows.flatMap(({ cells }) => cells.map(({ key }) => key)))].sort();
    const lines = keys.map((key) =>
      h(
        'tr',
        {},
        h('th', { scope: 'row' }, key),
        ...rows.map((row) => valueCell(key, row, newest)),
      ),
    );
    const note =
      keys.length === 0
        ? 'No running node has a key. A restarted node rebuilds its copy from its log.'
        : 'Each node has its own copy. An outdated value is highlighted.';
    this.#table.replaceChildren(
      h('caption', {}, note),
      h('thead', {}, h('tr', {}, ...['key', ...heads].map((it) => h('th', { scope: 'col' }, it)))),
      h('tbody', {}, ...lines),
    );
    this.#replies.replaceChildren(...replies.map((it) => h('li', {}, it)));
  }
}

function requestForm(app: App): HTMLElement {
  const plain = { autocomplete: 'off', autocapitalize: 'off', spellcheck: 'false' };
  const key = h('input', { value: 'color', ...plain });
  const value = h('input', { value: 'green', ...plain });
  const send = (request: { readonly type: string; readonly value?: string }): void => {
    app.attempt(() => {
      // An action discards the rest of a rewound run, so the input is validated first.
      const fields = checkedKeyRequest({ ...request, key: key.value.trim() });
      app.act({ type: 'ask', request: { ...request, ...fields } });
      app.play(true);
    });
  };
  const onsubmit = (event: Event): void => {
    event.preventDefault();
    send({ type: 'put', value: value.value });
  };
  return h(
    'form',
    { class: 'request', onsubmit },
    h('label', {}, 'key', key),
    h('label', {}, 'value', value),
    h('button', { type: 'submit', class: 'primary' }, 'put'),
    button('get', () => send({ type: 'get' })),
  );
}

function valueCell(key: string, row: DataRow, newest = row): HTMLElement {
  const [value, latest] = [row, newest].map(
    ({ cells }) => cells.find((it) => it.key === key)?.value,
  );
  const isOutdated = value !== latest && row.source !== 'down';
  return h('td', isOutdated ? { class: 'differs', title: 'outdated' } : {}, value ?? '–');
}

/** Returns the number of pending requests and the latest replies, as lines of text. */
function repliesOf({ player, simulated }: App): string[] {
  const answers = player.recording.marks.all.filter(({ kind, position, text }) => {
    return kind === 'answer' && position <= player.position && /^(put|get|append) /.test(text);
  });
  const sent = (simulated?.session.actions ?? []).filter(({ action, at }) => {
    return (
      action.type === 'ask' &&
      at <= player.time &&
      /^(put|get|propose|read)$/.test(action.request.type)
    );
  });
  const pending = sent.length - answers.length;
  const lines = answers.slice(-REPLIES_SHOWN).map(({ at, text }) => `${timeText(at)} · ${text}`);
  if (pending > 0) lines.push(`Waiting for ${plural(pending, 'reply', 'replies')} …`);
  return lines.reverse();
}
