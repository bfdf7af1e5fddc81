/** The buttons that page through the list of instances, and the position of the current page. */
import { type InstancePage, LISTED_MAX } from '../live/durable-protocol.js';
import { button, h, set, setText } from './dom.js';

export class DurablePager {
  readonly element = h('div', { class: 'pane-tools durable-pager', hidden: true });
  readonly #position = h('span');
  readonly #previous = button('Previous', () => this.#turn(this.#cursors.slice(0, -1)));
  readonly #next = button('Next', () => this.#turnToNext());
  readonly #onTurn: () => void;
  /** The cursor of each page up to the current one. The first page has none. */
  #cursors: readonly string[] = [];
  /** Undefined on the last page, and until the current page has loaded. */
  #nextCursor: string | undefined;

  constructor(onTurn: () => void) {
    this.#onTurn = onTurn;
    this.element.append(this.#position, this.#previous, this.#next);
  }

  get cursor(): string | undefined {
    return this.#cursors.at(-1);
  }

  /** Returns to the first page. */
  reset(): void {
    this.#cursors = [];
    this.#nextCursor = undefined;
    this.element.hidden = true;
  }

  /** `total` is read separately from the page, so it may be out of date. */
  show({ instances, next }: InstancePage, total: number): void {
    const before = LISTED_MAX * this.#cursors.length;
    const last = before + instances.length;
    const [from, to, all] = [before + 1, last, Math.max(total, last)].map((it) => {
      return it.toLocaleString('en-US');
    });
    setText(this.#position, instances.length > 0 ? `${from}–${to} of ${all}` : '');
    this.#nextCursor = next;
    // Unlike `disabled`, this attribute keeps the keyboard focus on the button.
    set(this.#previous, 'aria-disabled', String(before === 0));
    set(this.#next, 'aria-disabled', String(next === undefined));
    this.element.hidden = before === 0 && next === undefined;
  }

  #turnToNext(): void {
    if (this.#nextCursor !== undefined) this.#turn([...this.#cursors, this.#nextCursor]);
  }

  #turn(cursors: readonly string[]): void {
    if (cursors.length === this.#cursors.length) return;
    this.#cursors = cursors;
    this.#nextCursor = undefined;
    this.#onTurn();
  }
}
