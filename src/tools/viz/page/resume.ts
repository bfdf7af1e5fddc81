/**
 * Carries the open run across a reload and the browser's Back button. In the playground, it repeats
 * the run on the edited code.
 */

import { BEFORE_RELOAD } from '../model/build-status.js';
import { Player, type Setup } from '../model/player.js';
import { type RepeatableRun, repeatableRun, rerun } from '../model/rerun.js';
import { toHash } from '../model/run-hash.js';
import { isSystemScenario, loadedSystem } from '../model/scenarios.js';
import type { SharedMoment } from '../model/shared-moment.js';
import { STORIES } from '../stories/index.js';
import { LevelPlayer } from '../stories/level.js';
import { LEVELS } from '../stories/levels.js';
import { StoryRun } from '../stories/story-run.js';
import { runFragment, setAddress, setRunFragment } from './address.js';
import type { App } from './app.js';
import { momentOf, restoreMoment } from './moment.js';
import { forget, remember, remembered } from './preferences.js';

const EDITED = 'conclave-edited';

export interface SavedRun {
  readonly setup: Setup;
  readonly driven: RepeatableRun;
  readonly story: { id: string; part: number; isUnmodified: boolean } | undefined;
  readonly level: string | undefined;
  readonly moment: SharedMoment;
  /** True if a lab test or a run with random faults had ended. The reload shows its new outcome. */
  readonly isFinished: boolean;
  readonly isPlaying: boolean;
  /** True if a user's system was shown at its end, where the user plays it. */
  readonly isAtEnd: boolean;
  readonly speed: number;
  /** False if the user has reloaded the page. */
  readonly isAfterEdit: boolean;
  /** The fragment that names the run. It differs from the address in the election view. */
  readonly fragment: string;
}

/** The path differs from that of any other playground on the same port. */
function keyOf(fragment = location.hash.slice(1)): string {
  return `conclave-run ${location.pathname}#${fragment}`;
}

/**
 * The run that an edit has cut short with a violation. Unless the user branches from it, the next
 * reload repeats the whole original, so undoing the edit brings back the later actions too.
 */
let cutShort: { readonly session: Player['session']; readonly saved: SavedRun } | undefined;

/** Saves the open run for the next visit of this fragment, unless the fragment restores it. */
export function saveRun(app: App, fragment: string, { isAfterEdit = false } = {}): void {
  const { simulated: player, story, isPlaying, speed } = app;
  forget(keyOf(fragment), 'sessionStorage');
  if (player === undefined) return;
  const { setup, session } = player;
  const hasActions = story === undefined ? session.actions.length > 0 : !story.isUnmodified;
  const isInAddress = !hasActions && fragment === runFragment() && loadedSystem() === undefined;
  if (isInAddress && !isAfterEdit) return;
  const current = {
    setup,
    driven: repeatableRun(player),
    story: story && { id: story.story.id, part: story.at, isUnmodified: story.isUnmodified },
    level: app.level?.id,
    moment: momentOf(app),
    isFinished: player.isOver && (player.test !== undefined || setup.isCalm !== true),
    // The run must reach its question again.
    isPlaying: isPlaying || (player.isAtEnd && player.question !== undefined),
    isAtEnd: player.isPaced && player.isAtEnd,
    speed,
  };
  const run = cutShort?.session === session ? cutShort.saved : current;
  const saved: SavedRun = { ...run, isAfterEdit, fragment: runFragment() };
  remember(keyOf(fragment), JSON.stringify(saved), 'sessionStorage');
}

export function saveRunBeforeReload(app: App): void {
  let isAfterEdit = false;
  const save = (): void => saveRun(app, location.hash.slice(1), { isAfterEdit });
  window.addEventListener(BEFORE_RELOAD, () => {
    sessionStorage.setItem(EDITED, 'true');
    isAfterEdit = true;
    save();
  });
  window.addEventListener('pagehide', save);
}

/** Returns the run that this tab has saved for the current address. */
export function savedRun(): SavedRun | undefined {
  const text = remembered(keyOf(), 'sessionStorage');
  const saved: SavedRun | undefined = text === null ? undefined : JSON.parse(text);
  // An edit can turn a Raft into a system, which cannot repeat the Raft's run.
  const isPossible = loadedSystem() === undefined || isSystemScenario(saved?.setup.scenario);
  return isPossible ? saved : undefined;
}

/** Whether a save has reloaded this tab. */
export function wasEdited(): boolean {
  return sessionStorage.getItem(EDITED) !== null;
}

/** If the edited code throws, the run stays saved for the next reload. */
export function resume(app: App, saved: SavedRun): void {
  const { player, story, remaining } = reopenStory(saved) ?? reopenRun(saved);
  const refused = remaining === undefined ? 0 : rerun(player, remaining);
  const runsToEnd = saved.isFinished && story === undefined;
  if (runsToEnd) player.jumpForward('violation');
  player.toEnd();
  app.show(player, story);
  app.setSpeed(saved.speed);
  const end = { ...saved.moment, position: player.position, time: player.time };
  if (app.broken !== undefined) {
    cutShort = { session: player.session, saved };
    // Without a selection, the chart highlights the last transition of any node.
    restoreMoment(app, { ...end, chosen: { type: 'none' } });
  } else if (runsToEnd || remaining === undefined) restoreMoment(app, end);
  else {
    const isAtEnd = saved.isAtEnd || saved.moment.time > player.time;
    restoreMoment(app, isAtEnd ? end : atSameTime(player, saved.moment));
    app.play(saved.isPlaying);
  }
  forget(keyOf(), 'sessionStorage');
  setRunFragment(saved.fragment);
  const hasLeftStory = saved.story !== undefined && story === undefined;
  if (hasLeftStory && location.hash === `#${saved.fragment}`) {
    setAddress(toHash({ setup: saved.setup, driven: undefined }));
  }
  const skipped = refused === 0 ? '' : ` Actions that are no longer possible: ${refused}.`;
  const news = saved.isAfterEdit ? 'Replayed the run with your edit.' : 'Restored your run.';
  const isWaiting = player.question !== undefined && player.time < saved.driven.end.at;
  const question = isWaiting ? ' A stub has a new question. The replay continues after it.' : '';
  app.notify(news + skipped + question);
}

interface Reopened {
  readonly player: Player;
  readonly story?: StoryRun;
  /** The actions that the player has yet to repeat. */
  readonly remaining?: RepeatableRun;
}

function reopenRun(saved: SavedRun): Reopened {
  const level = LEVELS.find(({ id }) => id === saved.level);
  // The saved actions include a level's opening.
  const start = { actions: [], end: { step: 0, at: 0 } };
  const player = level === undefined ? new Player(saved.setup) : new LevelPlayer(level, start);
  return { player, remaining: saved.driven };
}

/**
 * Plays a story to the end of the saved part. Returns undefined if the user has acted before that
 * point, because the story's script cannot include those actions.
 */
function reopenStory({ story: saved, driven }: SavedRun): Reopened | undefined {
  const found = STORIES.find(({ id }) => id === saved?.id);
  if (saved === undefined || found === undefined) return undefined;
  const story = new StoryRun(found);
  story.playTo(saved.part);
  const { player } = story;
  if (saved.isUnmodified) return { player, story };
  const scripted = player.session.actions;
  const actions = driven.actions.slice(scripted.length);
  const isScriptFirst = scripted.every(({ action }, at) => {
    return JSON.stringify(action) === JSON.stringify(driven.actions[at]?.action);
  });
  if (!isScriptFirst || actions.some(({ at }) => at < player.time)) return undefined;
  return { player, story, remaining: { ...driven, actions } };
}

/** An edit can change how many events come before a moment. */
function atSameTime({ recording }: Player, moment: SharedMoment): SharedMoment {
  const first = recording.positionAt(moment.time - 1);
  const last = recording.positionAt(moment.time);
  return { ...moment, position: Math.min(last, Math.max(first, moment.position)) };
}
