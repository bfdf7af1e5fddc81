/** Carries the open run across a reload of the playground, and repeats it on the edited code. */

import { BEFORE_RELOAD } from '../model/build-status.js';
import { Player, type Setup } from '../model/player.js';
import { type RepeatableRun, repeatableRun, rerun } from '../model/rerun.js';
import { isSystemScenario, loadedSystem } from '../model/scenarios.js';
import type { SharedMoment } from '../model/shared-moment.js';
import { STORIES } from '../stories/index.js';
import { LevelPlayer } from '../stories/level.js';
import { LEVELS } from '../stories/levels.js';
import { StoryRun } from '../stories/story-run.js';
import type { App } from './app.js';
import { momentOf, restoreMoment } from './moment.js';

const KEY = 'conclave-run';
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
  readonly speed: number;
  /** False if the user has reloaded the page. */
  readonly isAfterEdit: boolean;
  /** The page's address. Its path differs from that of any other playground on the same port. */
  readonly address: string;
}

/**
 * The run that an edit has cut short with a violation. Unless the user branches from it, the next
 * reload repeats the whole original, so undoing the edit brings back the later actions too.
 */
let cutShort: { readonly session: Player['session']; readonly saved: SavedRun } | undefined;

export function saveRunBeforeReload(app: App): void {
  let isAfterEdit = false;
  const save = (): void => {
    const { simulated: player, story, isPlaying, speed } = app;
    if (player === undefined) return;
    const { setup, session } = player;
    const current = {
      setup,
      driven: repeatableRun(player),
      story: story && { id: story.story.id, part: story.at, isUnmodified: story.isUnmodified },
      level: app.level?.id,
      moment: momentOf(app),
      isFinished: player.isOver && (player.test !== undefined || setup.isCalm !== true),
      // The run must reach its question again.
      isPlaying: isPlaying || (player.isAtEnd && player.question !== undefined),
      speed,
    };
    const saved = cutShort?.session === session ? cutShort.saved : current;
    sessionStorage.setItem(KEY, JSON.stringify({ ...saved, isAfterEdit, address: location.href }));
  };
  window.addEventListener(BEFORE_RELOAD, () => {
    sessionStorage.setItem(EDITED, 'true');
    isAfterEdit = true;
    save();
  });
  // The address does not have the events that the user has sent to a system.
  if (loadedSystem() !== undefined) window.addEventListener('pagehide', save);
}

/** Only for a page that reloads. Any other copy may be in a frame that has no access to storage. */
export function savedRun(): SavedRun | undefined {
  const text = sessionStorage.getItem(KEY);
  const saved: SavedRun | undefined = text === null ? undefined : JSON.parse(text);
  // An edit can turn a Raft into a system, which cannot repeat the Raft's run.
  const isPossible = loadedSystem() === undefined || isSystemScenario(saved?.setup.scenario);
  return isPossible && saved?.address === location.href ? saved : undefined;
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
    restoreMoment(app, atSameTime(player, saved.moment));
    app.play(saved.isPlaying);
  }
  sessionStorage.removeItem(KEY);
  const skipped = refused === 0 ? '' : ` Actions that are no longer possible: ${refused}.`;
  const news = saved.isAfterEdit ? 'Replayed the run with your edit.' : 'Restored your run.';
  app.notify(news + skipped);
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
