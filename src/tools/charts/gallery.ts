/** Builds one self-contained HTML page that shows charts in all their views. */

import { describedLines } from '../../runtime/chart-model/labels.js';
import { type ChartModel, statesOf } from '../../runtime/chart-model/model.js';
import { GALLERY_SCRIPT, GALLERY_STYLE } from './gallery-assets.js';
import { layoutChart } from './layout.js';
import { type Overview, overviewOf, stateDetails } from './overview.js';
import { layoutOverview } from './overview-layout.js';
import { overviewSvg } from './overview-svg.js';
import { DARK_STYLE } from './styles.js';
import { drawFullView } from './svg.js';
import { escapeXml } from './xml.js';

/** The size that the layout for phones aims for. */
const PHONE = { width: 370, height: 620 };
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
 * files and no network.
 *
 * @example
 * writeFileSync('index.html', await toGallery([model]));
 */
export async function toGallery(models: readonly ChartModel[]): Promise<string> {
  const ids = models.map(({ name }, at) => {
    const isPlain = /^[\w-]+$/.test(name) && models.findIndex((it) => it.name === name) === at;
    return isPlain ? name : `chart.${at}`;
  });
  const links = models.map(({ name }, at) => `<a href="#${ids[at]}">${escapeXml(name)}</a>`);
  const sections: string[] = [];
  for (const [at, model] of models.entries()) sections.push(await section(model, `${ids[at]}`));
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

async function section(model: ChartModel, id: string): Promise<string> {
  const overview = overviewOf(model);
  const canExpand = overview.states.some(({ isCollapsed }) => isCollapsed);
  const views = [
    ['overview', await overviewView(overview)],
    ...(canExpand ? [['expanded', await overviewView(overviewOf(model, { expand: true }))]] : []),
    ['full', await fullView(model)],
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
  const upright = wide.width > PHONE.width ? await layoutOverview(overview, { size: PHONE }) : wide;
  const layouts = upright.width < wide.width ? { wide, narrow: upright } : { only: wide };
  const drawings = Object.entries(layouts).map(([kind, layout]) => {
    const [min, max] = [SCALE_MIN, SCALE_MAX].map((scale) => Math.ceil(scale * layout.width));
    const style = `min-width:${min}px;max-width:${max}px`;
    const svg = overviewSvg(layout, { embedded: true });
    return `<div class="drawing ${kind}" style="${style}">${svg}</div>`;
  });
  return drawings.join('') + dataOf(overviewDetails(overview));
}

function overviewDetails({ name, description, details, states, arrows }: Overview): DetailsByKey {
  const keyOf = (path: string): string => states.find((it) => it.path === path)?.key ?? name;
  return Object.fromEntries([
    ['state ', { title: name, description, lines: details }],
    ...states.map(({ path, key, description, details }) => {
      return [`state ${path}`, { title: key, description, lines: details }];
    }),
    ...arrows.map(({ id, from, to, phrase, transitions }) => {
      const lines = transitions.map((it) => {
        const reason = it.phrase === phrase ? '' : ` (${it.phrase})`;
        const isInherited = it.source !== from && !it.source.startsWith(`${from}.`);
        return `${it.line}${reason}${isInherited ? ` (from ${keyOf(it.source)})` : ''}`;
      });
      return [
        `arrow ${id}`,
        { title: `${keyOf(from)} → ${keyOf(to)}`, description: phrase, lines },
      ];
    }),
  ]);
}

async function fullView(model: ChartModel): Promise<string> {
  const { name, root } = model;
  const layout = await layoutChart(model);
  const details = Object.fromEntries([
    ...statesOf(root).map((state) => {
      const { path, key, description } = state;
      return [`state ${path}`, { title: key, description, lines: stateDetails(root, state) }];
    }),
    ...layout.edges.flatMap(({ from, to, transitions }) => {
      if (from === undefined) return [];
      const lines = transitions.map((it) => describedLines(it).join(': '));
      const title = `${from || name} → ${to || name}`;
      return [[`edge ${from}>${to}`, { title, description: '', lines }]];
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
