/**
 * Renders the full view of a chart as SVG with selectable text and light and dark themes. Elements
 * carry their state's path (`data-state`) or their edge's ends (`data-from`, `data-to`), so that
 * a web page can highlight them. The edge of a shared transition also has `data-sources`.
 * Labels and listed events have `data-transitions`, as in the overview.
 */

import { behaviourLines, transitionLabel } from '../../runtime/chart-model/labels.js';
import { type StateModel, targetsOf } from '../../runtime/chart-model/model.js';
import { BOX_PADDING, baselines, hanging, LINE_HEIGHT, TEXT_SIZE } from './boxes.js';
import { n, type Point, roundedPath } from './geometry.js';
import type { ChartLayout, PlacedEdge, PlacedState } from './placed.js';
import { look } from './styles.js';
import { buttonAttributes, drawTip, headOf, transitionsAttribute } from './svg-parts.js';
import { escapeXml } from './xml.js';

const RADIUS = 8;

/**
 * Draws a layout as an SVG document, ending with a newline.
 *
 * @example
 * writeFileSync('raft.svg', toSvg(await layoutChart(model)));
 */
export function toSvg(layout: ChartLayout): string {
  return drawFullView(layout, false);
}

/** For `isEmbedded`, see `SvgOptions.embedded`. */
export function drawFullView(layout: ChartLayout, isEmbedded: boolean): string {
  const { name, width, height } = layout;
  const [role, head] = headOf(name, describe(layout), isEmbedded);
  // The root is invisible, unless an arrow starts or ends at it.
  const isFramed = layout.edges.some(({ from, to }) => from === '' || to === '');
  const button = (label: string): string => (isEmbedded ? buttonAttributes(label) : '');
  const states = new Map(layout.states.map(({ state }) => [state.path, state]));
  const regions = new Set(
    layout.states
      .flatMap(({ state }) => (state.type === 'parallel' ? state.states : []))
      .map(({ path }) => path),
  );
  const attributesOf = ({ key, path }: StateModel): string =>
    button(key) + (regions.has(path) ? ' stroke-dasharray="5 3"' : '');
  const lines = [
    `<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 ${width} ${height}" width="${width}"`,
    `  height="${height}" ${role} class="chart"`,
    `  font-family="${FONTS}" font-size="${TEXT_SIZE}" xml:space="preserve">`,
    ...head,
    `<rect class="page"${look('page')} width="${width}" height="${height}" rx="${RADIUS}"/>`,
    ...layout.states.map((it) => drawState(it, isFramed, attributesOf(it.state))),
    ...layout.edges.map(drawEdge),
    ...layout.states.map(drawWords),
    ...layout.states.flatMap((it) => drawEvents(it, button)),
    ...layout.dots.map(drawDot),
    ...layout.edges.map((it) =>
      drawLabel(it, transitionsOf(it, states) + button(`${it.from || name} to ${it.to || name}`)),
    ),
    '</svg>',
  ];
  return `${lines.filter((line) => line !== '').join('\n')}\n`;
}

function describe({ states }: ChartLayout): string {
  return states
    .filter(({ state }) => state.path !== '')
    .map(({ state }) => `${state.path}: ${state.description}`)
    .join(' ');
}

function drawState(
  { state, x, y, width, height }: PlacedState,
  isFramed: boolean,
  attributes: string,
): string {
  const kind = isFramed && state.path === '' ? 'group' : kindOf(state);
  const inner =
    kind === 'final'
      ? `<rect class="inner"${look('inner')} x="3" y="3" width="${n(width - 6)}"` +
        ` height="${n(height - 6)}" rx="6"/>`
      : '';
  return (
    `<g class="state ${kind}" data-state="${escapeXml(state.path)}"${attributes}` +
    ` transform="translate(${n(x)} ${n(y)})">` +
    `<rect${look(kind)} width="${n(width)}" height="${n(height)}" rx="${RADIUS}"/>${inner}</g>`
  );
}

function kindOf(state: StateModel): 'root' | 'group' | 'atomic' | 'final' | 'history' {
  if (state.path === '') return 'root';
  if (state.states.length > 0) return 'group';
  return state.type === 'final' || state.type === 'history' ? state.type : 'atomic';
}

/** Draws a state's text. */
function drawWords({ state, box, x, y, width }: PlacedState): string {
  const at = baselines(box);
  const rule =
    box.lines.length === 0
      ? ''
      : `<path class="rule"${look('rule')} d="M0 ${n(at.rule)}H${n(width)}"/>`;
  return [
    `<g class="words in-${kindOf(state)}" transform="translate(${n(x)} ${n(y)})">${rule}`,
    textAt('title', at.title, box.title),
    ...box.description.map((line, i) => textAt('about', at.description[i] as number, line)),
    ...behaviourLines(state)
      .flatMap((it) => hanging(it))
      .map((line, i) => textAt('does', at.lines[i] as number, line)),
    '</g>',
  ].join('');
}

/** Draws a state's targetless transitions, which are the last lines of its box. */
function drawEvents(
  { state, box, x, y }: PlacedState,
  button: (label: string) => string,
): string[] {
  const free = baselines(box).lines.slice(
    behaviourLines(state).flatMap((it) => hanging(it)).length,
  );
  return state.transitions.flatMap((transition, index) => {
    if (transition.target !== undefined) return [];
    const label = transitionLabel(transition);
    const top = (free[0] as number) - TEXT_SIZE;
    const texts = hanging(label).map((line) => textAt('does', free.shift() as number, line));
    return (
      `<g class="label event" data-owner="${escapeXml(state.path)}"${button(label)}` +
      transitionsAttribute([{ source: state.path, index }]) +
      ` transform="translate(${n(x)} ${n(y)})"><rect${look('event')} x="6" y="${top}" rx="3"` +
      ` width="${box.width - 12}" height="${texts.length * LINE_HEIGHT}"/>${texts.join('')}</g>`
    );
  });
}

/** A shared edge stands for the equal transitions of all its sources. */
function transitionsOf(edge: PlacedEdge, states: ReadonlyMap<string, StateModel>): string {
  const labels = edge.transitions.map(transitionLabel);
  const drawn = (edge.sources ?? [edge.from ?? '']).flatMap((source) =>
    (states.get(source)?.transitions ?? []).flatMap((it, index) => {
      const isDrawn = targetsOf(it).includes(edge.to) && labels.includes(transitionLabel(it));
      return isDrawn ? { source, index } : [];
    }),
  );
  return transitionsAttribute(drawn);
}

function drawDot({ x, y }: Point): string {
  return `<circle class="dot"${look('dot')} cx="${n(x)}" cy="${n(y)}" r="5"/>`;
}

function textAt(kind: 'title' | 'about' | 'does', y: number, text: string): string {
  const place = `x="${BOX_PADDING}" y="${n(y)}"`;
  return `<text class="${kind}"${look(kind)} ${place}>${escapeXml(text)}</text>`;
}

function sourcesAttribute(sources: PlacedEdge['sources']): string {
  return sources === undefined ? '' : ` data-sources="${escapeXml(JSON.stringify(sources))}"`;
}

function drawEdge({ from, to, points, sources }: PlacedEdge): string {
  const source = from === undefined ? '' : ` data-from="${escapeXml(from)}"`;
  return (
    `<path class="edge"${look('edge')}${source} data-to="${escapeXml(to)}"` +
    sourcesAttribute(sources) +
    ` d="${roundedPath(points)}"/>${drawTip(points.at(-2) as Point, points.at(-1) as Point)}`
  );
}

function drawLabel({ label, from, to, sources }: PlacedEdge, attributes: string): string {
  if (label === undefined) return '';
  const { x, y, width, height, lines } = label;
  const texts = lines.map((line, i) => {
    const baseline = y + 2 + i * LINE_HEIGHT + TEXT_SIZE;
    return `<text${look('labelText')} x="${n(x + 4)}" y="${n(baseline)}">${escapeXml(line)}</text>`;
  });
  return [
    `<g class="label" data-from="${escapeXml(from ?? '')}" data-to="${escapeXml(to)}"`,
    `${sourcesAttribute(sources)}${attributes}>`,
    `<rect${look('label')} x="${n(x)}" y="${n(y)}" width="${width}" height="${height}" rx="3"/>`,
    ...texts,
    '</g>',
  ].join('');
}

/** These must be monospaced, because `boxes.ts` measures text by character count. */
const FONTS =
  "ui-monospace, SFMono-Regular, Menlo, Consolas, 'DejaVu Sans Mono', 'Liberation Mono', monospace";
