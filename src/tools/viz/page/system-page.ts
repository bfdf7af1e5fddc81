/** Runs the user's system that `conclave playground` has embedded, and shows its search. */

import { pathOf } from '../../../runtime/chart-model/paths.js';
import { wrapGlobals } from '../../../runtime/globals/sources.js';
import { messageOf } from '../../../runtime/support/errors.js';
import { isSystem } from '../../../services/system/define.js';
import { PreparedRun } from '../../sim/prepared-run.js';
import { loadSimulated } from '../../system-sim/clock.js';
import { namedStates } from '../../system-sim/coverage.js';
import { searchScenario } from '../../system-sim/scenario.js';
import {
  FAILURE_PAGE,
  type SystemSearch,
  VARIABLES_FILE,
  type Variables,
} from '../model/build-status.js';
import type { Setup } from '../model/player.js';
import { loadedSystem, loadSystem, SYSTEM } from '../model/scenarios.js';
import { type Bundle, runBundle } from '../play/bundle.js';
import type { App } from './app.js';
import { byId, h, setText } from './dom.js';
import type { SearchBar, SearchReport } from './search-bar.js';
import { SystemHost } from './system-host.js';

const CHECK_MS = 250;

/** A page has at most one system of a user. */
let host: SystemHost | undefined;

/** Returns the problem if the module does not run in a browser. The server has loaded it before. */
export async function installSystem(name: string, bundle: Bundle): Promise<string | undefined> {
  const own = new SystemHost(bundle, await fetchVariables());
  host = own;
  wrapGlobals();
  try {
    const exports = Object(await loadSimulated(() => runBundle(bundle, own)));
    const found = [exports, exports.default, ...Object.values(exports)].find(isSystem);
    if (found === undefined) throw new Error('it exports no system');
    loadSystem(name, found);
    return undefined;
  } catch (error) {
    return `${name} does not load in the browser: ${messageOf(error)}. ${own.standInText}`;
  } finally {
    own.isLoading = false;
    showWarning(own);
  }
}

/** A saved page has no server. It runs without the variables, and warns of each one. */
function fetchVariables(): Promise<Variables> {
  return fetch(VARIABLES_FILE)
    .then((response) => response.json())
    .catch(() => ({}));
}

function showWarning(own: SystemHost): void {
  const warning = h('p', { id: 'stand-ins', class: 'search-bar' });
  const update = (): void => {
    setText(warning, own.warning);
    warning.hidden = own.warning === '';
  };
  byId('panes').before(warning);
  update();
  setInterval(update, CHECK_MS);
}

/** Returns the function for the search's result, which each poll of the server repeats. */
export function searchListener(app: App, bar: SearchBar): (search: SystemSearch) => void {
  let shown = '';
  return (search) => {
    const key = JSON.stringify(search);
    if (key !== shown) showSearch(app, bar, search);
    shown = key;
  };
}

/** Shows the result in the bar, and its unreached states in the charts. */
function showSearch(app: App, bar: SearchBar, search: SystemSearch): void {
  bar.draw(reportOf(search));
  const system = loadedSystem()?.definition;
  if (search.type === 'failed' || system === undefined) return;
  const unreached = new Set(search.unreached);
  const states = [...namedStates(system)].filter(({ name }) => unreached.has(name));
  app.unreached = states.map(({ state, actors }) => ({ path: pathOf(state.path), actors }));
  app.changed();
}

/** A failure may depend on an import that a stand-in has replaced, such as `node:assert`. */
function reproduces(setup: Setup, detail: string): boolean {
  const system = loadedSystem()?.definition;
  if (system === undefined) return false;
  const scenario = searchScenario(system);
  const run = new PreparedRun({ ...setup, scenario, recorder: undefined, isOpen: false });
  const violation = run.runToViolation();
  // Only the search can add the file and the line.
  return violation !== undefined && detail.startsWith(violation.detail);
}

function reportOf(search: SystemSearch): SearchReport {
  const { type, text } = search;
  if (type !== 'failed') return { state: type === 'passed' ? 'done' : 'stopped', text };
  const setup = { ...search.run, scenario: SYSTEM.search, isCalm: false };
  const isRepeated = reproduces(setup, text);
  const failure = {
    verdict: 'The search found a failure:',
    reason: text,
    lines: search.story,
    sentences: search.sentences,
    setup,
    ...(!isRepeated && { recording: FAILURE_PAGE }),
    // The run in this page has other settings, so the button must not promise to show it here.
    ...(!isRepeated && host?.missingVariables.size && { label: 'Open its recording' }),
  };
  return { state: 'done', text: '', failure };
}
