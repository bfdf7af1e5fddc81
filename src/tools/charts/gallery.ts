/** Builds one self-contained HTML page that shows charts in all their views. */

import { describedLines } from '../../runtime/chart-model/labels.js';
import type { ChartModel } from '../../runtime/chart-model/model.js';
import { isWithin } from '../../runtime/chart-model/paths.js';
import { GALLERY_SCRIPT, GALLERY_STYLE } from './gallery-assets.js';
import { layoutChart } from './layout.js';
import { checkDrawable } from './limits.js';
import { type Overview, overviewOf } from './overview.js';
import type { PlacedArrow } from './overview-boxes.js';
import { arrowsDrawn, layoutOverview, type OverviewLayout } from './overview-layout.js';
import { overviewSvg } from './overview-svg.js';
import type { ChartLayout } from './placed.js';
import { DARK_STYLE } from './styles.js';
import { drawFullView } from './svg.js';
import { escapeXml } from './xml.js';

/** The size that the layout for phones aims for. */
const PHONE = { width: 370, height: 620 };
/** A larger drawing scrolls both ways on a phone in any layout, so it gets no second one. */
const UPRIGHT_AREA_MAX = 3_000_000;
/** Longer details end with the number of remaining lines. */
const DETAILS_LENGTH_MAX = 20_000;
/** A drawing scrolls instead of shrinking below this scale, which keeps its text at 11 pixels. */
const SCALE_MIN = 0.92;
const SCALE_MAX = 1.15;

/** The content of the details panel for one state or arrow. */
interface Details {
  readonly title: string;
  readonly description: string;
  readonly lines: readonly string[];
}

/** The details of a view. The key is `state PATH`, `arrow ID` or `edge FROM>TO`. */
type DetailsByKey = Readonly<Record<string, Details>>;

/**
 * Returns an HTML page with the overview and the full view of each chart. The page needs no other
 * files and no network. Rejects with `INPUT` if a chart has more than 500 states.
 *
 * @example
 * writeFileSync('index.html', await toGallery([model]));
 */
export async function toGallery(models: readonly ChartModel[]): Promise<string> {
  return galleryOf(models, layoutChart);
}

/** `layoutFull` lays out the full views. */
export async function galleryOf(
  models: readonly ChartModel[],
  layoutFull: typeof layoutChart,
): Promise<string> {
  for (const model of models) checkDrawable(model);
  const ids = models.map(({ name }, at) => {
    const isPlain = /^[\w-]+$/.test(name) && models.findIndex((it) => it.name === name) === at;
    return isPlain ? name : `chart.${at}`;
  });
  const links = models.map(({ name }, at) => `<a href="#${ids[at]}">${escapeXml(name)}</a>`);
  const sections: string[] = [];
  for (const [at, model] of models.entries()) {
    sections.push(await section(model, `${ids[at]}`, await layoutFull(model)));
  }
  return `<!doctype html>
<html lang="en">
<head>
<meta charset="utf-8">
<meta name="viewport" content="width=device-width, initial-scale=1">
<meta name="generator" content="conclave charts">
<link rel="icon" href="data:,">
<title>Statecharts</title>
<style>${GALLERY_STYLE}</style>
${DARK_STYLE}
</head>
<body>
<header><h1>Statecharts</h1><nav aria-label="Charts">${links.join('')}</nav></header>
<main>
${sections.join('\n')}
</main>
<script>${GALLERY_SCRIPT}</script>
</body>
</html>
`;
}

async function section(model: ChartModel, id: string, full: ChartLayout): Promise<string> {
  const overview = overviewOf(model);
  const canExpand = overview.states.some(({ isCollapsed }) => isCollapsed);
  const expanded = canExpand ? overviewOf(model, { expand: true }) : overview;
  const views = [
    ['overview', await overviewView(overview)],
    ...(canExpand ? [['expanded', await overviewView(expanded)]] : []),
    ['full', fullView(full, expanded)],
  ];
  const buttons = views.map(([name], at) => {
    return `<button type="button" data-view="${name}" aria-pressed="${at === 0}">${name}</button>`;
  });
  const panes = views.map(([name, html], at) => {
    return `<div class="view" data-view="${name}"${at === 0 ? '' : ' hidden'}>${html}</div>`;
  });
  return `<section id="${id}">
<div class="head"><h2>${escapeXml(model.name)}</h2><p>${escapeXml(overview.description)}</p>
<div class="views" role="group" aria-label="View">${buttons.join('')}</div></div>
<div class="body">${panes.join('\n')}
<aside aria-live="polite"><p>Select a state or an arrow to see its events, guards and actions.
${canExpand ? 'A state marked [+] has more states inside.' : ''}</p></aside></div>
</section>`;
}

async function overviewView(overview: Overview): Promise<string> {
  const wide = await layoutOverview(overview);
  const hasUpright = wide.width > PHONE.width && wide.width * wide.height < UPRIGHT_AREA_MAX;
  const upright = hasUpright ? await layoutOverview(overview, { size: PHONE }) : wide;
  const layouts = upright.width < wide.width ? { wide, narrow: upright } : { only: wide };
  const drawings = Object.entries(layouts).map(([kind, layout]) => {
    const [min, max] = [SCALE_MIN, SCALE_MAX].map((scale) => Math.ceil(scale * layout.width));
    const style = `min-width:${min}px;max-width:${max}px`;
    const svg = overviewSvg(layout, { embedded: true });
    return `<div class="drawing ${kind}" style="${style}">${svg}</div>`;
  });
  return drawings.join('') + dataOf(overviewDetails(wide));
}

function stateDetails({ name, description, details, states }: Overview): [string, Details][] {
  return [{ path: '', key: name, description, details }, ...states].map((it) => {
    const lines = shortened(it.details);
    return [`state ${it.path}`, { title: it.key, description: it.description, lines }];
  });
}

function shortened(lines: readonly string[]): readonly string[] {
  let length = 0;
  for (const [at, line] of lines.entries()) {
    if (length > DETAILS_LENGTH_MAX)
      return [...lines.slice(0, at), `… and ${lines.length - at} more`];
    length += line.length;
  }
  return lines;
}

function overviewDetails(layout: OverviewLayout): DetailsByKey {
  const { name, states } = layout.overview;
  const keys = new Map(states.map(({ path, key }) => [path, key]));
  const keyOf = (path: string): string => keys.get(path) ?? name;
  const arrows = arrowsDrawn(layout).map((group, at) => {
    const [{ from, to, phrase }] = group;
    const { id, sharedBy } = layout.arrows[at] as PlacedArrow;
    const lines = group.flatMap((arrow) =>
      arrow.transitions.map((it) => {
        const reason = it.phrase === phrase ? '' : ` (${it.phrase})`;
        const isOwn = sharedBy === undefined && isWithin(it.source, from);
        return `${it.line}${reason}${isOwn ? '' : ` (from ${keyOf(it.source)})`}`;
      }),
    );
    const title = `${sharedBy ?? keyOf(from)} → ${keyOf(to)}`;
    return [`arrow ${id}`, { title, description: phrase, lines: shortened([...new Set(lines)]) }];
  });
  return Object.fromEntries([...stateDetails(layout.overview), ...arrows]);
}

function fullView(layout: ChartLayout, expanded: Overview): string {
  const { name } = layout;
  const details = Object.fromEntries([
    ...stateDetails(expanded),
    ...layout.edges.flatMap(({ from, to, transitions, sources }) => {
      if (from === undefined) return [];
      const lines = transitions.map((it) => describedLines(it).join(': '));
      const title = `${sources ? `${sources.length} states` : from || name} → ${to || name}`;
      const key = `edge ${sources ? JSON.stringify(sources) : from}>${to}`;
      return [[key, { title, description: sources?.join(', ') ?? '', lines }]];
    }),
  ]);
  const svg = drawFullView(layout, true);
  return `<div class="drawing" style="width:${layout.width}px">${svg}</div>${dataOf(details)}`;
}

/** Embeds JSON in the page. `<` is escaped, so that no name can close the element. */
function dataOf(details: DetailsByKey): string {
  const json = JSON.stringify(details).replaceAll('<', '\\u003c');
  return `<script type="application/json">${json}</script>`;
}
