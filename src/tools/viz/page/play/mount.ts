/** Adds the statechart player to a chart of the gallery, if the command has embedded its data. */
import type { ChartModel } from '../../../../runtime/chart-model/model.js';
import { PLAYER_DATA_ID, type PlayerData, runBundle } from '../../play/bundle.js';
import { machineAt } from '../../play/exports.js';
import { machineWithoutCode } from '../../play/guard-choices.js';
import { errorText, type LoadMachine } from '../../play/session.js';
import type { ChartViewer } from '../chart-viewer.js';
import { h } from '../dom.js';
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
  if (data.charts.length === 0)
    banner.after(h('p', { class: 'empty' }, 'Waiting for the machine …'));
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
  const hint = model.root.description || 'Select a highlighted event to send it.';
  section.querySelector('.pane-head > p')?.replaceChildren(hint);
  let load: LoadMachine = async () => machineWithoutCode(model);
  let notice = '';
  const { exported, module } = chart;
  const bundle = data?.modules[module];
  try {
    if (typeof bundle === 'string') throw new Error(bundle);
    if (bundle && exported) {
      const loadCode: LoadMachine = async () => machineAt(await runBundle(bundle), exported);
      await loadCode();
      load = loadCode;
    }
  } catch (error) {
    notice =
      `The module cannot run in a browser: ${errorText(error)}. ` +
      'Choose the result of each guard below. The context is not available.';
  }
  new PlayerPanel({ id: section.id, element, model, viewer, load, notice }).open();
}
