/**
 * Renders an overview as SVG. States carry `data-state` and arrows carry `data-arrow`, so that the
 * gallery and the visualizer can highlight them and show their details. Each event's label has
 * `data-transitions`, a JSON list of source paths and indexes. A list's toggle has `data-fold`.
 */

import { isInside } from '../../runtime/chart-model/paths.js';
import { BOOLEAN, checkCallOptions } from '../../runtime/support/misspelt.js';
import { n, type Point, pair, type Rect } from './geometry.js';
import type { OverviewArrow, OverviewState } from './overview.js';
import {
  BOLD,
  type EventRow,
  headingOf,
  NAME_SIZE,
  PHRASE_HEIGHT,
  PHRASE_SIZE,
  type Phrase,
  type PlacedArrow,
  type PlacedNode,
  rootOf,
  type Start,
} from './overview-boxes.js';
import { arrowsDrawn, type OverviewLayout } from './overview-layout.js';
import { look } from './styles.js';
import { buttonAttributes, drawTip, headOf, transitionsAttribute } from './svg-parts.js';
import { SANS_FONTS, sansWidth } from './text-width.js';
import { escapeXml } from './xml.js';

export interface SvgOptions {
  /**
   * Prepares the drawing for use inside an HTML page: it has no style sheet and no ids, and its
   * states and arrows can receive the keyboard focus.
   */
  readonly embedded?: boolean;
}

/**
 * Draws the layout of an overview as an SVG document, ending with a newline.
 *
 * @example
 * writeFileSync('raft.svg', overviewSvg(await layoutOverview(overviewOf(model))));
 */
export function overviewSvg(layout: OverviewLayout, options: SvgOptions = {}): string {
  checkCallOptions('overviewSvg', options, { embedded: BOOLEAN });
  const { embedded = false } = options;
  const { overview, origin, width, height } = layout;
  const states = new Map(
    [rootOf(overview), ...overview.states].map((state) => [state.path, state]),
  );
  const keyOf = (path: string): string => states.get(path)?.key ?? overview.name;
  const arrows = arrowsDrawn(layout).map((group): OverviewArrow => {
    const [first] = group;
    const transitions = group.flatMap((it) => it.transitions);
    return { ...first, from: first.inheritedFrom ?? first.from, transitions };
  });
  const sentence = ({ from, to, phrase }: OverviewArrow, at: number): string => {
    return `${layout.arrows[at]?.sharedBy ?? keyOf(from)} to ${keyOf(to)}: ${phrase}`;
  };
  const button = (label: string): string => (embedded ? buttonAttributes(label) : '');
  const [role, head] = headOf(overview.name, arrows.map(sentence).join('. '), embedded);
  const lines = [
    `<svg xmlns="http://www.w3.org/2000/svg" viewBox="${origin.x} ${origin.y} ${width} ${height}"`,
    `  width="${width}" height="${height}" ${role} class="chart overview"`,
    `  font-family="${SANS_FONTS}" font-size="${PHRASE_SIZE}">`,
    ...head,
    `<rect class="page"${look('page')}${box({ ...origin, width, height })} rx="8"/>`,
    ...layout.states.map((node) => {
      const state = states.get(node.path) as OverviewState;
      return drawState(node, state, button(state.key));
    }),
    ...layout.chips.map((node) => {
      return drawChip(node, states.get(node.path) as OverviewState, button(keyOf(node.path)));
    }),
    ...(layout.events ?? []).map((row) => {
      const state = states.get(row.path) as OverviewState;
      return drawEventRow(
        row,
        state,
        button(`${state.key}: ${row.summary ?? row.lines.join(' ')}`),
      );
    }),
    ...layout.starts.map(drawStart),
    ...layout.arrows.map((placed, at) => {
      const arrow = arrows[at] as OverviewArrow;
      return drawArrow(placed, arrow, button(sentence(arrow, at)));
    }),
    '</svg>',
  ];
  return `${lines.join('\n')}\n`;
}

function drawState(node: PlacedNode, state: OverviewState, attributes: string): string {
  const { x, y, width, height, isFrame, badges } = node;
  const kind = kindOf(node, state);
  const classes = ['state', kind, ...(state.isCollapsed ? ['collapsed'] : [])].join(' ');
  const space = badges && [badges.x, badges.y, badges.width, badges.height].map(n).join(' ');
  const centred = (height - state.notes.length * PHRASE_HEIGHT) / 2 + 5;
  const isHeading = isFrame || badges !== undefined || Boolean(state.events?.length);
  const baseline = y + (isHeading ? 19 : centred);
  const place = isHeading ? `x="${n(x + 10)}"` : `x="${n(x + width / 2)}" text-anchor="middle"`;
  const inner = { x: x + 3, y: y + 3, width: width - 6, height: height - 6 };
  return [
    `<g class="${classes}" data-state="${escapeXml(node.path)}"`,
    `${space === undefined ? '' : ` data-badges="${space}"`}${attributes}>`,
    `<rect${look(kind)}${box(node)} rx="${kind === 'history' ? 22 : 9}"/>`,
    kind === 'final' ? `<rect class="inner"${look('inner')}${box(inner)} rx="6"/>` : '',
    `<text class="title"${look('title')} ${place} y="${n(baseline)}"`,
    `${fitted(headingOf(state), NAME_SIZE * BOLD)}>${escapeXml(headingOf(state))}</text>`,
    ...state.notes.map((note, at) => {
      const line = n(baseline + (at + 1) * PHRASE_HEIGHT + 1);
      const style = `class="about"${look('about')}${fitted(note)}`;
      return `<text ${style} ${place} y="${line}">${escapeXml(note)}</text>`;
    }),
    '</g>',
  ].join('');
}

function kindOf(
  { isFrame }: PlacedNode,
  { type, isRegion }: OverviewState,
): 'region' | 'group' | 'final' | 'history' | 'atomic' {
  if (isRegion) return 'region';
  if (isFrame) return 'group';
  return type === 'final' || type === 'history' ? type : 'atomic';
}

function drawChip(node: PlacedNode, state: OverviewState, attributes: string): string {
  const place = `x="${n(node.x + node.width / 2)}" y="${n(node.y + 15)}" text-anchor="middle"`;
  return (
    `<g class="state region collapsed" data-state="${escapeXml(node.path)}"${attributes}>` +
    `<rect${look('region')}${box(node)} rx="6"/>` +
    `<text class="about"${look('about')}${fitted(headingOf(state))} ${place}>` +
    `${escapeXml(headingOf(state))}</text></g>`
  );
}

function drawStart({ from, to }: Start): string {
  return (
    `<g class="start"><circle class="dot"${look('dot')} cx="${n(from.x)}" cy="${n(from.y)}"` +
    ` r="4"/><path class="edge"${look('edge')} d="M${pair(from)}L${pair(to)}"/>` +
    `${drawTip(from, to)}</g>`
  );
}

function drawArrow(placed: PlacedArrow, arrow: OverviewArrow, attributes: string): string {
  const { path, points, label } = placed;
  // A dot distinguishes a line that starts at a border from one that crosses it.
  const isFromBorder = isInside(arrow.to, arrow.from);
  const { x, y } = points[0] as Point;
  return [
    `<g class="arrow" data-arrow="${escapeXml(placed.id)}" data-from="${escapeXml(arrow.from)}"`,
    ` data-to="${escapeXml(arrow.to)}"${attributes}>`,
    `<path class="hit" fill="none" stroke-width="12" pointer-events="stroke" d="${path}"/>`,
    `<path class="edge"${look('edge')} d="${path}"/>`,
    isFromBorder ? `<circle class="dot"${look('dot')} cx="${n(x)}" cy="${n(y)}" r="2.5"/>` : '',
    drawTip(points.at(-2) as Point, points.at(-1) as Point),
    `<g class="label"${transitionsAttribute(arrow.transitions)}>`,
    `<rect${look('label')}${box(label)} rx="4"/>`,
    drawLines(label, label.width / 2, `${look('labelText')} text-anchor="middle"`),
    '</g></g>',
  ].join('');
}

function drawEventRow(row: EventRow & Point, state: OverviewState, attributes: string): string {
  const path = escapeXml(row.path);
  const isToggle = row.summary !== undefined;
  const identity = isToggle
    ? `class="fold" data-fold="${path}" aria-expanded="${state.isUnfolded === true}"`
    : `class="label event" data-owner="${path}"${transitionsAttribute(row.transitions)}`;
  const text = drawLines(row, 4, isToggle ? ` class="about"${look('about')}` : look('labelText'));
  const tip = isToggle ? `<title>${row.summary} without a change of state</title>` : '';
  return `<g ${identity}${attributes}>${tip}<rect${look('event')}${box(row)} rx="4"/>${text}</g>`;
}

function drawLines({ lines, x, y }: Phrase & Point, indent: number, style: string): string {
  const texts = lines.map((line, at) => {
    const place = `x="${n(x + indent)}" y="${n(y + 13 + at * PHRASE_HEIGHT)}"`;
    const isDescription = lines.slice(1, at + 1).some((it) => it.startsWith('“'));
    const slant = isDescription ? ' font-style="italic"' : '';
    return `<text${style}${slant}${fitted(line)} ${place}>${escapeXml(line)}</text>`;
  });
  return texts.join(' ');
}

/** Keeps text at its measured width, even if the viewer substitutes a wider font. */
function fitted(text: string, size: number = PHRASE_SIZE): string {
  if (!/^[ -~]{4,}$/.test(text)) return '';
  return ` textLength="${n(sansWidth(text, size))}" lengthAdjust="spacingAndGlyphs"`;
}

function box({ x, y, width, height }: Rect): string {
  return ` x="${n(x)}" y="${n(y)}" width="${n(width)}" height="${n(height)}"`;
}
