/** Adds the statechart player to a chart of the gallery, if the command has embedded its data. */
import type { ChartModel } from '../../../../runtime/chart-model/model.js';
import { machineWithoutCode } from '../../play/guard-choices.js';
import { MachineWatch } from '../../play/machine-watch.js';
import { PLAYER_DATA_ID, type PlayedChart, type PlayerData } from '../../play/player-data.js';
import type { LoadMachine } from '../../play/session.js';
import { errorText } from '../../play/value-text.js';
import type { ChartViewer } from '../chart-viewer.js';
import { button, h } from '../dom.js';
import { reloadOnSave } from '../reload-on-save.js';
import { PlayerPanel } from './panel.js';

const data: PlayerData | null = JSON.parse(
  document.getElementById(PLAYER_DATA_ID)?.textContent ?? 'null',
);

if (data?.version !== undefined) {
  const banner = reloadOnSave(data.version, {
    title: 'The command has stopped, so this page does not show new edits.',
    text: 'Run it again, and open its new address.',
  });
  document.querySelector('main')?.before(banner);
  if (data.charts.length === 0) banner.after(h('p', { class: 'empty' }, 'Loading the machine …'));
}

export async function mountPlayer(
  section: HTMLElement,
  model: ChartModel,
  viewer: ChartViewer,
): Promise<void> {
  const chart = data?.charts[Number(section.dataset['index'])];
  if (!chart) return;
  const element = h('aside', { class: 'pane player', 'aria-label': 'Player' });
  section.append(element);
  const toggle = button(
    'panel',
    () => {
      element.hidden = !element.hidden;
      toggle.ariaPressed = String(!element.hidden);
    },
    { title: 'Show or hide the panel', 'aria-pressed': 'true' },
  );
  viewer.tools.append(toggle);
  const hint = model.root.description || 'Click an arrow to take it.';
  section.querySelector('.pane-head > p')?.replaceChildren(hint);
  const code = await codeOf(chart, model);
  new PlayerPanel({ id: section.id, element, model, viewer, ...code }).open();
}

/** Returns the function that loads the machine, and notices about any code that does not run. */
async function codeOf(
  { key, module, warnings, replaced }: PlayedChart,
  model: ChartModel,
): Promise<{ readonly load: LoadMachine; readonly notices: readonly HTMLElement[] }> {
  let load: LoadMachine = async () => machineWithoutCode(model);
  const texts = warnings.map((it) => `${it[0]?.toUpperCase()}${it.slice(1).replace(/\.?$/, '.')}`);
  const bundle = data?.modules[module];
  try {
    if (bundle && key) {
      const loadCode: LoadMachine = async () => {
        const found = (await MachineWatch.run(bundle)).machines.find((it) => it.key === key);
        if (found === undefined) throw new Error('it does not create this machine');
        return found.machine;
      };
      await loadCode();
      load = loadCode;
    }
  } catch (error) {
    texts.push(
      `The module cannot run in a browser: ${errorText(error)}. ` +
        'Choose the result of each guard below. The context is not available.',
    );
  }
  const notices: HTMLElement[] = texts.map((it) => h('p', { class: 'player-notice' }, it));
  if (replaced.length > 0) {
    const items = replaced.map((it) => h('p', {}, it));
    notices.push(h('details', {}, h('summary', {}, 'Stand-ins'), ...items));
  }
  return { load, notices };
}
