/** The part of a family's chart that selects one member, and lists the members in a state. */
import { formatCount } from '../../../runtime/support/counts.js';
import { type MemberCounts, NO_MEMBERS } from '../../../runtime/trace/samples.js';
import { KEY_LENGTH_MAX } from '../../../services/system/messaging/addresses.js';
import type { MemberQuery } from '../live/system-requests.js';
import { offeredKeys, unusedKey } from '../model/member-keys.js';
import { NO_MEMBER, type SystemReader } from '../model/system-reader.js';
import { abbreviate } from '../model/system-text.js';
import type { App } from './app.js';
import { button, h, set, setText } from './dom.js';
import { InstanceLine } from './instance-line.js';
import { takesEvents } from './system-actions.js';

const KEY_CHARS_SHOWN = 32;

export class MemberLookup {
  readonly #app: App;
  readonly #input = h('input', {
    type: 'search',
    maxlength: KEY_LENGTH_MAX,
    autocapitalize: 'off',
  });
  readonly #failed = button('', () => this.list(this.#family, undefined), { class: 'failed' });
  readonly #listed = h('span', { class: 'choices' });
  readonly #new = button('new key', () => {
    this.#app.selectMember(this.#family, unusedKey(this.#app, this.#family));
  });
  readonly #result = new InstanceLine();
  readonly #heading = h('b');
  readonly #keys = h('span', { class: 'keys' });
  readonly #pages = h('span', { class: 'pages' });
  readonly #list = h(
    'p',
    { class: 'member-list', role: 'group', 'aria-label': 'Members', hidden: true },
    this.#heading,
    this.#keys,
    this.#pages,
    button('×', () => this.#show(undefined), { 'aria-label': 'Close the list of members' }),
  );
  readonly element = h(
    'div',
    { hidden: true },
    h(
      'p',
      { class: 'member-lookup' },
      this.#input,
      this.#listed,
      this.#new,
      this.#failed,
      this.#result.element,
    ),
    this.#list,
  );
  #family = '';
  #drawn = { keys: '', listed: '' };

  constructor(app: App) {
    this.#app = app;
    this.#input.addEventListener('input', () => {
      app.selectMember(this.#family, this.#input.value.slice(0, KEY_LENGTH_MAX) || undefined);
    });
  }

  /** Lists the members in the state with this path, or without a path the failed members. */
  list(actor: string, state: string | undefined): void {
    this.#app.select({ type: 'actor', actor });
    this.#show({ actor, ...(state !== undefined && { state }) });
  }

  /** `family` is undefined if the chart has none. */
  draw(family: string | undefined): void {
    const { reader, memberKeys, memberQuery, player } = this.#app;
    this.element.hidden = family === undefined || reader === undefined;
    if (family === undefined || reader === undefined) return;
    this.#family = family;
    for (const it of ['placeholder', 'aria-label'])
      set(this.#input, it, `select a key of ${family}`);
    const key = memberKeys.get(family);
    if (this.#input.value !== (key ?? '')) this.#input.value = key ?? '';
    const member = key === undefined ? '' : reader.read(family, key);
    const isNew = member === NO_MEMBER && takesEvents(this.#app);
    this.#result.draw(isNew ? `${NO_MEMBER}; its first event creates one` : member);
    const counts = player.recording.stateOf(family, player.position).members ?? NO_MEMBERS;
    this.#failed.hidden = counts.failed === 0;
    setText(this.#failed, `${formatCount(counts.failed)} failed`);
    const query = memberQuery?.actor === family ? memberQuery : undefined;
    this.#list.hidden = query === undefined;
    if (query !== undefined) this.#drawList(reader, query, counts);
    this.#new.hidden = !takesEvents(this.#app);
    this.#drawListedKeys(family);
    for (const it of this.element.querySelectorAll<HTMLElement>('[data-key]')) {
      set(it, 'aria-pressed', String(it.dataset['key'] === key));
    }
  }

  #drawListedKeys(family: string): void {
    const keys = offeredKeys(this.#app, family);
    const drawn = JSON.stringify([family, keys]);
    if (drawn === this.#drawn.listed) return;
    this.#drawn.listed = drawn;
    this.#listed.replaceChildren(...keys.map((it) => this.#keyButton(it)));
  }

  #keyButton(key: string): HTMLElement {
    const select = () => this.#app.selectMember(this.#family, key);
    return button(abbreviate(key, KEY_CHARS_SHOWN) || '""', select, {
      'data-key': key,
      title: key,
    });
  }

  #show(query: MemberQuery | undefined): void {
    this.#app.memberQuery = query;
    this.#app.changed();
  }

  #drawList(reader: SystemReader, query: MemberQuery, { failed, states }: MemberCounts): void {
    const { actor, state } = query;
    const count = formatCount(state === undefined ? failed : (states[state] ?? 0));
    setText(
      this.#heading,
      state === undefined ? `${count} failed` : `${count} in ${state || actor}`,
    );
    const page = reader.list(query);
    const drawn = JSON.stringify([query, page]);
    if (drawn === this.#drawn.keys) return;
    this.#drawn.keys = drawn;
    if (typeof page === 'string') {
      this.#keys.replaceChildren(page);
      this.#pages.replaceChildren();
      return;
    }
    const { after, ...firstPage } = query;
    const pageButton = (label: string, next: MemberQuery) => button(label, () => this.#show(next));
    const last = page.keys.at(-1) as string;
    const hasFocus = [this.#keys, this.#pages].some((it) => it.contains(document.activeElement));
    this.#keys.replaceChildren(...page.keys.map((it) => this.#keyButton(it)));
    this.#pages.replaceChildren(
      after === undefined ? '' : pageButton('‹ first', firstPage),
      page.hasMore ? pageButton('next ›', { ...query, after: last }) : '',
    );
    if (hasFocus) this.#keys.querySelector('button')?.focus();
  }
}
