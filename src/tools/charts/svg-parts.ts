/** SVG fragments that the overview and the full view share. */
import { between, distance, type Point, pair } from './geometry.js';
import { DARK_STYLE, look } from './styles.js';
import { escapeXml } from './xml.js';

const TIP = { length: 9, halfWidth: 4 };

/** Draws an arrowhead. A marker would not take the colour of a highlighted arrow. */
export function drawTip(from: Point, to: Point): string {
  const base = between(to, from, TIP.length / distance(from, to));
  const share = TIP.halfWidth / TIP.length;
  const [dx, dy] = [(to.y - base.y) * share, (base.x - to.x) * share];
  const corners = [1, -1].map((side) => pair({ x: base.x + side * dx, y: base.y + side * dy }));
  return `<path class="tip"${look('tip')} d="M${pair(to)}L${corners.join('L')}z"/>`;
}

/** Returns the attributes that let the keyboard select an element, with a leading space. */
export function buttonAttributes(label: string): string {
  return ` tabindex="0" role="button" aria-label="${escapeXml(label)}"`;
}

/** Returns a drawing's role attributes, and the elements that a standalone document starts with. */
export function headOf(name: string, description: string, isEmbedded: boolean): [string, string[]] {
  const title = `The statechart ${escapeXml(name)}`;
  if (isEmbedded) return [`role="group" aria-label="${title}"`, []];
  const desc = `<desc id="desc">${escapeXml(description)}</desc>`;
  const head = [`<title id="title">${title}</title>`, desc, DARK_STYLE];
  return ['role="img" aria-labelledby="title desc"', head];
}

/** Returns `data-transitions`: the source path and index of each transition that a label names. */
export function transitionsAttribute(
  transitions: readonly { readonly source: string; readonly index?: number }[],
): string {
  const distinct = new Set(transitions.map(({ source, index }) => JSON.stringify([source, index])));
  return ` data-transitions="${escapeXml(`[${[...distinct].join()}]`)}"`;
}
