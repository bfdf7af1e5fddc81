/** The field in a family's chart that looks up one member, and shows its state and its context. */
import { KEY_LENGTH_MAX, memberAddress } from '../../../services/system/addresses.js';
import { LivePlayer } from '../model/live-player.js';
import type { MemberState } from '../model/members.js';
import { contextData, fieldsOf, statesText } from '../model/system-text.js';
import type { App } from './app.js';
import { fieldElement, h, set } from './dom.js';
import { askSystem } from './system-actions.js';

/** A running system is asked again at this interval. */
const POLL_MS = 1_000;

export class MemberLookup {
  readonly #input = h('input', {
    type: 'search',
    maxlength: KEY_LENGTH_MAX,
    autocapitalize: 'off',
  });
  readonly #result = h('output');
  readonly element = h('p', { class: 'member-lookup', hidden: true }, this.#input, this.#result);
  #drawn = '';
  /** The latest question to a running system. Its answer replaces the result when it arrives. */
  #asked = { member: '', atMs: 0 };

  constructor(app: App) {
    this.#input.addEventListener('input', () => app.changed());
  }

  /** `family` is undefined if the chart has none. */
  draw({ player }: App, family: string | undefined): void {
    const { recording, position } = player;
    const line = player instanceof LivePlayer ? player.line : undefined;
    // A trace of threads has no members, so only `conclave run` can answer for them.
    const isKnown = line?.takesEvents ?? player.header.scenario !== null;
    this.element.hidden = family === undefined || !isKnown;
    if (family === undefined || !isKnown) return;
    for (const it of ['placeholder', 'aria-label'])
      set(this.#input, it, `look up a key of ${family}`);
    const key = this.#input.value;
    const member = memberAddress(family, key.slice(0, KEY_LENGTH_MAX));
    if (key === '') {
      this.#asked = { member: '', atMs: 0 };
      this.#show('');
    } else if (line === undefined) {
      const found = recording.members.at(member, position, recording.stateOf(family, position));
      this.#show(found && { ...found, context: contextData(found.context, recording) });
    } else if (member !== this.#asked.member || performance.now() > this.#asked.atMs + POLL_MS) {
      // The next question waits for this answer, which a paused family gives late.
      const asked = { member, atMs: Infinity };
      this.#asked = asked;
      void line
        .request(askSystem({ type: 'member', actor: family, key }))
        .then(({ isError, text }) => {
          asked.atMs = performance.now();
          if (asked === this.#asked) this.#show(isError ? text : (JSON.parse(text) ?? undefined));
        });
    }
  }

  #show(result: MemberState | string | undefined = 'no member has this key'): void {
    const key = JSON.stringify(result);
    if (key === this.#drawn) return;
    this.#drawn = key;
    if (typeof result === 'string') this.#result.replaceChildren(result);
    else
      this.#result.replaceChildren(
        h('b', {}, statesText(result.value)),
        ...fieldsOf(result.context).map(fieldElement),
      );
  }
}
