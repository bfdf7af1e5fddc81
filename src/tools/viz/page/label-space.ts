/** Finds places for the labels of messages, so that none covers a card, a message or a label. */
import type { Point, Rect, Size } from '../../charts/geometry.js';
import { rectAround } from './card-layout.js';
import { areTouching, type Place } from './cluster-layout.js';

const HEIGHT = 16;
const MESSAGE: Size = { width: 8, height: 8 };

export class LabelSpace {
  readonly #taken: Rect[];
  readonly #size: Size;

  constructor(places: Iterable<Place>, messages: readonly Point[], size: Size) {
    const cards = [...places].flatMap((it) => (it.card ? rectAround(it, it.card) : []));
    this.#taken = [...cards, ...messages.map((it) => rectAround(it, MESSAGE))];
    this.#size = size;
  }

  /** Returns the offset of the label's centre from its message, or undefined if all is taken. */
  claim({ x, y }: Point, width: number): Point | undefined {
    const aside = width / 2 + 8;
    for (const dy of [-HEIGHT, HEIGHT, 0, -2 * HEIGHT, 2 * HEIGHT]) {
      for (const dx of dy === 0 ? [aside, -aside] : [0, aside, -aside]) {
        const box = rectAround({ x: x + dx, y: y + dy }, { width: width + 4, height: HEIGHT });
        const isInside = box.x >= 0 && box.y >= 0 && box.x + box.width <= this.#size.width;
        if (!isInside || this.#taken.some((it) => areTouching(it, box))) continue;
        this.#taken.push(box);
        return { x: dx, y: dy };
      }
    }
    return undefined;
  }
}
