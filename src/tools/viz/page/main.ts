/**
 * The visualizer's entry point: opens the run in the URL and sets up views and shortcuts. The web
 * workers run this script too, so no module may use the DOM as it loads.
 */

import type { SystemSearch } from '../model/build-status.js';
import { emptyPlayer } from '../model/live-player.js';
import { ActionsBar } from './actions-bar.js';
import { WITH_TOKEN } from './address.js';
import { Answers } from './answers.js';
import { App } from './app.js';
import { ChartView } from './chart-view.js';
import { checksView, exceptionView, lettersView } from './checks-view.js';
import { ClusterView } from './cluster-view.js';
import { CommandLine } from './command-line.js';
import { DataTableView } from './data-view.js';
import { button, byId, dialogButtons, h, showPlaceholder } from './dom.js';
import { DurableView } from './durable-view.js';
import { ElectionView } from './election-view.js';
import { serveElections } from './election-workers.js';
import { EventsView } from './events-view.js';
import { GanttView } from './gantt-view.js';
import { Inspector } from './inspector.js';
import { KeyValueView } from './key-value-view.js';
import { isRaftKey, KEY_HELP, listen } from './keyboard.js';
import { legendView } from './legend-view.js';
import { LevelView } from './level-view.js';
import { LiveBar } from './live-bar.js';
import { LogsView } from './logs-view.js';
import { installMenu } from './menu.js';
import { followAddress } from './navigation.js';
import { nowView } from './now-view.js';
import { chartTabView, installOwnCode } from './own-code-page.js';
import { enlargingView } from './panes.js';
import { PictureView } from './picture-view.js';
import { installPointerFocus } from './pointer-focus.js';
import { promptView } from './prompt-view.js';
import { saveRunBeforeReload, wasEdited } from './resume.js';
import { runEndView } from './run-end-view.js';
import { SearchBar, searchRaft, serveSearch } from './search-bar.js';
import { SetupView } from './setup-view.js';
import { ShardsView } from './shards-view.js';
import { SpaceTimeView } from './space-time-view.js';
import { StatsView } from './stats-view.js';
import { StoryView } from './story-view.js';
import { installSystem, searchListener } from './system-page.js';
import { SystemView } from './system-view.js';
import { installTabs } from './tabs.js';
import { installTheme } from './theme.js';
import { TopicsView } from './topics-view.js';
import { Transport } from './transport.js';
import { BrokenView } from './violation-view.js';
import { whyView } from './why-view.js';

/** Matches the fragment of a live system or a served trace, whose events arrive later. */
const LOADS_EVENTS = /^#(t|trace)=[0-9a-f]{32}$/;
const NO_TOKEN =
  'This is the address of a running system, but its token is missing or incomplete. Open the ' +
  'whole URL that the server printed when it started, including the part after the #.';

function installHelp(): () => void {
  const rows = KEY_HELP.map(([key, what]) =>
    h(
      'tr',
      { class: isRaftKey(key) && 'built-in' },
      h('th', {}, h('kbd', {}, key)),
      h('td', {}, what),
    ),
  );
  const dialog: HTMLDialogElement = h(
    'dialog',
    { class: 'help', 'aria-label': 'Keyboard shortcuts' },
    h('h2', {}, 'Keyboard shortcuts'),
    h('table', {}, h('tbody', {}, ...rows)),
    dialogButtons(button('Close', () => dialog.close(), { class: 'primary' })),
  );
  document.body.append(dialog);
  return () => {
    dialog.showModal();
    // The Close button at the bottom takes the focus, so scroll back to the top.
    dialog.scrollTop = 0;
  };
}

function start(): App {
  const app = new App(emptyPlayer(), byId('status'));
  const showHelp = installHelp();
  byId('help').addEventListener('click', showHelp);
  installTheme(byId('theme'), () => app.changed());
  installTabs(byId('tabs'), () => app.changed());
  const stories = new StoryView(app, byId('story'), byId('stories'));
  const setup = new SetupView(app, byId('run'));
  const elections = new ElectionView(app);
  app.add(
    new SystemView(app, byId('logs')),
    elections,
    stories,
    new LevelView(byId('story')),
    new TopicsView(app, byId('topics'), () => stories.offerLesson(app)),
    setup,
    new PictureView(app, byId('cluster')),
    new LiveBar(byId('cluster')),
    new ClusterView(app, byId('cluster')),
    legendView(byId('cluster')),
    whyView(byId('cluster'), byId('logs')),
    nowView(byId('cluster')),
    checksView(byId('cluster')),
    exceptionView(byId('cluster')),
    lettersView(byId('cluster')),
    new BrokenView(byId('cluster')),
    new ActionsBar(byId('cluster')),
    new CommandLine(app, byId('cluster')),
    // The Gantt chart hides or reveals the logs, which then measure their width.
    new GanttView(app, byId('logs')),
    new LogsView(app, byId('logs')),
    new ChartView(app, byId('panel-chart')),
    new Inspector(byId('panel-state')),
    new EventsView(app, byId('panel-events')),
    new StatsView(app, byId('panel-figures')),
    new ShardsView(byId('panel-shards'), byId('tab-shards')),
    new SpaceTimeView(app, byId('space-time')),
    new DataTableView(app, byId('space-time')),
    new Transport(app, byId('transport')),
    runEndView(byId('transport'), () => setup.open(app)),
    promptView(byId('transport')),
    new Answers(),
    new KeyValueView(app),
    chartTabView,
    enlargingView(app, byId('menu-enlarge')),
  );
  installMenu(byId('menu-button'), byId('menu'));
  installPointerFocus();
  listen(app, stories, showHelp);
  followAddress(app, stories);
  elections.followAddress();
  return app;
}

async function openPage(): Promise<void> {
  // A restarted server has a new token. If the user opens its URL in the same tab, only the
  // fragment changes, so the browser does not load the page again by itself.
  window.addEventListener('hashchange', (event) => {
    if (!WITH_TOKEN.test(event.oldURL) && !WITH_TOKEN.test(event.newURL)) return;
    event.stopImmediatePropagation();
    location.reload();
  });
  const durableToken = /^#durable=([0-9a-f]{32})$/.exec(location.hash)?.[1];
  const isServer = 'server' in document.body.dataset;
  let onSearch: ((search: SystemSearch) => void) | undefined;
  const own = installOwnCode(({ search }) => search && onSearch?.(search));
  const problem = own?.system && (await installSystem(own.name, own.system));
  if (durableToken !== undefined) new DurableView(durableToken);
  else if (isServer && !LOADS_EVENTS.test(location.hash)) showPlaceholder(NO_TOKEN);
  else if (own !== undefined && !own.code && !own.system) showPlaceholder('');
  else if (problem !== undefined) showPlaceholder(problem);
  else {
    const isWatched = own?.version !== undefined || document.getElementById('reloader') !== null;
    const app = start();
    saveRunBeforeReload(app);
    // The built-in Raft needs no search until the user edits it.
    const bar = isWatched && (own !== undefined || wasEdited()) ? new SearchBar(app) : undefined;
    if (bar !== undefined && own?.system === undefined) searchRaft(bar, own?.code);
    else if (bar !== undefined) {
      onSearch = searchListener(app, bar);
    }
    // Expose the app for the browser console and for tests.
    Object.assign(window, { conclave: app });
  }
  document.documentElement.dataset['ready'] = 'true';
  performance.mark('ready');
}

if (typeof document !== 'undefined') openPage().catch(reportError);
else if (self.name === 'search') serveSearch();
else serveElections();
