/** The dialog in which the user writes an event for an actor or a member. */
import { messageOf } from '../../../runtime/support/errors.js';
import {
  APPLICATION,
  KEY_LENGTH_MAX,
  memberAddress,
} from '../../../services/system/messaging/addresses.js';
import { childAddress } from '../live/child-states.js';
import { CREATE_TYPE, type Example, eventOf, type SystemRequest } from '../live/system-requests.js';
import {
  type ChartSource,
  isSendable,
  matchesEvent,
  statesOfChart,
} from '../model/chart-events.js';
import { offeredKeys, unusedKey } from '../model/member-keys.js';
import { keyThatHandles, type Receiver } from '../model/receivers.js';
import { abbreviate } from '../model/system-text.js';
import type { App } from './app.js';
import { button, dialogButtons, h, setText } from './dom.js';

const EXAMPLE_CHARS_SHOWN = 40;

interface DialogOptions {
  /** The possible receivers. They have the same machine. */
  readonly actors: readonly string[];
  readonly child?: Receiver['child'];
  readonly type?: string | undefined;
  readonly send: (request: Extract<SystemRequest, { type: 'send' }>) => void;
}

/** Throws a RangeError if the machine handles no event that a user can send. */
export function showSendDialog(app: App, options: DialogOptions): void {
  const dialog: HTMLDialogElement = h(
    'dialog',
    { class: 'send-event', 'aria-label': 'Send an event', onclose: () => dialog.remove() },
    new SendForm(app, options, () => dialog.close()).element,
  );
  document.body.append(dialog);
  dialog.showModal();
}

class SendForm {
  readonly element: HTMLElement;
  readonly #app: App;
  readonly #heading = h('h2');
  readonly #receivers = h('span', { class: 'choices' });
  readonly #key = h('input', { required: true, maxlength: KEY_LENGTH_MAX, autocapitalize: 'off' });
  readonly #keys = h('span', { class: 'choices' });
  readonly #keyField = h('div', {}, field('Key of the member', this.#key), this.#keys);
  readonly #type = h('select', { onchange: () => this.#showType() });
  readonly #description = h('p', { class: 'about' });
  readonly #fields = h('textarea', { rows: 4, placeholder: '{"amount": 5}', spellcheck: 'false' });
  readonly #examples = h('span', { class: 'choices' });
  readonly #problem = h('p', { class: 'problem', role: 'alert' });
  readonly #child: Receiver['child'];
  #actor: string;
  /** The text that the form itself has put into the fields. Any other text is the user's. */
  #suggested = '';

  constructor(app: App, { actors, child, type, send }: DialogOptions, close: () => void) {
    this.#app = app;
    this.#child = child;
    this.#actor = actors[0] ?? '';
    const types = this.#types;
    if (types.length === 0) throw new RangeError(`${this.#actor} handles no events from outside.`);
    this.#type.append(...types.map((it) => h('option', { value: it, selected: it === type }, it)));
    if (actors.length > 1) {
      this.#receivers.append(...actors.map((it) => button(it, () => this.#showActor(it))));
    }
    const onsubmit = (submit: Event): void => {
      submit.preventDefault();
      const [key, event, fields] = [this.#key.value, this.#type.value, this.#fields.value];
      const receiver = {
        actor: this.#actor,
        key,
        ...(child && { key: child.key, child: child.path }),
      };
      const request = { type: 'send', ...receiver, event, fields } as const;
      try {
        eventOf(request);
      } catch (error) {
        setText(this.#problem, messageOf(error));
        return;
      }
      close();
      send(request);
    };
    this.element = h(
      'form',
      { onsubmit },
      this.#heading,
      h('p', { class: 'about' }, `Its sender is “${APPLICATION}”, which discards any reply.`),
      this.#receivers,
      this.#keyField,
      field('Type', this.#type),
      this.#description,
      field('Fields as JSON', this.#fields),
      this.#examples,
      this.#problem,
      dialogButtons(button('Cancel', close), h('button', { class: 'primary' }, 'Send')),
    );
    this.#showActor(this.#actor);
  }

  get #chart(): ChartSource | undefined {
    return this.#child?.chart ?? this.#app.player.recording.chartOf(this.#actor);
  }

  get #transitions() {
    return statesOfChart(this.#chart).flatMap((it) => it.transitions);
  }

  /** The events that any state handles. Without a chart, the user must write the type. */
  get #types(): string[] {
    if (this.#chart === undefined) return ['*'];
    const creations = this.#listed.filter(({ event }) => event === CREATE_TYPE);
    const types = [...creations, ...this.#transitions].map(({ event }) => event);
    return [...new Set(types.filter(isSendable))];
  }

  get #listed(): Example[] {
    if (this.#child !== undefined) return [];
    return (this.#app.reader?.examples() ?? []).filter((it) => it.actor === this.#actor);
  }

  #showActor(actor: string): void {
    const { player, memberKeys } = this.#app;
    const { members } = player.recording.stateOf(actor, player.position);
    this.#actor = actor;
    const child = this.#child;
    const owner = child && members ? memberAddress(actor, child.key) : actor;
    setText(this.#heading, `Send an event to ${childAddress(owner, child?.path)}`);
    for (const it of this.#receivers.children) it.ariaPressed = String(it.textContent === actor);
    const keys = this.#listed[0]?.keys ?? [];
    this.#keyField.hidden = this.#key.disabled = members === undefined || child !== undefined;
    this.#key.value = memberKeys.get(actor) ?? '';
    if (members !== undefined)
      this.#suggestKey(keys[0] ?? (members.total === 0 ? unusedKey(this.#app, actor) : ''));
    const choose = (key: string) => Object.assign(this.#key, { value: key });
    const offered = members === undefined ? [] : offeredKeys(this.#app, actor);
    this.#keys.replaceChildren(
      ...offered.map((it) => button(abbreviate(it, EXAMPLE_CHARS_SHOWN), () => choose(it))),
      button('new key', () => choose(unusedKey(this.#app, actor))),
    );
    this.#showType();
  }

  /** Fills an empty field with the key of a member that handles the type, or with `fallback`. */
  #suggestKey(fallback: string): void {
    const { player, reader } = this.#app;
    if (reader === undefined || this.#key.value !== '') return;
    const listed = this.#listed[0]?.keys ?? [];
    const key = keyThatHandles(player, reader, {
      actor: this.#actor,
      type: this.#type.value,
      listed,
    });
    if (key === undefined) {
      requestAnimationFrame(() => this.element.isConnected && this.#suggestKey(fallback));
      return;
    }
    this.#key.value = key ?? fallback;
    // The answer may arrive just before the user types, and typing must replace it.
    this.#key.setSelectionRange(0, this.#key.value.length);
  }

  #showType(): void {
    const type = this.#type.value;
    const own = this.#transitions.filter(({ event }) => event === type);
    setText(this.#description, [...new Set(own.flatMap((it) => it.description ?? []))].join('; '));
    // A wildcard needs the exact type among the fields.
    const texts = this.#listed
      .filter(({ event }) => matchesEvent(type, event))
      .map(({ event, fields }) =>
        JSON.stringify({ ...(event !== type && { type: event }), ...fields }),
      );
    const suggest = (text = '{}'): void => {
      this.#suggested = this.#fields.value = text === '{}' ? '' : text;
    };
    if (this.#fields.value === this.#suggested) suggest(texts[0]);
    const choices = texts.map((it) =>
      button(abbreviate(it, EXAMPLE_CHARS_SHOWN), () => suggest(it)),
    );
    this.#examples.replaceChildren(...(choices.length > 1 ? choices : []));
  }
}

function field(name: string, control: HTMLElement): HTMLElement {
  return h('label', { class: 'field' }, name, control);
}
