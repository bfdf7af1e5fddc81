/** Opens the run that the address names: when the page loads, and when the address changes. */

import { messageOf } from '../../../runtime/support/errors.js';
import { initialSetup, Player } from '../model/player.js';
import { isOwnScenario } from '../model/scenarios.js';
import { fromHash, unknownLink } from '../model/share.js';
import { ELECTIONS_HASH } from '../model/shared-moment.js';
import { runFragment, setAddress, setRunFragment } from './address.js';
import type { App } from './app.js';
import { LiveSource } from './live-source.js';
import { showMoment } from './moment.js';
import { resume, savedRun, saveRun } from './resume.js';
import { loadServedTrace, showEmbeddedTrace } from './setup-view.js';
import type { StoryView } from './story-view.js';
import { openNamedTopic } from './topics-view.js';

export function followAddress(app: App, stories: StoryView): void {
  openFirstRun(app, stories);
  window.addEventListener('hashchange', () => {
    const fragment = location.hash.slice(1);
    if (location.hash === ELECTIONS_HASH || fragment === runFragment()) return;
    const previous = runFragment();
    saveRun(app, previous);
    try {
      const saved = savedRun();
      if (saved === undefined) openLink(app, stories, fragment);
      else resume(app, saved);
    } catch (error) {
      setAddress(previous);
      reportBadLink(app, error, 'The previous run is still open.');
    }
  });
}

function openFirstRun(app: App, stories: StoryView): void {
  const saved = savedRun();
  if (saved !== undefined) {
    resume(app, saved);
    return;
  }
  const fragment = location.hash === ELECTIONS_HASH ? '' : location.hash.slice(1);
  try {
    openLink(app, stories, fragment);
  } catch (error) {
    setAddress('');
    openLink(app, stories, '');
    reportBadLink(app, error, 'This is the default run instead.');
    return;
  }
  const isDefault = location.hash === '' && !isOwnScenario(initialSetup().scenario);
  if (isDefault || fragment.startsWith('topic=')) stories.offerLesson(app);
}

/** The fragment names a live system, a served trace, a tab, a story, a level or a run. */
function openLink(app: App, stories: StoryView, fragment: string): void {
  setRunFragment(fragment);
  const token = /^trace=([0-9a-f]{32})$/.exec(fragment)?.[1];
  const liveToken = /^t=([0-9a-f]{32})$/.exec(fragment)?.[1];
  const embedded = document.querySelector('script#trace')?.textContent;
  if (embedded && fragment === '') app.attempt(() => showEmbeddedTrace(app, embedded));
  else if (liveToken !== undefined) new LiveSource(app, liveToken);
  else if (token !== undefined) void loadServedTrace(app, token);
  else if (!openNamedTopic(app, `#${fragment}`) && !stories.openNamed(app, `#${fragment}`)) {
    openRun(app, fragment);
  }
}

function openRun(app: App, fragment: string): void {
  const shared = fromHash(fragment);
  if (shared === undefined && fragment !== '') throw unknownLink(fragment);
  app.show(new Player(shared?.setup ?? initialSetup(), shared?.driven));
  if (showMoment(app, fragment)) return;
  const isMotionReduced = matchMedia('(prefers-reduced-motion: reduce)').matches;
  app.play(!isMotionReduced && shared?.driven === undefined);
}

function reportBadLink(app: App, error: unknown, outcome: string): void {
  app.notify(`The link cannot be opened: ${messageOf(error)}. ${outcome}`);
}
