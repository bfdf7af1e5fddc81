/** SVG fragments that the overview and the full view share. */
import { between, distance, n, type Point, pair, type Rect } from './geometry.js';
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

/** Draws the dashed box that stands for several source states. */
export function drawMarker(
  { x, y, width, height }: Rect,
  lines: readonly string[],
  lineHeight: number,
): string {
  const texts = lines.map((line, at) => {
    const baseline = height / 2 + 4 + (at - (lines.length - 1) / 2) * lineHeight;
    const place = `x="${n(width / 2)}" y="${n(baseline)}"`;
    return `<text${look('anyText')} ${place}>${escapeXml(line.trim())}</text>`;
  });
  return (
    `<g class="any" transform="translate(${n(x)} ${n(y)})">` +
    `<rect${look('any')} width="${n(width)}" height="${n(height)}" rx="10"/>${texts.join(' ')}</g>`
  );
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
