/**
 * An SVG drawing made of keyed parts. Only changed parts are recreated, because parsing and laying
 * out a thousand elements at once would drop a frame.
 */
import { s } from './dom.js';

export interface SvgPart {
  /** The layer index. Higher layers are drawn on top. */
  readonly layer: number;
  /** Identifies the part. Must be unique within the drawing. */
  readonly key: string;
  /** The SVG markup of exactly one element. */
  readonly text: string;
}

interface Drawn {
  readonly text: string;
  readonly element: Element;
}

export class SvgParts {
  readonly layers: readonly SVGGElement[];
  #drawn = new Map<string, Drawn>();

  constructor(layerCount: number) {
    this.layers = Array.from({ length: layerCount }, () => s('g'));
  }

  draw(parts: readonly SvgPart[]): void {
    const before = this.#drawn;
    this.#drawn = new Map();
    const fresh: SvgPart[][] = this.layers.map(() => []);
    for (const part of parts) {
      const drawn = before.get(part.key);
      if (drawn?.text === part.text) {
        this.#drawn.set(part.key, drawn);
        before.delete(part.key);
      } else fresh[part.layer]?.push(part);
    }
    for (const { element } of before.values()) element.remove();
    for (const [at, layer] of this.layers.entries()) this.#add(layer, fresh[at] ?? []);
  }

  #add(layer: SVGGElement, parts: readonly SvgPart[]): void {
    if (parts.length === 0) return;
    const first = layer.childElementCount;
    layer.insertAdjacentHTML('beforeend', parts.map(({ text }) => text).join(''));
    for (const [at, { key, text }] of parts.entries()) {
      this.#drawn.set(key, { text, element: layer.children[first + at] as Element });
    }
  }
}
