/** The entry point of the gallery. It shows the chart that the address names, as in `#raft`. */
import type { ChartModel } from '../../../runtime/chart-model/model.js';
import { ChartViewer } from './chart-viewer.js';
import { button, byId, h, set } from './dom.js';
import { saveButtons } from './gallery-save.js';
import { mountPlayer } from './play/mount.js';
import { installTheme } from './theme.js';

const models: readonly ChartModel[] = JSON.parse(byId('gallery:models').textContent ?? '');
/** The titles of the built-in charts, in the order of `models`. */
const titles: readonly (string | null)[] = JSON.parse(
  document.getElementById('gallery:titles')?.textContent ?? '[]',
);
const titleOf = (model: ChartModel): string => titles[models.indexOf(model)] ?? model.name;
const viewers = new Map<string, ChartViewer>();
/** The settings of the viewers before a reload, such as the one after a save. */
const saved = new Map<string, ChartViewer['settings']>(history.state?.viewers);

const charts = models.map((model, index) => {
  const { name } = model;
  const isPlain = /^[\w-]+$/.test(name) && models.findIndex((it) => it.name === name) === index;
  const id = isPlain ? name : `chart.${index}`;
  const tab = button(titleOf(model), () => {
    if (section.hidden) location.hash = id;
  });
  const section = h('section', { id, 'data-index': index, hidden: true });
  return { model, tab, section };
});

function mount(section: HTMLElement, model: ChartModel): void {
  const viewer = new ChartViewer({ fillsWindow: true });
  viewers.set(section.id, viewer);
  const about = model.root.description || 'Select a state or an arrow to see its details.';
  const head = h('div', { class: 'pane-head' }, h('h2', {}, titleOf(model)), h('p', {}, about));
  viewer.tools.append(...saveButtons(viewer.element, model.name));
  head.append(viewer.tools);
  section.append(h('div', { class: 'pane' }, head, viewer.element));
  // The panel comes first, because the chart is laid out for the remaining space.
  void mountPlayer(section, model, viewer);
  void viewer.show({ model }, saved.get(section.id));
}

function showChosen(): void {
  const [id] = location.hash.slice(1).split('&');
  const chosen = charts.find(({ section }) => section.id === id) ?? charts[0];
  for (const { model, tab, section } of charts) {
    section.hidden = section !== chosen?.section;
    set(tab, 'aria-pressed', String(!section.hidden));
    if (!section.hidden && !viewers.has(section.id)) mount(section, model);
  }
  chosen?.tab.scrollIntoView({ block: 'nearest', inline: 'nearest' });
}

installTheme(byId('gallery:theme'), () => {});
if (charts.length > 1) document.querySelector('nav')?.append(...charts.map((it) => it.tab));
document.querySelector('main')?.append(...charts.map((it) => it.section));
addEventListener('hashchange', showChosen);
addEventListener('beforeunload', () => {
  history.replaceState({ viewers: [...viewers].map(([id, it]) => [id, it.settings]) }, '');
});
showChosen();
