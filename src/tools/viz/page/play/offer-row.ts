/** A button for one possible step, with its payload's editor and the reason if it is blocked. */
import type { AnyTransitionDefinition } from 'xstate';
import type { Offer } from '../../play/offers.js';
import type { Run, Step } from '../../play/run.js';
import { errorText } from '../../play/session.js';
import { button, h, set, setText } from '../dom.js';
import { guardText } from './transitions.js';

export interface RowOwner {
  /** The payloads that the user has edited, by the offer's key. */
  readonly drafts: Map<string, string>;
  take(step: Step): void;
  onEdit(): void;
}

export class OfferRow {
  readonly element = h('li');
  readonly offer: Offer;
  /** The transitions that the step would select with the current payload. */
  selected: readonly AnyTransitionDefinition[] = [];
  readonly #run: Run;
  readonly #owner: RowOwner;
  readonly #button: HTMLElement;
  readonly #editor: HTMLTextAreaElement;
  readonly #note = h('p', { class: 'player-note', 'aria-live': 'polite' });
  /** Undefined while the step is impossible. */
  #step: Step | undefined;

  constructor(offer: Offer, run: Run, owner: RowOwner) {
    this.offer = offer;
    this.#run = run;
    this.#owner = owner;
    const { key, label, sample } = offer;
    this.#button = button(label, () => this.press(), { 'data-key': key });
    this.#editor = jsonEditor(`Payload of ${label}`, () => this.press());
    this.#editor.value = owner.drafts.get(key) ?? JSON.stringify(sample ?? null);
    this.#editor.hidden = sample === undefined;
    this.#editor.addEventListener('input', () => {
      owner.drafts.set(key, this.#editor.value);
      this.#predict();
      owner.onEdit();
    });
    this.element.append(this.#button, this.#editor, this.#note);
    this.#predict();
  }

  press(): void {
    if (this.#step === undefined) this.#editor.focus();
    else this.#owner.take(this.#step);
  }

  /** Says why the user cannot take an arrow, although the step may take another one. */
  explain(arrow: readonly AnyTransitionDefinition[]): void {
    if (this.selected.length > 0) {
      const [own, winner] = [guardText(arrow), guardText(this.selected)];
      const reason = own ? `${own} is false, or another transition` : `the transition ${winner}`;
      setText(this.#note, `That arrow is not taken: ${reason} has priority.`);
    }
    this.element.scrollIntoView({ block: 'nearest' });
    this.#editor.focus();
  }

  #predict(): void {
    const { offer } = this;
    this.selected = [];
    this.#step = undefined;
    try {
      const payload = parseJson(this.#editor.value) ?? null;
      const step = offer.step(payload);
      this.selected = this.#run.select(offer.receiver, offer.event(payload));
      const isBlocked = this.selected.length === 0 && offer.candidates.length > 0;
      // A delay or an actor can end even if the machine then ignores it.
      if (!isBlocked || step.type !== 'send') this.#step = step;
      setText(
        this.#note,
        isBlocked ? `Blocked by ${guardText(offer.candidates) || 'its type'}` : '',
      );
    } catch (error) {
      setText(this.#note, errorText(error));
    }
    set(this.#button, 'aria-disabled', String(this.#step === undefined));
  }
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
