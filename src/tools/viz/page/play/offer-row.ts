/** A button for one possible step, with its payload's editor and the reason if it is blocked. */
import type { AnyTransitionDefinition } from 'xstate';
import type { Offer } from '../../play/offers.js';
import type { Run, Step } from '../../play/run.js';
import { guardText } from '../../play/transitions.js';
import { errorText } from '../../play/value-text.js';
import { button, h, set, setText } from '../dom.js';

export interface RowOwner {
  /** The payloads that the user has edited, by the offer's key. */
  readonly drafts: Map<string, string>;
  take(step: Step): void;
  /** Takes a blocked transition of the row's offer. */
  assume(row: OfferRow): void;
  onEdit(): void;
}

export class OfferRow {
  readonly element = h('li');
  readonly offer: Offer;
  /** The transitions that the step would select with the current payload. */
  selected: readonly AnyTransitionDefinition[] = [];
  /** Undefined while the payload is invalid. */
  step: Step | undefined;
  readonly #run: Run;
  readonly #owner: RowOwner;
  readonly #button: HTMLElement;
  readonly #editor: HTMLTextAreaElement;
  readonly #note = h('p', { class: 'player-note', 'aria-live': 'polite' });
  readonly #force = button('take anyway', () => this.#owner.assume(this), { class: 'player-link' });
  #isBlocked = false;

  constructor(offer: Offer, run: Run, owner: RowOwner) {
    this.offer = offer;
    this.#run = run;
    this.#owner = owner;
    const { key, label, sample } = offer;
    this.#button = button(label, () => this.press(), { 'data-key': key });
    this.#editor = jsonEditor(`Payload of ${label}`, () => this.press());
    this.#editor.value = owner.drafts.get(key) ?? JSON.stringify(sample ?? null);
    this.#editor.hidden = ['{}', 'null'].includes(this.#editor.value);
    const isOptional = this.#editor.hidden && sample !== undefined;
    const opener = isOptional ? [openerOf(this.#editor, '{…}', `Add a payload to ${label}`)] : [];
    this.#editor.addEventListener('input', () => {
      owner.drafts.set(key, this.#editor.value);
      this.#predict();
      owner.onEdit();
    });
    this.element.append(this.#button, this.#editor, this.#force, ...opener, this.#note);
    this.#predict();
  }

  press(): void {
    if (this.step === undefined || this.#isBlocked) this.#editor.focus();
    else this.#owner.take(this.step);
  }

  #predict(): void {
    const { offer } = this;
    this.selected = [];
    this.step = undefined;
    this.#isBlocked = true;
    try {
      const payload = parseJson(this.#editor.value) ?? null;
      this.step = offer.step(payload);
      this.selected = this.#run.select(offer.receiver, offer.event(payload));
      const isBlocked = this.selected.length === 0 && offer.candidates.length > 0;
      // A delay or an actor can end even if the machine then ignores it.
      this.#isBlocked = isBlocked && this.step.type === 'send';
      setText(
        this.#note,
        isBlocked ? `Blocked by ${guardText(offer.candidates) || 'its type'}` : '',
      );
    } catch (error) {
      setText(this.#note, errorText(error));
    }
    set(this.#button, 'aria-disabled', String(this.#isBlocked));
    this.#force.hidden = !this.step || this.selected.length > 0 || offer.candidates.length === 0;
  }
}

/** Returns a button that shows a hidden element, and focuses the editor in it. */
export function openerOf(hidden: HTMLElement, text: string, label: string): HTMLElement {
  const open = (): void => {
    hidden.hidden = false;
    opener.remove();
    (hidden.querySelector('textarea') ?? hidden).focus();
  };
  const opener = button(text, open, {
    class: 'player-link opener',
    'aria-label': label,
    title: label,
  });
  return opener;
}

/** Enter submits the text, and Shift+Enter starts a new line. */
export function jsonEditor(label: string, submit: () => void): HTMLTextAreaElement {
  const onkeydown = (event: KeyboardEvent): void => {
    if (event.key !== 'Enter' || event.shiftKey || event.isComposing) return;
    event.preventDefault();
    submit();
  };
  const plain = { spellcheck: 'false', autocapitalize: 'off', placeholder: 'JSON', rows: 1 };
  return h('textarea', { ...plain, 'aria-label': label, 'data-key': label, onkeydown });
}

export function parseJson(text: string): unknown {
  try {
    return text.trim() === '' ? undefined : JSON.parse(text);
  } catch (cause) {
    throw new Error(`Invalid JSON: ${errorText(cause)}`, { cause });
  }
}
