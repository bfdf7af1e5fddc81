/** Creates a link to the current view, and restores the view from such a link. */
import {
  KEY_LENGTH_MAX,
  memberAddress,
  memberOf,
} from '../../../services/system/messaging/addresses.js';
import { outcomeOf } from '../model/election-curve.js';
import { toHash } from '../model/run-hash.js';
import { isOwnScenario } from '../model/scenarios.js';
import {
  addMoment,
  type Chosen,
  momentFrom,
  reachText,
  type SharedMoment,
} from '../model/shared-moment.js';
import { levelHash } from '../stories/levels.js';
import { setRunFragment } from './address.js';
import { type App, type Selection, SPEEDS } from './app.js';
import { byId } from './dom.js';

/** A short election is slowed down, so that it plays for about this long. */
const ELECTION_PLAY_MICROS = 15_000_000;

const OWN_CODE_REACH =
  'It works only in this playground. Others need your code and the file from Save trace, which ' +
  'they load with Open trace in their own playground.';

/** Puts the link in the address bar, and on the clipboard if the browser allows it. */
export async function share(app: App): Promise<void> {
  const hash = hashOf(app);
  if (hash === undefined) return;
  history.replaceState(null, '', `#${hash}`);
  setRunFragment(hash);
  const reach = isOwnScenario(app.simulated?.setup.scenario) ? OWN_CODE_REACH : reachText(location);
  try {
    await navigator.clipboard.writeText(location.href);
    app.notify(`Link copied. ${reach}`);
  } catch {
    app.notify(`The link is in the address bar. ${reach}`);
  }
}

/** Returns undefined for live systems and thread traces, which a link cannot reproduce. */
function hashOf(app: App): string | undefined {
  const { simulated, story, level } = app;
  if (simulated === undefined) return undefined;
  const { setup, session } = simulated;
  const { driven } = session;
  // If the user has acted during a story, share the resulting run instead of the story.
  const parts =
    story?.isUnmodified === true
      ? new URLSearchParams({ story: story.story.id, part: String(story.at) })
      : new URLSearchParams(level ? levelHash(level, driven) : toHash({ setup, driven }));
  addMoment(parts, momentOf(app));
  return parts.toString();
}

export function momentOf(app: App): SharedMoment {
  const tab = document.querySelector('[role="tab"][aria-selected="true"]');
  return {
    position: app.player.position,
    time: app.player.time,
    chosen: chosenOf(app.selection),
    tab: tab?.id.replace(/^tab-/, '') ?? '',
    members: [...app.memberKeys].map(([family, key]) => memberAddress(family, key)),
    child: app.selectedChild,
  };
}

function chosenOf(selection: Selection): Chosen {
  if (selection.type !== 'message') return selection;
  return { type: 'message', message: selection.flight.message };
}

/** Restores the moment in a link. Returns false if the link names none. */
export function showMoment(app: App, hash: string): boolean {
  const show = new URLSearchParams(hash).get('show');
  if (show === 'election' && app.simulated !== undefined) {
    const { failedAt = 0, text } = outcomeOf(app.simulated.session);
    window.scrollTo(0, 0);
    app.seek(failedAt);
    app.setSpeed(Math.min(SPEEDS.usual, (app.player.endTime - failedAt) / ELECTION_PLAY_MICROS));
    app.notify(`${text} Press Play to watch.`);
    return true;
  }
  if (show === 'violation') {
    // A final check or a liveness check fails after the last event, where the link's run ends.
    app.isPlaying = false;
    // A user's invariant fails during a step, whose other events follow the violation.
    const mark = app.player.jumpForward('violation');
    if (mark === undefined || app.player.isPaced) app.player.toEnd();
    app.changed();
    return true;
  }
  const moment = momentFrom(hash);
  if (moment !== undefined) restoreMoment(app, moment);
  return moment !== undefined;
}

export function restoreMoment(app: App, moment: SharedMoment): void {
  app.isPlaying = false;
  app.player.seekMoment(moment.position, moment.time);
  restoreSelection(app, moment);
}

/** Restores the selected actor, members, child and tab, at the moment that is shown. */
export function restoreSelection(app: App, moment: SharedMoment): void {
  app.selectChild(moment.child);
  for (const { family, key } of (moment.members ?? []).flatMap((it) => memberOf(it) ?? [])) {
    app.memberKeys.set(family, key.slice(0, KEY_LENGTH_MAX));
  }
  app.select(selectionOf(app, moment));
  const tabs = byId('tabs').querySelectorAll<HTMLElement>('[role="tab"]:not([hidden])');
  [...tabs].find(({ id }) => id === `tab-${moment.tab}`)?.click();
  app.changed();
}

function selectionOf({ player }: App, { chosen, position }: SharedMoment): Selection {
  const { recording } = player;
  const none = { type: 'none' } as const;
  switch (chosen.type) {
    case 'message': {
      const flight = recording.flights.find(chosen.message, position);
      return flight === undefined ? none : { type: 'message', flight };
    }
    case 'actor':
      return recording.actors.includes(chosen.actor) ? chosen : none;
    case 'link': {
      const areThere = [chosen.from, chosen.to].every((name) => recording.actors.includes(name));
      return areThere ? chosen : none;
    }
    default:
      return chosen;
  }
}
