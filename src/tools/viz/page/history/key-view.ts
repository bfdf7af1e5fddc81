/** The state of the checker's report for one key: the visible time range and the selection. */
import type { PageKey } from '../../../checker/page/page-data.js';
import {
  type KeyLayout,
  layOutKey,
  type OperationBar,
  rangeAround,
  type TimeRange,
} from './key-layout.js';

/** A history with more operations opens zoomed in on its failure. */
const FITTED_MAX = 120;
const VISIBLE_NANOS_MIN = 4;
const UNITS = [
  ['s', 9],
  ['ms', 6],
  ['µs', 3],
] as const;

/** An operation in the selected order. */
export interface OrderStep {
  readonly bar: OperationBar;
  /** The model's state after the operation. */
  readonly state: string;
  /** The earliest time at which the order lets the operation take effect. */
  readonly instant: number;
}

export class KeyView {
  readonly key: PageKey;
  readonly layout: KeyLayout;
  readonly failing: OperationBar | undefined;
  /** Undefined if the checker has found no order. */
  orderName: string | undefined;
  steps: readonly OrderStep[] = [];
  visible: TimeRange;
  chosen: OperationBar | undefined;
  hovered: OperationBar | undefined;
  showsCoreOnly = false;
  #places = new Map<OperationBar, number>();

  constructor(key: PageKey) {
    this.key = key;
    this.layout = layOutKey(key);
    this.failing = key.failing === null ? undefined : this.layout.bars[key.failing];
    this.chosen = this.failing;
    this.visible = this.layout.range;
    this.chooseOrder(0);
    this.fit();
    if (this.failing && key.operations.length > FITTED_MAX) this.zoomTo(this.failing);
  }

  /** The operation whose details are shown. */
  get current(): OperationBar | undefined {
    return this.hovered ?? this.chosen;
  }

  get visibleNanos(): number {
    return this.visible.to - this.visible.from;
  }

  /** The operations that pass the filter, at any time. */
  get bars(): readonly OperationBar[] {
    return this.layout.bars.filter((bar) => !this.showsCoreOnly || bar.isInCore);
  }

  isVisible(bar: OperationBar): boolean {
    return bar.call <= this.visible.to && bar.shownEnd >= this.visible.from;
  }

  clientOf(bar: OperationBar): string {
    return this.key.clients[bar.client] ?? '';
  }

  /** Returns an operation's index in `steps`. */
  placeOf(bar: OperationBar | undefined): number | undefined {
    return bar && this.#places.get(bar);
  }

  chooseOrder(index: number): void {
    const order = this.key.orders[index];
    let instant = -Infinity;
    this.orderName = order?.name;
    this.steps = (order?.steps ?? []).map(([op, state]) => {
      const bar = this.layout.bars[op] as OperationBar;
      instant = Math.max(instant, bar.call);
      return { bar, state, instant };
    });
    this.#places = new Map(this.steps.map(({ bar }, place) => [bar, place]));
  }

  /** Selects an operation, and scrolls to it if necessary. */
  choose(bar: OperationBar): void {
    this.chosen = bar;
    this.hovered = undefined;
    if (!this.isVisible(bar)) this.show(bar.call - this.visibleNanos / 3);
  }

  /** Sets the visible range, within the range of the history. */
  show(from: number, nanos = this.visibleNanos): void {
    const { range } = this.layout;
    const width = Math.min(Math.max(nanos, VISIBLE_NANOS_MIN), range.to - range.from);
    const start = Math.min(Math.max(from, range.from), range.to - width);
    this.visible = { from: start, to: start + width };
  }

  fit(): void {
    const { from, to } = rangeAround(
      this.bars.flatMap((bar) => [bar.call, bar.shownEnd]),
      0.03,
    );
    this.show(from, to - from);
  }

  /** Multiplies the length of the visible range. The time `at` keeps its position. */
  zoom(factor: number, at = (this.visible.from + this.visible.to) / 2): void {
    this.show(at - (at - this.visible.from) * factor, this.visibleNanos * factor);
  }

  zoomTo(bar: OperationBar): void {
    const length = Math.max(1, bar.shownEnd - bar.call);
    const width = 12 * length;
    this.show(bar.call + (length - width) / 2, width);
  }

  /** Formats a time without rounding, in a unit that suits the length of the history. */
  formatTime(nanos: number): string {
    const { from, to } = this.layout.range;
    const [unit, digits] = UNITS.find(([, power]) => to - from >= 4 * 10 ** power) ?? ['ns', 0];
    const text = (nanos / 10 ** digits).toFixed(digits);
    return `${digits > 0 ? text.replace(/\.?0+$/, '') : text} ${unit}`;
  }
}
