/** Sets the visualizer up for the user's Raft or system that the command has embedded in it. */
import { isOwnSnapshot } from '../../labs/own/own-state.js';
import { type BuildStatus, OWN_CODE_ID, type OwnCodeData } from '../model/build-status.js';
import { loadOwnRaft } from '../model/scenarios.js';
import type { App, View } from './app.js';
import { byId } from './dom.js';
import { reloadOnSave } from './reload-on-save.js';

/** Returns undefined if the page has no such code. */
export function installOwnCode(onStatus: (status: BuildStatus) => void): OwnCodeData | undefined {
  const text = document.getElementById(OWN_CODE_ID)?.textContent;
  if (!text) return undefined;
  const data: OwnCodeData = JSON.parse(text);
  const { name, code, version } = data;
  document.title = `${name} · Conclave playground`;
  document.body.classList.add('own-raft');
  if (code !== undefined) loadOwnRaft(name, code);
  if (version !== undefined) {
    const title = 'The playground has stopped, so this page does not show new edits.';
    const advice = `Start it again with ${name}, and open the new URL that it prints.`;
    byId('panes').before(reloadOnSave(version, { title, text: advice }, onStatus));
  }
  return data;
}

/** Hides the tab of the statechart for a Raft that has none. */
export const chartTabView: View = {
  reset({ player: { recording } }: App): void {
    const state = recording.stateOf(recording.actors[0] ?? '', recording.length);
    const snapshot = state.snapshot ?? state.remains;
    const tab = byId('tab-chart');
    tab.hidden = isOwnSnapshot(snapshot) && snapshot.machine === undefined;
    byId('menu-chart').hidden = tab.hidden;
    if (tab.hidden && tab.getAttribute('aria-selected') === 'true') byId('tab-events').click();
  },
};
